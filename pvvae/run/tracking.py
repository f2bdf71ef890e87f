"""Logging to wandb and trackio, beside ``metrics.jsonl``.

A run that resumes or rolls back logs some steps again. wandb drops values whose own step goes
backwards, so we log the step as an ordinary value and make it the x-axis. A curve then shows every
attempt: repeated steps overlap, and a rollback forks the curve.

Trackers only hold copies. If one cannot be reached, the run says so and continues.
"""

import json
import os
import sys
import uuid
from collections.abc import Callable
from contextlib import redirect_stdout
from dataclasses import dataclass, field
from functools import partial
from pathlib import Path
from typing import Any, Literal, Protocol

from pvvae.config.reading import read_object
from pvvae.errors import PASSWORD, ConfigError, one_line, without_passwords
from pvvae.files import write_json, write_text
from pvvae.run.declarations import read_provenance
from pvvae.run.progress import say
from pvvae.run.readers import STARTED_AT
from pvvae.run.resume import CURRENT_REQUEST
from pvvae.stored.runs import unkept_wandb_id

FILE = "wandb_id"
"""In the run folder: the id by which wandb and trackio know the run."""
PLACE = "tracked.json"
"""In the run folder: where the run was last tracked, and what wandb's variables said at first."""
VARIABLES = ("WANDB_PROJECT", "WANDB_NAME")
STEP = "step"
"""The name of the value that wandb uses as its x-axis."""
SENDING = 300.0
"""Seconds that wandb has at the end of a run to send the rest. Ours: the other processes wait for
it, and a server that is away would hold them for hours."""


@dataclass(frozen=True, kw_only=True)
class TrackingConfig:
    """Experiment tracking with Weights & Biases or trackio."""

    wandb: Literal["disabled", "offline", "online"] = "disabled"
    """Logging mode for Weights & Biases. ``online`` needs an account (``wandb login``); without one
    it is an error, never a prompt."""
    trackio: bool = False
    """Whether to log to trackio. On this machine, where ``trackio show --project PROJECT`` draws
    it, unless trackio's own TRACKIO_SPACE_ID or TRACKIO_SERVER_URL name another place."""
    project: str = "pvvae"
    """Project name in Weights & Biases and trackio. wandb's own WANDB_PROJECT replaces the
    default."""
    group: str | None = field(default=None, metadata={"omit_default": True})
    """Group of the run in Weights & Biases; a study gives all its runs the name of its folder."""
    name: str | None = field(default=None, metadata={"omit_default": True})
    """Name of the run in Weights & Biases and trackio; null is wandb's own WANDB_NAME or that of
    its folder, or in a study that of its row."""
    videos: bool = field(default=False, metadata={"omit_default": True})
    """Whether the trackers also get the videos of each validation, which show frames of your
    held-out clips. Otherwise they get only numbers and the config."""


class Mirror(Protocol):
    """A service that keeps a copy of the metrics."""

    key: str
    """The config key that enables it."""

    def log(self, step: int, values: dict[str, Any]) -> None:
        """Log the values of one step. A list is logged as a histogram."""

    def video(self, step: int, name: str, path: Path) -> None:
        """Log a sample video for one step."""

    def close(self) -> None:
        """Finish the run in this service."""


class Tracker:
    """Sends metrics and videos to the services that the config enables, if any."""

    def __init__(self, config: TrackingConfig, *, folder: Path, settings: dict[str, Any]) -> None:
        """Start or resume the run in ``folder`` in each enabled tracking service.

        Raises:
            ConfigError: for wandb's ``online`` without an account, or trackio that is not there.
        """
        self._sends_videos = config.videos
        settings = json.loads(without_passwords(json.dumps(settings)))
        self._mirrors: list[Mirror] = [
            mirror(config, folder=folder, settings=settings)
            for mirror, wanted in ((_Wandb, config.wandb != "disabled"), (_Trackio, config.trackio))
            if wanted
        ]

    def log(self, step: int, values: dict[str, Any]) -> None:
        """Log the values of one step. A list is logged as a histogram."""
        self._copy(lambda mirror: mirror.log(step, values))

    def video(self, step: int, name: str, path: Path) -> None:
        """Log a sample video for one step, if the config asks for videos."""
        if self._sends_videos:
            self._copy(lambda mirror: mirror.video(step, name, path))

    def close(self) -> None:
        """Finish the run in every tracking service."""
        self._copy(lambda mirror: mirror.close())

    def _copy(self, act: Callable[[Mirror], None]) -> None:
        """Call each service, and drop one that fails, since its process may have died."""
        for mirror in tuple(self._mirrors):
            try:
                act(mirror)
            except Exception as error:  # their errors have no common base class
                self._mirrors.remove(mirror)
                why = one_line(f"{type(error).__name__}: {error}")
                say(f"{mirror.key}: this run is copied there no longer ({why})")


class _Wandb:
    key = "tracking.wandb"

    def __init__(self, config: TrackingConfig, *, folder: Path, settings: dict[str, Any]) -> None:
        # Otherwise wandb sends its own telemetry to the server, even from an offline run.
        os.environ.setdefault("WANDB_ERROR_REPORTING", "false")
        import wandb
        from wandb.errors import CommError, UsageError

        if config.wandb == "online":
            _check_account()
        identity, variables = _identity(folder)
        stated = request.stated if (request := CURRENT_REQUEST.get()) else ()
        is_chosen = "tracking.project" in stated or config.project != TrackingConfig.project
        home = Path(os.environ.get("WANDB_DIR") or folder)
        begin = partial(
            wandb.init,
            project=config.project if is_chosen else variables.get("WANDB_PROJECT", config.project),
            group=config.group,
            name=config.name or variables.get("WANDB_NAME", folder.name),
            id=identity,
            resume="allow",
            dir=home,
            config=settings,
            settings=wandb.Settings(
                console="off",
                silent=True,
                finish_timeout=SENDING,
                finish_timeout_raises=True,
                x_disable_meta=any(map(PASSWORD.search, sys.argv)),  # it has the command line
            ),
        )
        try:
            self._run = begin(mode=config.wandb)
        except UsageError as error:
            raise ConfigError(f"{self.key}: {one_line(error)}") from None
        except CommError as error:
            kept = home / "wandb"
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
    """Refuse to continue without a wandb account. This never prompts for one.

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
        name = f"{config.name or folder.name} {_identity(folder)[0][:8]}"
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


def _identity(folder: Path) -> tuple[str, dict[str, str]]:
    """The id of a run, and the values that wandb's variables had when it got that id.

    Both are stored in the run's folder, so they move with the run. The path cannot serve as an id,
    since other runs may have had it. A copy, whose original is still in its place, gets a new id.
    """
    record = read_object(folder / PLACE) if (folder / PLACE).is_file() else {}
    identity, variables = _known_id(folder), record.get("variables", {})
    before = Path(record.get("folder") or read_provenance(folder).get(STARTED_AT) or folder)
    is_copy = (
        os.path.isdir(before) and not before.samefile(folder) and _known_id(before) == identity
    )
    if identity is None or is_copy:
        given = os.environ.get("WANDB_RUN_ID")
        identity = given if given and given != identity else uuid.uuid4().hex
        variables = {name: os.environ[name] for name in VARIABLES if os.environ.get(name)}
    write_text(folder / FILE, f"{identity}\n")
    write_json(folder / PLACE, {"folder": os.path.abspath(folder), "variables": variables})
    return identity, variables


def _known_id(folder: Path) -> str | None:
    if os.access(folder / FILE, os.R_OK):
        return (folder / FILE).read_text().strip()
    return unkept_wandb_id(folder)
