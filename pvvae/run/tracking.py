"""Logging to wandb and trackio, beside ``metrics.jsonl``.

A run that goes on from a checkpoint, or back to one, makes lines of steps that it has been at
before. wandb's own step only grows, and what comes with a lower one is dropped; so ours is a value
like others, named as the axis of all of them. A curve then shows every attempt: what a resumed run
repeats lies on what was there, and where a run went back to a checkpoint it forks.

These are copies, and no run ends for want of them: one whose place cannot be reached goes on, and
says so.
"""

import sys
import uuid
from collections.abc import Callable
from contextlib import redirect_stdout
from dataclasses import dataclass
from functools import partial
from pathlib import Path
from typing import Any, Literal, Protocol

from pvvae.errors import ConfigError, one_line
from pvvae.files import write_text
from pvvae.run.progress_bar import say

FILE = "wandb_id"
"""In the run folder: the id by which wandb and trackio know the run."""
STEP = "step"
"""What wandb is told to draw everything over."""
SENDING = 300.0
"""Seconds that wandb has at the end of a run to send the rest. Ours: the other processes wait for
it, and a server that is away would hold them for hours."""


@dataclass(frozen=True, kw_only=True)
class TrackingConfig:
    """Whether and where wandb and trackio keep copies."""

    wandb: Literal["disabled", "offline", "online"] = "disabled"
    """Logging mode for Weights & Biases. ``online`` needs an account (``wandb login``); without one
    it is an error, never a prompt."""
    trackio: bool = False
    """Whether to log to trackio. On this machine, where ``trackio show --project PROJECT`` draws
    it, unless trackio's own TRACKIO_SPACE_ID or TRACKIO_SERVER_URL name another place."""
    project: str = "pvvae"
    """Project that the run belongs to, in both."""


class Mirror(Protocol):
    """What keeps a copy."""

    key: str
    """The config's, that asks for it."""

    def log(self, step: int, values: dict[str, Any]) -> None:
        """Numbers of one step; of a list its histogram."""

    def video(self, step: int, name: str, path: Path) -> None:
        """A video file as a sample of one step."""

    def close(self) -> None:
        """End the run there."""


class Tracker:
    """Mirrors metrics and videos wherever the config says so; does nothing when that is nowhere."""

    def __init__(self, config: TrackingConfig, *, folder: Path, settings: dict[str, Any]) -> None:
        """Open (or go on with) the copies of the run in ``folder``.

        Raises:
            ConfigError: for wandb's ``online`` without an account, or trackio that is not there.
        """
        self._mirrors: list[Mirror] = [
            mirror(config, folder=folder, settings=settings)
            for mirror, wanted in ((_Wandb, config.wandb != "disabled"), (_Trackio, config.trackio))
            if wanted
        ]

    def log(self, step: int, values: dict[str, Any]) -> None:
        """Numbers of one step; of a list its histogram."""
        self._copy(lambda mirror: mirror.log(step, values))

    def video(self, step: int, name: str, path: Path) -> None:
        """A video file as a sample of one step."""
        self._copy(lambda mirror: mirror.video(step, name, path))

    def close(self) -> None:
        """End the run everywhere."""
        self._copy(lambda mirror: mirror.close())

    def _copy(self, act: Callable[[Mirror], None]) -> None:
        """Do without a mirror that fails: its own process may have died, or its disk be full."""
        for mirror in tuple(self._mirrors):
            try:
                act(mirror)
            except Exception as error:  # theirs have no kind in common
                self._mirrors.remove(mirror)
                why = one_line(f"{type(error).__name__}: {error}")
                say(f"{mirror.key}: this run is copied there no longer ({why})")


