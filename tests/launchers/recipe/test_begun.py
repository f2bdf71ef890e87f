"""What an earlier release began goes on with its runs, and says which values they lack."""

from pathlib import Path

import pytest
import yaml

from pvvae.errors import ConfigError
from pvvae.files import write_json, write_text
from stages import program
from tests.launchers.recipe.conftest import configs_of, paper
from tests.launchers.recipe.test_layers import file


def begin(config, release, **provenance):
    write_text(Path(config.run, "config.yaml"), yaml.safe_dump(program.resolved(config)))
    write_json(Path(config.run, "provenance.json"), {"pvvae_version": release, **provenance})
    write_text(Path(config.run, "metrics.jsonl"), '{"step": 1, "kind": "train"}\n')


def test_a_pipeline_keeps_the_runs_that_lack_a_file_below_configs(checkout):
    keys = {"predictive": {"steps": 77}}
    size = file("configs/sizes/lab.yaml", extends="mini.yaml", set=keys)
    words = "videos=toy:balls", "folder=runs/lab"
    then = configs_of(paper(*words, "size=mini"))
    begin(then["image_pretrain"], "0.8.0")
    assert configs_of(paper(*words, f"size={size}"))["predictive"].steps == 77
    begin(then["predictive"], "0.8.0")
    begun = paper(*words, f"size={size}")
    assert configs_of(begun) == then
    assert "began before 0.9.0 and lack your steps=77;" in begun.notes[-1]
    begin(then["image_pretrain"], "0.9.0")
    begin(then["predictive"], "0.9.0")
    assert configs_of(paper(*words, f"size={size}"))["predictive"].steps == 77


def test_a_run_keeps_the_values_of_a_file_that_was_taken_for_ours(checkout):
    def own(seed):
        return Path(file("configs/own.yaml", extends="tiny/vit/predictive.yaml", seed=seed))

    stage = program.resume(own(3), {})
    assert "seed" in stage.request.stated
    begin(stage.config, "0.8.0", request={"shipped": ["configs/own.yaml"], "stated": []})
    assert "keeps the settings it began with (seed: 3, not 4)" in program.resume(own(4), {}).note
    begin(stage.config, "0.9.0", request=vars(stage.request))
    with pytest.raises(ConfigError, match="seed: 3 != 4"):
        program.resume(own(4), {}).already_finished()
