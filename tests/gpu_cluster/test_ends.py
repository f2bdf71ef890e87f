"""A pipeline starts and stops anywhere on the simulated cluster."""

import pytest

from pvvae.run.folder import is_finished, read_config
from tests.gpu_cluster.cluster import Site
from tests.launchers.pipelines.pipelines import TWO_STEPS
from tests.launchers.studies.waves import write_waves

pytestmark = [pytest.mark.slurm, pytest.mark.timeout(2400)]

GENERATOR = {"latents", "latte", "samples", "evaluate_reconstruction", "evaluate_generation"}
ON_GPUS = "gpu: H800\nslurm: {nodes: 1, gpus-per-node: 1, cpus-per-task: 2, time: 0-01:00:00}\n"


def test_a_model_is_fine_tuned_in_two_parts_and_then_taken_as_it_is(start):
    cluster = start(Site(has_network=False))
    write_waves(cluster.home / "DIR", count=24, side=32)
    (cluster.home / "two.yaml").write_text(TWO_STEPS + ON_GPUS)

    def finished(folder, *words):
        line = "pvvae pipeline configs/vit/pipeline.yaml videos=DIR size=two.yaml --slurm"
        cluster.type(line, f"folder={folder}", *words)
        cluster.wait_for_all()
        assert (cluster.home / folder / "report/index.html").is_file(), cluster.logs()
        return {run.name for run in (cluster.home / folder).iterdir() if is_finished(run)}

    assert finished("a", "init=box:vit", "until=predictive") == {
        "predictive",
        "evaluate_reconstruction",
    }
    assert finished("a", "init=box:vit") == {"predictive", "decoder_finetune", *GENERATOR}
    assert read_config(cluster.home / "a/decoder_finetune")["init"] == "a/predictive"
    assert read_config(cluster.home / "a/evaluate_reconstruction")["vae"] == "a/decoder_finetune"
    assert finished("b", "vae=a") == GENERATOR
    assert read_config(cluster.home / "b/latents")["vae"] == "a/decoder_finetune"
