"""Every rival of the plots stands in the films too."""

from pathlib import Path

import numpy as np

from pvvae.autoencoder.long_video import through
from pvvae.lab.clips import AnalysedClips, ClipQuestion
from pvvae.lab.prediction.analysis import analyse_prediction
from pvvae.lab.prediction.page import films
from pvvae.pages.film import BAR, GAP, SIDE
from pvvae.pretrained.runs import load_vae
from tests.support.small_box import small_box
from tests.support.toy_clips import moving_pattern


def test_a_film_has_the_truth_each_rival_and_both_clips_of_every_vae(tmp_path: Path) -> None:
    clip = moving_pattern(0, frames=9)[:, :32, :32]
    (tmp_path / "clips").mkdir()
    np.save(tmp_path / "clips/0.npy", clip)
    question = ClipQuestion(where=tmp_path / "clips", num=1, frames=9, height=32, width=32, seed=0)
    clips, vae = AnalysedClips(question), small_box(tmp_path / "box") / "vit"
    found = analyse_prediction({"vit": str(vae)}, clips, [5], tmp_path)
    ((one,),) = films({"vit": str(vae)}, clips, found, shown=3).values()
    upper, lower = ([words.split(" ")[:3] for words in row] for row in one.captions)
    assert upper == [["truth"], ["motion", "kept", "going"], ["vit", "predicts", upper[2][2]]]
    assert lower == [["truth"], ["last", "frame", "repeated"], ["vit", "rebuilds", lower[2][2]]]
    assert one.frames.shape == (9, 2 * (BAR + SIDE), 3 * SIDE + 2 * GAP, 3)
    below, right = one.frames[:, -SIDE:], slice(-SIDE, None)
    few = slice(None, None, SIDE // 32)
    middle = slice(SIDE + GAP, 2 * SIDE + GAP)
    assert (below[5:, few, middle][:, :, few] == clip[4]).all()
    assert (below[:, few, right][:, :, few] == through(load_vae(vae), clip)).all()
