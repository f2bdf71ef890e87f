"""``pvvae push``: a trained VAE or generator to the Hugging Face hub."""

import argparse
import re
from pathlib import Path
from typing import TYPE_CHECKING

from humanize import naturalsize

from arch.offline import is_offline
from arch.ranges import Step
from launchers.arguments import add_command, number
from launchers.commands.using.export import (
    add_generator_options,
    check_generator_options,
    name_frozen_encoder,
)
from pvvae.errors import ConfigError, shown, without_passwords

if TYPE_CHECKING:
    from launchers.arguments import Commands

EXAMPLE = """\
examples:
  pvvae push runs/lapped/cpu/vae someone/my-vae --dry-run     lists the files and the model card
  pvvae push runs/lapped/cpu/vae someone/my-vae               only you can see it
  pvvae push runs/lapped/cpu/vae someone/my-vae --public      everyone can see it
  pvvae reconstruct in.mp4 out.mp4 --run hub:someone/my-vae   from anywhere

Uploads weights, config.json and a model card with the run's stages, commands and results. You can
then use hub:OWNER/NAME wherever a command or a config takes such a run. A generator goes with its
VAE, as a pipeline of diffusers. Log in first, with `hf auth login`.
"""


def add(commands: Commands) -> None:
    """Declare the command."""
    push = add_command(
        commands,
        "push",
        help="send a VAE or generator to the Hugging Face hub, with a model card",
        more=EXAMPLE,
        run=_push,
        interrupted="nothing was sent, or all of it; given again, the command begins anew",
        made="hub:{repo}",
        then=("pvvae reconstruct IN.mp4 OUT.mp4 --run hub:{repo}",),
    )
    push.add_argument(
        "run", type=Path, metavar="RUN", help="folder of a trained VAE stage, or a generator"
    )
    push.add_argument(
        "repo", metavar="REPO", help="repository on the hub, as OWNER/NAME; it is created if needed"
    )
    push.add_argument(
        "--latents",
        type=Path,
        metavar="RUN",
        help="a run of extract_latents, whose latent statistics are exported",
    )
    push.add_argument(
        "--step",
        type=number(Step),
        metavar="N",
        help="take the checkpoint of this step; default: the newest",
    )
    readers = push.add_mutually_exclusive_group()
    readers.add_argument(
        "--public",
        action="store_true",
        help="create a public repository, or upload to one that is public already",
    )
    readers.add_argument(
        "--private",
        action="store_false",
        dest="public",
        default=False,
        help="upload only to a private repository, which is the default",
    )
    add_generator_options(push)
    push.add_argument("--dry-run", action="store_true", help="print what would be sent")


def _push(arguments: argparse.Namespace) -> int:
    import shutil
    from tempfile import TemporaryDirectory

    from arch.plugins import COPY
    from pvvae.files import write_text
    from pvvae.pretrained.denoisers import holds_denoiser
    from pvvae.pretrained.runs import checkpoint_of
    from pvvae.pretrained.scored_runs import holds_runs
    from pvvae.run.folder import run_of

    if (run := run_of(arguments.run)) != arguments.run:
        if run != arguments.run.parent.parent:
            raise ConfigError(
                f"{arguments.run}: was abandoned, so its run's model card would be wrong; write "
                "it with `pvvae export`, and upload that with `hf upload`"
            )
        arguments.run, arguments.step = run, checkpoint_of(arguments.run, arguments.step).step
    repo = arguments.repo
    _check_hub_id(repo)
    generates = holds_runs(arguments.run) or holds_denoiser(arguments.run)
    check_generator_options(arguments, generates=generates)
    if is_offline() and not arguments.dry_run:
        raise ConfigError(f"{repo}: PVVAE_OFFLINE forbids requests to the hub; unset it to upload")
    with TemporaryDirectory() as made:
        folder = Path(made)
        card, message = (_write_generator if generates else _write_vae)(arguments, folder)
        for copy in list(folder.rglob(COPY)):  # publishing weights must not publish source code
            shutil.rmtree(copy)
        card = without_passwords(card)
        write_text(folder / "README.md", card)
        for path in folder.rglob("*.json"):  # they say which data the statistics are from
            write_text(path, without_passwords(path.read_text()))
        if arguments.dry_run:
            print(card)
            for path in sorted(path for path in folder.rglob("*") if path.is_file()):
                print(f"{path.relative_to(folder)}: {naturalsize(path.stat().st_size)}")
            again = "pvvae push {run} {repo}" + " --public" * arguments.public
            arguments.made, arguments.then = "nothing was sent", (again,)
            return 0
        print(_send_folder(folder, repo, public=arguments.public, message=message))
    if generates:
        arguments.then = ("pvvae sample --run hub:{repo}",)
    use = "sample" if generates else "reconstruct in.mp4 out.mp4"
    print(f"from anywhere: pvvae {use} --run hub:{repo}")
    return 0


