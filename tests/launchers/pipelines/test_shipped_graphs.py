"""The shipped configs have the inputs, dependencies and addresses that release ab676d19 gave."""

import json
import lzma

import pytest

from tests.launchers.pipelines import shipped_graphs

RECORDED = json.loads(lzma.decompress(shipped_graphs.RECORD.read_bytes()))
# That release missed one dependency: the PCA's evaluation reads RUN/baseline of another evaluation.
RECORDED["pipelines"]["box/lapped/pipeline.yaml"][17][1].append(14)
CURRENT_STUDIES = ("studies/prediction.yaml", "studies/table4.yaml", "studies/scaling_law.yaml")
# That release left Muon's FLOPs out of the budgets, and a study that it began still does.
AS_BEGUN = {"studies/backbones_muon.yaml": ["count_optimizer=false"]}


@pytest.fixture(autouse=True)
def _empty_folder(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    monkeypatch.delenv("PVVAE_PROCESSES", raising=False)


def test_every_stage_config_has_the_same_inputs_with_the_same_digests():
    assert shipped_graphs.stage_inputs(RECORDED["stages"]) == RECORDED["stages"]


@pytest.mark.parametrize("line", RECORDED["pipelines"])
def test_a_pipeline_has_the_same_folders_dependencies_and_requests(line):
    assert shipped_graphs.pipeline_jobs(line) == RECORDED["pipelines"][line]


@pytest.mark.parametrize(
    "name",
    [
        pytest.param(name, marks=() if name in CURRENT_STUDIES else pytest.mark.matrix)
        for name in RECORDED["studies"]
    ],
)
def test_a_study_has_the_same_addresses_folders_and_dependencies(name):
    # A study that has begun gets the first two by itself.
    words = ["quick_sweeps=true", "former_defaults=true", *AS_BEGUN.get(name, ())]
    assert shipped_graphs.study_runs(name, words) == RECORDED["studies"][name]
