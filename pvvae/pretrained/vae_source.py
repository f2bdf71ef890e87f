"""Opening a stage's VAE, which may be ours or a peer (a third-party VAE).

A name is first tried as a peer (:func:`peer_of`). All others go to ``resolve_vae`` in ``box.py``.
"""

import dataclasses
from collections.abc import Iterator
from contextlib import suppress
from dataclasses import dataclass
from pathlib import Path
from typing import Any, get_args

import torch

from arch import registry
from arch.interface import Backbone, BackboneConfig, PeerConfig, find_vae, wan_file
from arch.ranges import hints_of
from pvvae import config as codec
from pvvae import distributed
from pvvae.config.sources import SHIPPED_CONFIGS, find_config
from pvvae.data.clip_shape import ClipShape
from pvvae.errors import ConfigError, said_of
from pvvae.model import PredictiveVAE
from pvvae.pretrained.box import HUB, resolve_vae
from pvvae.pretrained.runs import check_vae_run, load_published, load_vae, load_vae_file, vae_config
from pvvae.pretrained.stored_facts import CLASS, header, vae_tensors
from pvvae.pretrained.vae_folder import WEIGHTS, is_ours
from pvvae.pretrained.weight_files import fill, model_folder
from pvvae.run.folder import is_run, run_of
from pvvae.run.readers import earlier_weights
from pvvae.run.run import RunConfig

# --- Names of peers


PEER_CONFIGS = SHIPPED_CONFIGS / "peers"
YAML = (".yaml", ".yml")


def peer_of(source: str | Path) -> PeerConfig | None:
    """The peer that ``source`` names, or None if it names none. No weights are read or downloaded.

    ``source`` may be the name of a peer, a YAML file whose key ``vae`` is a peer, the folder of a
    diffusers VAE or pipeline, or ``hub:OWNER/NAME`` for such a model. An existing folder wins over
    a name. The result is None for our own runs, exports and bundled models. It is also None for the
    folder of a Wan VAE, which is one of our export formats and opens as the backbone ``wan``.

    Raises:
        ConfigError: if ``source`` is a YAML file that describes no peer.
    """
    path = model_folder(source)
    name = str(source if path == Path(source) else path)
    if name.startswith(HUB) or path.is_dir():
        return None if is_run(path) else _of_diffusers(name)
    if path.suffix.lower() in YAML:
        return _with_published_weights(_of_file(find_config(path)))
    if path.name != name or ":" in name or path.exists():
        return None
    if (shipped := PEER_CONFIGS / f"{name}.yaml").is_file():
        return _with_published_weights(_of_file(shipped))
    if name in registry.names(PeerConfig):
        peer = codec.decode(PeerConfig, {"name": name}, "vae")
        return dataclasses.replace(peer, weights=peer.weights or peer.published)
    return None


def peer_names() -> list[str]:
    """The names of the shipped peers, which :func:`peer_of` resolves."""
    return sorted(path.stem for path in PEER_CONFIGS.glob("*.yaml"))


def with_peers[ConfigT](config: ConfigT) -> ConfigT:
    """A stage's config in which every string that names a peer is replaced by the peer's config.

    This applies to all keys, at any depth, that accept a peer. A run thus stores which weights it
    used, and later stages find them whatever the name has come to mean.
    """
    if not dataclasses.is_dataclass(config) or isinstance(config, type):
        return config
    changes: dict[str, Any] = {}
    for key in (field.name for field in dataclasses.fields(config)):
        value = getattr(config, key)
        if isinstance(value, str) and PeerConfig in get_args(hints_of(type(config))[key]):
            with said_of(key):
                found = peer_of(value) or value
        else:
            found = with_peers(value)
        if found is not value:
            changes[key] = found
    return dataclasses.replace(config, **changes) if changes else config


def plugins_of(source: str | Path) -> list[str]:
    """The plugins of a peer's YAML file, which whoever opens that peer later must load."""
    path = Path(source)
    is_file = path.suffix.lower() in YAML and not path.is_dir()
    return list(codec.read_yaml(find_config(path))["plugins"]) if is_file else []


def _of_file(path: Path) -> PeerConfig:
    plain = codec.read_yaml(path)
    codec.load_plugins(plain)
    vae: Any = plain.get("vae")
    if isinstance(vae, dict):
        with said_of(str(path)):
            return codec.decode(PeerConfig, vae, "vae")
    if isinstance(vae, str) and Path(vae).suffix.lower() not in YAML and (peer := peer_of(vae)):
        return peer
    raise ConfigError(
        f"{path}: this config names no peer under the key vae; name a run folder, or a config "
        "like those in configs/peers"
    )


def _with_published_weights(peer: PeerConfig) -> PeerConfig:
    """Use the publisher's weights on the hub if the shipped config's default folder is absent."""
    shipped = PEER_CONFIGS / f"{peer.name}.yaml"
    if not (peer.published and peer.weights and shipped.is_file()) or Path(peer.weights).exists():
        return peer
    is_default = peer.weights == codec.read_yaml(shipped)["vae"]["weights"]
    return dataclasses.replace(peer, weights=peer.published) if is_default else peer


def _of_diffusers(name: str) -> PeerConfig | None:
    try:
        place, config = find_vae(name)
    except ValueError:  # whoever opens it as one of ours reports what is wrong
        return None
    found = config.get("_class_name")
    if found is None or found == CLASS or "denoiser" in config:  # the last is an exported denoiser
        return None
    if place.on_hub:
        full_name = f"{HUB}{place.root}/{place.subfolder}".strip("/")
        is_named_directly = name.partition("@")[0] == full_name
    else:
        is_named_directly = not place.subfolder and Path(name, WEIGHTS).is_file()
        name = str(Path(place.root, place.subfolder))
    if found == wan_file.CLASS and (is_named_directly or "backbone" in config):
        return None
    return codec.decode(PeerConfig, {"name": "diffusers", "weights": name}, "vae")