class _Wandb:
    key = "tracking.wandb"

    def __init__(self, config: TrackingConfig, *, folder: Path, settings: dict[str, Any]) -> None:
        import wandb
        from wandb.errors import CommError, UsageError

        if config.wandb == "online":
            _check_account()
        begin = partial(
            wandb.init,
            project=config.project,
            name=folder.name,
            id=_identity(folder),
            resume="allow",
            dir=folder,
            config=settings,
            settings=wandb.Settings(
                console="off", silent=True, finish_timeout=SENDING, finish_timeout_raises=True
            ),
        )
        try:
            self._run = begin(mode=config.wandb)
        except UsageError as error:
            raise ConfigError(f"{self.key}: {one_line(error)}") from None
        except CommError as error:
            kept = folder / "wandb"
            say(
                f"{self.key}: the server does not take this run ({one_line(error)}); its log is "
                f"kept in {kept}, and `wandb sync {kept}` sends it"
            )
            wandb.teardown()  # its process holds the run's id
            self._run = begin(mode="offline")
        self._run.define_metric(STEP)
        self._run.define_metric("*", step_metric=STEP)

    def log(self, step: int, values: dict[str, Any]) -> None:
        import wandb

        self._run.log({STEP: step, **_with_histograms(values, wandb.Histogram)})

    def video(self, step: int, name: str, path: Path) -> None:
        import wandb

        self._run.log({STEP: step, name: wandb.Video(str(path), format="mp4")})

    def close(self) -> None:
        try:
            self._run.finish()
        except TimeoutError:
            kept = Path(self._run.dir).parent
            say(
                f"{self.key}: the server did not take the whole log in {SENDING:.0f} seconds; "
                f"`wandb sync --include-online {kept}` sends it"
            )


def _check_account() -> None:
    """Refuse to go on without one, and never ask for it.

    Raises:
        ConfigError: saying how to log in.
    """
    import wandb

    wandb.setup(wandb.Settings(mode="online", silent=True))
    try:
        known = wandb.login(prompt=False, verify=False)
    except wandb.Error as error:
        raise ConfigError(f"tracking.wandb: {one_line(error)}") from None
    if not known:
        raise ConfigError(
            "tracking.wandb: online needs an account; run `wandb login`, or use offline or disabled"
        )


class _Trackio:
    key = "tracking.trackio"

    def __init__(self, config: TrackingConfig, *, folder: Path, settings: dict[str, Any]) -> None:
        try:
            import trackio
        except ImportError:
            raise ConfigError("tracking.trackio: true needs it: pip install trackio") from None
        # It knows a run by its name, and folders of several runs have the same.
        name = f"{folder.name} {_identity(folder)[:8]}"
        with redirect_stdout(sys.stderr):
            self._run = trackio.init(
                project=config.project,
                name=name,
                resume="allow",
                config=settings,
                embed=False,
                auto_log_cpu=False,
                auto_log_gpu=False,
            )

    def log(self, step: int, values: dict[str, Any]) -> None:
        import trackio

        self._run.log(_with_histograms(values, trackio.Histogram), step=step)

    def video(self, step: int, name: str, path: Path) -> None:
        import trackio

        self._run.log({name: trackio.Video(path, format="mp4")}, step=step)

    def close(self) -> None:
        with redirect_stdout(sys.stderr):
            self._run.finish()


def _with_histograms(values: dict[str, Any], histogram: Any) -> dict[str, Any]:
    return {
        name: histogram(value) if isinstance(value, list) else value
        for name, value in values.items()
    }


def _identity(folder: Path) -> str:
    """The id of a run: drawn once and kept in its folder, so that it moves with the run.

    A path says nothing: another run may have been there before, or be there on another machine.
    """
    path = folder / FILE
    if path.exists():
        return path.read_text().strip()
    # Runs begun before ids were kept have theirs in the names of wandb's own folders.
    begun = sorted((folder / "wandb").glob("*run-*-*"), key=lambda found: found.name.split("-")[-2])
    identity = begun[-1].name.split("-")[-1] if begun else uuid.uuid4().hex
    write_text(path, f"{identity}\n")
    return identity
