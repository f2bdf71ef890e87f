"""The start of a lapped network is fitted once, unless no checkpoint is left to resume from."""

from unittest import mock

import pytest

from arch.lapped.backbone import Lapped
from pvvae import config as codec
from tests.stages.curves import in_words
from tests.stages.short import run_stage
from tests.stages.worker import Killed, dying_at
from tests.support.tiny import CONFIGS


def test_a_resumed_run_fits_again_only_without_a_sound_checkpoint(shards, tmp_path, group):
    backbone = codec.read_yaml(CONFIGS / "tiny/lapped_cnn/backbone.yaml")["backbone"]
    settings = {"backbone": backbone, "init": None, "discriminator": None, "data.held_out": None}
    words = in_words(settings | {"objective.weight_lpips": 0, "data.slots": 1})

    def fits():
        fit = Lapped.fitted_weights
        counted = mock.patch.object(Lapped, "fitted_weights", autospec=True, side_effect=fit)
        with counted as calls, pytest.raises(Killed), dying_at(3):
            run_stage("predictive", shards, tmp_path, *words)
        return calls.call_count

    assert [fits(), fits()] == [1, 0]
    for part in (tmp_path / "predictive/checkpoints").rglob("*.safetensors"):
        part.write_bytes(b"damaged")
    assert fits() == 1
