"""A denoiser as one safetensors file, whose metadata has its facts and says where its VAE is."""

import json
from dataclasses import dataclass
from pathlib import Path

from arch.interface import PeerConfig
from pvvae import config as codec
from pvvae import formats
from pvvae.config.reading import expected_form, parse_json
from pvvae.pretrained.generator_facts import GeneratorFacts
from pvvae.pretrained.single_file import header
from pvvae.run.places import found_at

KEY = "pvvae_generator"


@dataclass(frozen=True, kw_only=True)
class FileRecord:
    """Everything under ``KEY``."""

    facts: GeneratorFacts
    vae: str | PeerConfig | None
    """A path is relative to the file's folder."""

    def metadata(self) -> dict[str, str]:
        """This record as metadata of a safetensors file."""
        return {KEY: json.dumps(codec.encode(self) | formats.stamp())}

    def vaes(self, file: Path) -> list[str | PeerConfig]:
        """Candidates for the VAE of the denoiser in ``file``."""
        if isinstance(self.vae, str):
            return [*found_at([self.vae], run=file.parent)]
        return [] if self.vae is None else [self.vae]


def is_denoiser_file(path: Path) -> bool:
    """Whether ``path`` is such a file."""
    return path.suffix == ".safetensors" and path.is_file() and KEY in header(path)[1]


def file_record(path: Path) -> FileRecord:
    """The record of such a file.

    Raises:
        ConfigError: if it is damaged, or names a network that is not registered.
    """
    with expected_form(path):
        data = formats.check(parse_json(header(path)[1][KEY], str(path)), path)
    return codec.decode(FileRecord, data, str(path))