# --- Opening a VAE


def check_trained(vae: str | PeerConfig) -> None:
    """Raise ConfigError for a peer with random weights, whose scores would be meaningless."""
    if isinstance(vae, PeerConfig) and vae.weights is None:
        raise ConfigError(
            f"vae.weights: null means random weights, whose quality is not measured; name the "
            f"weights of {vae.name} (`pvvae bench vae` measures its speed without them)"
        )


def _resolved(vae: str | PeerConfig) -> str | PeerConfig:
    return vae if isinstance(vae, PeerConfig) else peer_of(vae) or vae


def open_vae(vae: str | PeerConfig) -> PredictiveVAE:
    """Load one of our VAEs, or a peer. A string may be anything that :func:`peer_of` resolves.

    Raises:
        ConfigError: if there is none, or a peer has random weights or does not load.
    """
    vae = _resolved(vae)
    check_trained(vae)
    if isinstance(vae, str):
        return load_vae(Path(vae))
    with said_of("vae"):
        backbone = vae.build()
    return PredictiveVAE(backbone, pad="gaussian").eval().requires_grad_(False)


def bare_backbone(run: Path | PeerConfig) -> Backbone:
    """Build a VAE's backbone on the meta device, to check clip shapes without reading weights.

    Raises:
        ConfigError: if the run holds no VAE.
    """
    source = _resolved(run if isinstance(run, PeerConfig) else str(run))
    if isinstance(source, PeerConfig):
        with torch.device("meta"):
            return fresh_vae(source).backbone
    backbone, _ = vae_config(Path(source))
    with torch.device("meta"), said_of(f"{run}: backbone"):
        return backbone.build()


def fresh_vae(vae: str | PeerConfig) -> PredictiveVAE:
    """Build a VAE with random weights, for measuring speed, memory or size.

    An export or a bundled model keeps its trained weights, so this is no control for step 0.

    Raises:
        ConfigError: if there is none, or a peer's code does not load.
    """
    vae = _resolved(vae)
    if isinstance(vae, PeerConfig):
        with said_of("vae"):
            backbone = vae.untrained().build()
        made = PredictiveVAE(backbone, pad="gaussian")
    elif resolve_vae(vae)[0] == "export":
        made = load_vae(Path(vae))
    else:
        config, pad = vae_config(Path(vae))
        made = PredictiveVAE(config.build(), pad=pad)
    return made.eval().requires_grad_(False)


def is_foreign(path: Path) -> bool:
    """Whether ``path`` is a folder that no stage of ours made."""
    return path.is_dir() and not is_run(run_of(path))


def check_foreign(backbone: BackboneConfig, path: Path) -> None:
    """Refuse a folder that :func:`load_foreign` could not use, before its weights are read.

    Raises:
        ConfigError: in one line.
    """
    if path.is_file():
        shapes = header(path)[0]
        if wan_file.is_layout(shapes):
            empty = {name: torch.empty(shape, device="meta") for name, shape in shapes.items()}
            with said_of("init"):
                backbone.from_single_file(empty, where=path)
        return  # other files are checked when they are read
    if not path.is_dir():
        raise ConfigError(f"init: {path}: no such file")
    if is_ours(path):
        check_vae_run(backbone, path)
        return
    with said_of("init"):
        backbone.check_pretrained(path)


def load_foreign(vae: PredictiveVAE, backbone: BackboneConfig, path: Path) -> None:
    """Fill ``vae`` from a file or a folder. Another project's folder leaves the pad unchanged.

    Raises:
        ConfigError: if they do not fit.
    """
    if path.is_file() and wan_file.is_layout(header(path)[0]):
        fill(vae, {**vae.state_dict(), **vae_tensors(path, backbone)}, where=str(path))
        return
    if not path.is_dir():
        load_vae_file(vae, path)
        return
    if is_ours(path):
        load_published(vae, backbone, path)
        return
    with said_of("init"):
        vae.backbone.load_state_dict(backbone.pretrained(path))


# --- The base config of stages that use a trained VAE


@dataclass(frozen=True, kw_only=True)
class EncodedClips(ClipShape, RunConfig):
    """Clips of one shape, and the VAE that has to take them."""

    vae: str | PeerConfig
    """Run folder of a VAE stage, or a third-party VAE (peer) given by its name, its config or a
    diffusers folder."""

    def __post_init__(self) -> None:
        check_trained(self.vae)

    def check(self, processes: int) -> None:
        if isinstance(self.vae, str):
            self.grid(bare_backbone(Path(self.vae)))
        elif self.vae.name == "diffusers":  # other peers say what they take once they are opened
            self.grid(bare_backbone(self.vae))

    def opened_vae(self) -> PredictiveVAE:
        """The VAE, on this process's device.

        Raises:
            ConfigError: if there is none, or it does not take such clips.
        """
        vae = open_vae(self.vae)
        self.grid(vae.backbone)
        return vae.to(distributed.device())


def vae_versions(source: str | PeerConfig) -> Iterator[tuple[Path | None, PredictiveVAE]]:
    """Yield a VAE as it is now, and then each checkpoint that is kept of it or its predecessors.

    Raises:
        ConfigError: at the end, if the VAE itself does not open.
    """
    problem = None
    try:
        yield None, open_vae(source)
    except ConfigError as error:
        problem = error
    for checkpoint in earlier_weights(Path(source)) if isinstance(source, str) else ():
        with suppress(ConfigError):
            yield checkpoint, open_vae(str(checkpoint))
    if problem:
        raise problem
