"""Finished runs of pipelines, which a study takes in place of equal runs of its own."""

from collections.abc import Iterable, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from launchers.studies.resolver import as_in_study
from pvvae import config as codec
from pvvae.errors import ConfigError
from pvvae.run.completeness import lost_weights
from pvvae.run.declarations import read_provenance
from pvvae.run.folder import is_finished, read_config
from pvvae.run.outdated import changes_under
from pvvae.run.resume import MIGRATED, bound
from pvvae.workflows.plan.measured import is_option


class PipelineRuns:
    """The finished runs that lie directly in some folders."""

    def __init__(self, folders: Iterable[str]) -> None:
        self._runs: dict[Path, Mapping[str, Any]] = {}
        for path in sorted(p for folder in folders for p in Path(folder).glob("*/config.yaml")):
            with suppress(ConfigError):  # a run that cannot be decoded matches nothing
                if is_finished(run := path.parent) and MIGRATED not in read_provenance(run):
                    self._runs[run] = as_in_study(read_config(run), path)

    def find(self, plain: Mapping[str, Any]) -> Path | None:
        """A complete, up-to-date run with this config, seed and inputs, if there is one."""
        for folder, stored in self._runs.items():
            if (
                _is_equal(plain, stored)
                and (stored.get("controls") or not plain.get("controls"))
                and not lost_weights(folder)
                and not changes_under(folder, scored=True)
            ):
                return folder
        return None


def _is_equal(plain: Mapping[str, Any], stored: Mapping[str, Any]) -> bool:
    if "denoiser" in plain and "denoiser" in stored:  # a study leaves some keys to the latents
        left = {"latent_channels", "groups", "num_classes"} - plain["denoiser"].keys()
        denoiser = {key: value for key, value in stored["denoiser"].items() if key not in left}
        stored = {**stored, "denoiser": denoiser}
    found = codec.differences(bound(stored), bound(plain))
    return all(stored.get("tuning") and is_option(line.partition(": ")[0]) for line in found)
