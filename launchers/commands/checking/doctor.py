"""``pvvae doctor``: checks this machine before a long run."""

import argparse
import os
from collections.abc import Iterator
from itertools import chain
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

from humanize import naturalsize

from arch.ranges import Count, Range
from launchers.arguments import GOES_ON, add_command, add_config, add_number, add_overrides, number
from launchers.outputs import add_overwrite, claim_folder
from pvvae.errors import ConfigError

if TYPE_CHECKING:
    from launchers.arguments import Commands
    from launchers.doctor.findings import Finding, Wanted

EXAMPLE = """\
examples:
  pvvae doctor                                    this machine, in seconds
  pvvae doctor --json                             the same as JSON
  pvvae doctor configs/cnn/predictive.yaml        what this stage needs of it, half a minute
  pvvae doctor --accelerator --minutes 8          the checks of docs/gpus.md; again goes on
  pvvae doctor --accelerator --only kernels i3d   some of them
  pvvae doctor --install-kernels                  flash-attn or xformers for this GPU, verified
  pvvae doctor --install-kernels --device h800    the same on a login node; jobs verify them
  pvvae doctor --bundle runs                      one text file to send us, without secrets

Each line says ok, WRONG or - (not needed here), what was found, and what to do. The exit status is
1 if anything is wrong. With a config, only what its stage needs is checked, and whether it would
start; memory, disk and hours are those of `pvvae plan`.

--accelerator runs the GPU checks, or the same at tiny sizes if there is no GPU. Results are kept
for each kind of machine; run the same command again to continue.
"""

RESULTS = Path("runs/doctor.json")
"""The results file of the GPU checks. Copy it to resume them on a machine of the same kind."""

BUNDLE = Path("pvvae-bundle.txt")

MADE_BY = "pvvae doctor --pages"
"""Marks the folder of ``--pages`` as this command's, so that it may write there again."""


def add(commands: Commands) -> None:
    """Declare the command."""
    doctor = add_command(
        commands,
        "doctor",
        help="check whether this machine is ready for training",
        more=EXAMPLE,
        run=_doctor,
        interrupted=GOES_ON,
        made="this machine is ready",
        then=("pvvae plan {planned}",),
    )
    add_config(doctor, "check what this config needs", nargs="?")
    add_overrides(doctor)
    add_number(doctor, "--nodes", Count, 1, "number of nodes like this one")
    doctor.add_argument(
        "--processes",
        type=number(Count),
        metavar="N",
        help="processes of a node; default: one for each GPU, or one",
    )
    doctor.add_argument(
        "--run",
        type=Path,
        metavar="FOLDER",
        help="folder in which the runs will be written; default: the config's, or runs",
    )
    doctor.add_argument(
        "--no-plan",
        action="store_true",
        help="skip the memory, disk and time estimates of `pvvae plan`",
    )
    doctor.add_argument(
        "--accelerator", action="store_true", help="run the GPU checks (docs/gpus.md)"
    )
    add_number(
        doctor,
        "--minutes",
        Annotated[float, Range(0.0, 1e6, above=True)],
        8.0,
        "time limit for the checks of --accelerator",
    )
    doctor.add_argument(
        "--only",
        nargs="+",
        default=[],
        metavar="NAME",
        help="with --accelerator: run only the named checks, and repeat them if all already have "
        "results",
    )
    doctor.add_argument(
        "--results",
        type=Path,
        default=RESULTS,
        metavar="FILE",
        help=f"with --accelerator: file of the results; default: {RESULTS}",
    )
    doctor.add_argument(
        "--pages",
        type=Path,
        metavar="FOLDER",
        help="with --accelerator: write all results as Markdown, a page for each kind of machine",
    )
    doctor.add_argument(
        "--install-kernels",
        nargs="*",
        choices=("flash-attn-4", "flash-attn", "xformers"),
        metavar="NAME",
        help="install and verify flash-attn-4, flash-attn or xformers; without a name, those that "
        "suit this GPU",
    )
    doctor.add_argument(
        "--device",
        metavar="NAME",
        help="with --install-kernels: the GPU to install for, such as h800; default: this "
        "machine's, or that of Slurm's nodes",
    )
    doctor.add_argument(
        "--bundle",
        type=Path,
        metavar="RUNS",
        help="collect versions, the limits of Slurm's partitions, and the configs, job scripts "
        "and failed logs of these runs into one text file, without tokens, keys or videos",
    )
    doctor.add_argument(
        "--out", type=Path, metavar="FILE", help=f"with --bundle: its file; default: {BUNDLE}"
    )
    add_overwrite(doctor)
    doctor.add_argument("--json", action="store_true", help="print JSON, for programs")