def _write_vae(arguments: argparse.Namespace, folder: Path) -> tuple[str, str]:
    """Export a VAE to ``folder``, and return its model card and the commit message."""
    from pvvae.autoencoder import Autoencoder
    from pvvae.pretrained.runs import checkpoint_of
    from pvvae.report.model_cards import model_card

    run = arguments.run
    step = checkpoint_of(run, arguments.step).step
    vae = Autoencoder.from_run(run, latents=arguments.latents, step=step, measure=True)
    vae.save_pretrained(folder)
    name_frozen_encoder(vae.config.backbone)
    card = model_card(run, vae.config, repo=arguments.repo, step=step)
    return card, f"{run.name} after {step} steps"


def _write_generator(arguments: argparse.Namespace, folder: Path) -> tuple[str, str]:
    """Export a generator's pipeline to ``folder``; return its model card and commit message."""
    from pvvae.denoiser.generator import export_generator, open_as_scored
    from pvvae.pretrained.runs import checkpoint_of
    from pvvae.report.model_cards import generator_card
    from pvvae.run.folder import is_run

    a, generator = arguments, open_as_scored(arguments.run, vae=arguments.vae)
    run = Path(generator.name)
    step = checkpoint_of(run, a.step).step if is_run(run) else a.step
    vae = export_generator(generator, folder, step=step, average=not a.no_average)
    name_frozen_encoder(vae.backbone)
    card = generator_card(generator, vae, repo=a.repo, step=step)
    return card, a.run.name if step is None else f"{a.run.name} after {step} steps"


def _check_hub_id(repo: str) -> None:
    """Refuse a repository name that is not of the form OWNER/NAME.

    Raises:
        ConfigError: showing the expected form.
    """
    if not re.fullmatch(r"[\w-][\w.-]*/[\w-][\w.-]*", repo, re.ASCII):
        raise ConfigError(f"{shown(repo)}: a repository of the hub is written OWNER/NAME")


def _send_folder(folder: Path, repo: str, *, public: bool, message: str) -> str:
    """Upload ``folder`` to a repository, which is created if needed. Return the commit's URL.

    Raises:
        ConfigError: if the hub cannot be reached, does not let one write there, or has the
            repository with other readers than ``public`` asks for.
    """
    from huggingface_hub import HfApi

    from pvvae.pretrained.vae_folder import hub_errors

    api = HfApi()
    failed = f"{repo}: the upload failed; if you are not logged in, run `hf auth login`"
    with hub_errors(failed):
        api.create_repo(repo, private=not public, exist_ok=True)
        is_public = not api.model_info(repo).private  # one that exists has kept its setting
    if is_public and not public:
        raise ConfigError(
            f"{repo}: this repository is public, so nothing was sent; add --public to publish the "
            "model with its commands and data paths, or name another repository"
        )
    if public and not is_public:
        raise ConfigError(
            f"{repo}: this repository is private, so nothing was sent; leave out --public, or "
            "make it public in its settings on the hub"
        )
    with hub_errors(failed):
        commit = api.upload_folder(repo_id=repo, folder_path=folder, commit_message=message)
    return str(commit.commit_url)
