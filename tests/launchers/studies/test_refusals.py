"""Studies that are refused before they run, or before they are expanded."""

import re

import pytest
import yaml

from launchers import cli
from pvvae.config.sources import SHIPPED_CONFIGS
from pvvae.errors import ConfigError
from pvvae.study.scaling import power_law_analysis


@pytest.fixture
def study(plain, path, capsys):
    def give(*words):
        path.write_text(yaml.safe_dump(plain, sort_keys=False))
        status, said = cli.main(["study", str(path), *words]), capsys.readouterr()
        return status, said.err + "".join(re.findall("warning: .*", said.out))

    return give


def as_law(plain, sizes):
    plain["factors"] = {"size": {f"n{n}": {"vae": {"steps": n + 1}} for n in range(sizes)}}
    plain["measures"]["psnr"]["better"] = "lower"
    plain |= {"claims": [], "answer": {"kind": "scaling", "x": "steps", "y": "psnr"}}


@pytest.mark.parametrize("words", [(), ("--dry-run",), ("--slurm",)])
def test_a_claim_with_one_seed_is_refused_before_anything_is_written(words, study, tmp_path):
    status, said = study("seeds=[0]", *words)
    assert status == 2 and "claims need an interval" in said and said.count("\n") == 1
    assert not (tmp_path / "study").exists()


def test_pilots_and_begun_studies_get_a_warning_and_single_seeds_of_many_none(study, tmp_path):
    assert study("--dry-run", "--seeds", "0") == (0, "")
    status, said = study("seeds=[0]", "--dry-run", "--pilot")
    assert status == 0 and said.startswith("warning: ")
    (tmp_path / "study/runs").mkdir(parents=True)
    assert study("seeds=[0]", "--dry-run") == (0, said)


def test_a_dry_run_warns_after_its_commands(plain, path, capsys):
    path.write_text(yaml.safe_dump(plain, sort_keys=False))
    assert cli.main(["study", str(path), "seeds=[0]", "--commands", "--pilot"]) == 0
    before, _, after = capsys.readouterr().out.partition("warning: ")
    assert "pvvae train" in before and after and "pvvae train" not in after


def test_a_law_needs_three_sizes_of_a_loss(study, plain):
    as_law(plain, 2)
    assert "needs 3 sizes, and curve 'all' has 2; add 1 more, or run" in study("--dry-run")[1]
    as_law(plain, 3)
    assert study("--dry-run") == (0, "")
    assert "fitted to a loss" in study("--dry-run", "measures.psnr.better=higher")[1]


def test_a_claim_about_a_row_that_is_not_run_is_refused(study):
    status, said = study("cells=[{objective: baseline}]", "--dry-run", "--pilot")
    assert status == 2 and "claims[0]: arm:" in said


def test_a_shipped_study_is_checked_like_any_other(tmp_path, monkeypatch, capsys):
    monkeypatch.setattr(power_law_analysis, "FEWEST", 50)  # the study has fewer sizes
    path = SHIPPED_CONFIGS / "studies/data_size.yaml"
    assert cli.main(["study", str(path), f"folder={tmp_path}", "--dry-run", "--no-check"]) == 2
    assert "a scaling law needs 50 sizes" in capsys.readouterr().err


def test_a_report_of_a_missing_folder_is_refused(study, tmp_path):
    status, said = study(f"folder={tmp_path / 'missing'}", "--report")
    assert status == 2 and "nothing to report" in said
    assert not (tmp_path / "missing").exists()


def test_a_billion_cells_are_refused_without_listing_them(ask, plain):
    with pytest.raises(ConfigError, match="2 rows x 50,001 seeds"):
        ask(seeds=list(range(50_001)))
    plain["factors"] = {f"f{i}": {f"v{j}": {} for j in range(10)} for i in range(9)}
    with pytest.raises(ConfigError, match="1,000,000,000 rows, and a study may have 10,000"):
        ask()