def _doctor(arguments: argparse.Namespace) -> int:
    if arguments.device is not None and arguments.install_kernels is None:
        raise ConfigError("--device: is for --install-kernels; add that, or leave it out")
    if arguments.bundle is not None:
        return _bundle(arguments)
    if arguments.out is not None:
        raise ConfigError("--out: is for --bundle; add that, or leave it out")
    if arguments.install_kernels is not None:
        from launchers.doctor.install_kernels import install_kernels

        if arguments.config or arguments.accelerator or arguments.json:
            raise ConfigError(
                "doctor: --install-kernels takes no config, --accelerator or --json; run it alone"
            )
        arguments.made, arguments.then = (
            "the kernels are installed",
            ("pvvae doctor --accelerator",),
        )
        return install_kernels(arguments.install_kernels, device=arguments.device)
    if arguments.accelerator:
        arguments.made, arguments.then = "{results}", ("pvvae doctor",)  # which asks for the rest
        return _accelerator(arguments)
    import json
    import sys
    from contextlib import redirect_stdout

    from launchers.closing import fitted
    from launchers.doctor.examine import FOUND, MARKS, data, examine, is_right, line

    findings, out = [], sys.stdout
    with redirect_stdout(sys.stderr):  # DeepSpeed prints as it is imported
        for finding in chain(examine(_wanted(arguments)), _site_rules()):
            findings.append(finding)
            if not arguments.json:
                with redirect_stdout(out):
                    mark = MARKS[finding.right]
                    print(fitted(line(finding), state=mark, below=FOUND), flush=True)
    if arguments.json:
        print(json.dumps(data(findings), indent=1))
    arguments.planned = arguments.config or "CONFIG"
    return 0 if is_right(findings) else 1


def _site_rules() -> Iterator[Finding]:
    """Yield each Slurm partition's rules, except in a job, where every node would query Slurm."""
    from launchers.doctor.findings import Finding
    from launchers.slurm.site import describe_site

    if "SLURM_JOB_ID" not in os.environ:
        yield from (Finding(name="slurm: rules", found=line) for line in describe_site())


def _bundle(arguments: argparse.Namespace) -> int:
    from launchers.status.bundle import write_bundle

    installs = arguments.install_kernels is not None
    if arguments.config or arguments.accelerator or arguments.json or installs:
        raise ConfigError(
            "doctor: --bundle takes no config, --accelerator, --install-kernels or --json; run it "
            "alone"
        )
    out = arguments.out or BUNDLE
    write_bundle(arguments.bundle, out, overwrite=arguments.overwrite)
    print(f"{out}: {naturalsize(out.stat().st_size)}; read it before you send it")
    arguments.made = ""
    return 0


def _accelerator(arguments: argparse.Namespace) -> int:
    import dataclasses
    import json

    from launchers.gpu_checks.runner import named, run_checks

    if arguments.config is not None:
        raise ConfigError("doctor: --accelerator takes no config; give one of them")
    if arguments.pages is not None:
        ours = all(
            "Made by `pvvae doctor" in page.read_text(errors="replace")
            for page in arguments.pages.glob("*.md")
        )
        claim_folder(
            arguments.pages, MADE_BY, names=["*.md"], overwrite=arguments.overwrite, ours=ours
        )
    checks, results = named(arguments.only), {}
    again = bool(arguments.only)
    for check, found in run_checks(
        checks, arguments.results, minutes=arguments.minutes, again=again
    ):
        results[check.name] = found
        if not arguments.json:
            state, what = ("left", check.asks) if found is None else (found.state, found.figure)
            print(f"{state:<18}{check.name:<24} {what}", flush=True)
    if arguments.json:
        plain = {name: found and dataclasses.asdict(found) for name, found in results.items()}
        print(json.dumps(plain, indent=1))
    if arguments.pages is not None:
        from launchers.gpu_checks.results import pages, read_results
        from pvvae.files import write_text

        arguments.pages.mkdir(parents=True, exist_ok=True)
        for name, text in pages(named([]), read_results(arguments.results)).items():
            write_text(arguments.pages / name, text)
    left = sum(found is None or found.state == "unfinished" for found in results.values())
    if left and not arguments.json:
        print(f"{left} of {len(results)} checks left; run the same command again for them")
    return 1 if any(found and found.state == "fail" for found in results.values()) else 0


def _wanted(arguments: argparse.Namespace) -> Wanted:
    from dataclasses import replace

    from launchers.doctor.findings import RUNS, Wanted

    run, processes = arguments.run, arguments.processes
    if arguments.config is None:
        return Wanted(run=run or RUNS, processes=processes, nodes=arguments.nodes)
    from launchers.doctor.config_requirements import wanted_by, with_plan
    from launchers.doctor.devices import processes_here
    from launchers.planned_items import clip_encoder
    from pvvae.config import read_overrides
    from pvvae.plan import FRACTION
    from pvvae.run.own_code import running
    from stages import decoder_finetune, program

    with running(arguments.config, read_overrides(arguments.overrides)):
        _, config = program.load(arguments.config, arguments.overrides)
    number = processes or processes_here(Wanted())
    wanted = wanted_by(config, processes=number, nodes=arguments.nodes)
    freeze = isinstance(config, decoder_finetune.Config)
    if not arguments.no_plan:
        encoder = clip_encoder(config, arguments.config)
        wanted = with_plan(wanted, freeze_encoder=freeze, fraction=FRACTION, encoder=encoder)
    return wanted if run is None else replace(wanted, run=run)
