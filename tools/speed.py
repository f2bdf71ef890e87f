"""Time what users call, each beside a peer or a floor: ``python -m tools.speed [ROW ...]``.

It prints the table of docs/performance.md. Seconds are CPU seconds of all processes, and memory is
the peak of the largest one. A further row is an entry of ``JOBS``. ``pvvae bench vae`` times the
paper's networks against Wan2.2's.
"""

import argparse
import json
import os
import random
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
from collections.abc import Callable, Iterator
from dataclasses import dataclass
from pathlib import Path

from tabulate import tabulate

ROOT = Path(__file__).resolve().parents[1]

# --- Programs that users write, and floors

PROGRAMS = {
    "torch": "import torch",
    "av": "import av, numpy",
    "diffusers": "from diffusers import DiffusionPipeline, ModelMixin",
    "decode": """
import pathlib, sys, av
for path in (one for folder in sys.argv[1:] for one in pathlib.Path(folder).rglob("*.mp4")):
    with av.open(path) as video:
        for frame in video.decode(video=0):
            pass
""",
    "network": """
import sys, av, torch
from pvvae.autoencoder import Autoencoder
network, clips = Autoencoder.from_pretrained(sys.argv[1]).backbone, sys.argv[2]
clips = int(clips) if clips.isdigit() else -(-av.open(clips).streams.video[0].frames // 17)
with torch.inference_mode():
    for _ in range(clips):
        network.decode(network.encode(torch.rand(1, 3, 17, 192, 320)).mean)
""",
    "autoencoder": """
import sys
from pvvae.autoencoder import Autoencoder
vae = Autoencoder.from_pretrained(sys.argv[1])
vae.decode_video(vae.encode_video(sys.argv[2], normalized=False))
""",
    "autoencoder_pv": """
import sys, torch
from pvvae.diffusers import AutoencoderPV
vae = AutoencoderPV.from_pretrained(sys.argv[1])
with torch.inference_mode():
    for _ in range(int(sys.argv[2])):
        vae.decode(vae.encode(torch.rand(1, 3, 17, 192, 320)).latent_dist.mode())
""",
    "pipeline": """
import sys
from pvvae.diffusers import PVPipeline
PVPipeline.from_pretrained("box:balls")(num_videos=int(sys.argv[1]), seed=0)
""",
    "scikit_image": """
import pathlib, sys, av
from skimage.metrics import peak_signal_noise_ratio, structural_similarity
for one in pathlib.Path(sys.argv[1]).glob("*.mp4"):
    with av.open(one) as a, av.open(pathlib.Path(sys.argv[2], one.name)) as b:
        for pair in zip(a.decode(video=0), b.decode(video=0)):
            x, y = (frame.to_ndarray(format="rgb24") for frame in pair)
            peak_signal_noise_ratio(x, y)
            structural_similarity(x, y, channel_axis=2, gaussian_weights=True)
""",
    "stored_latents": """
from pvvae.latents import StoredLatents
from torch.utils.data import DataLoader
for batch in DataLoader(StoredLatents("runs/mini/latents"), 32, shuffle=True):
    pass
""",
    "passes": """
import sys, pathlib, torch
from pvvae.accelerator import keep_freed_memory
from pvvae.vae.config import build_vae
from pvvae.vae.objective import Objective, draw_micro_batch, reconstruct
from pvvae.vae.plugins import Draws
from stages import program
keep_freed_memory()
config = program.load(pathlib.Path(sys.argv[1]), sys.argv[2:])[1]
vae, (bucket,), weights = build_vae(config), config.data.buckets, config.objective
objective = Objective(weights, head=None, device=torch.device("cpu"))
x = torch.rand(bucket.batch, 3, bucket.frames, bucket.height, bucket.width)
for step in range(config.steps):
    inputs = draw_micro_batch(x, vae.backbone, weights, Draws.of(step, bucket.batch))
    made = reconstruct(vae, inputs, weights, dtype=x.dtype)
    objective.backward_loss(made, objective.slot_gradients(made, None))[0].backward()
    vae.zero_grad()
""",
    "latte_passes": """
import sys, pathlib, torch
from pvvae.accelerator import keep_freed_memory
from pvvae.denoiser.config import build_denoiser, open_latents
from pvvae.denoiser.loss import Noised, denoising_loss
from stages import program
keep_freed_memory()
config = program.load(pathlib.Path(sys.argv[1]), sys.argv[2:])[1]
network, shape = build_denoiser(config), open_latents(config, run=pathlib.Path("out")).scale.shape
x, label = torch.randn(config.batch, *shape), torch.zeros(config.batch, dtype=int)
batch = Noised(x, x.flip(0), torch.rand(len(x)), label if config.denoiser.num_classes else None)
for step in range(config.steps):
    denoising_loss(network, batch).backward()
    network.zero_grad()
""",
    "encoder": """
import sys, torch
from pvvae.autoencoder import Autoencoder
network = Autoencoder.from_pretrained(sys.argv[1]).backbone
with torch.inference_mode():
    for clips in torch.rand(int(sys.argv[2]), 3, 17, 32, 32).split(32):
        network.encode(clips)
""",
    "watch": """
import re, subprocess, sys, urllib.request
words = [sys.executable, "-m", "launchers", "watch", sys.argv[1], "--port", "0"]
with subprocess.Popen(words, stdout=subprocess.PIPE, text=True) as server:
    address = next(filter(None, (re.search(r"http://\\S+", line) for line in server.stdout)))[0]
    try:
        urllib.request.build_opener(urllib.request.ProxyHandler({})).open(address).read()
    finally:
        server.terminate()
""",
}
"""Each is the first word of a command below."""

# --- Inputs, which are made when a command first names them


def run_with_log(folder: Path, lines: int) -> None:
    """Make a folder with one run whose log has this many lines, like those of a real run."""
    run = shutil.copytree(ROOT / "tests/before/run", folder / "run")
    real = [json.loads(line) for line in (run / "metrics.jsonl").read_text().splitlines()]
    last, chance = {line["kind"]: line for line in real}, random.Random(0)
    with (run / "metrics.jsonl").open("w") as file:
        for step in range(1, lines + 1):
            line = last["train" if step % 20 else "held_out"]
            noisy = {k: v * chance.uniform(0.5, 1.5) for k, v in line.items() if type(v) is float}
            file.write(json.dumps(line | noisy | {"step": step}) + "\n")


def listed_videos(out: Path, videos: Path, rows: int) -> None:
    """Make a folder with a table of this many captioned videos, which are links to a few."""
    for part in range(-(-rows // 1000)):
        (out / f"{part:03d}").mkdir(parents=True)
    copies = some_videos(out.with_name(f"{out.name}_sources"), videos, 100)
    with (out / "metadata.csv").open("w") as table:
        table.write("file_name,caption\n")
        for i in range(rows):
            os.link(copies[i % len(copies)], out / (name := f"{i // 1000:03d}/v{i:07d}x.mp4"))
            table.write(f"{name},Clouds drift over place number {i}.\n")


def some_videos(out: Path, videos: Path, count: int) -> list[Path]:
    """Copy this many videos into a folder, evenly from all."""
    found = sorted(videos.rglob("*.mp4"))
    out.mkdir()
    chosen = found[:: max(len(found) // count, 1)][:count]
    return [Path(shutil.copyfile(one, out / f"{i}.mp4")) for i, one in enumerate(chosen)]


def networks(out: Path) -> None:
    """Make a folder of files that each name another Transformer."""
    out.mkdir()
    for i in range(100):
        blocks = f"encoder_blocks: {1 + i % 3}, decoder_blocks: {1 + i // 3 % 4}"
        (out / f"{i}.yaml").write_text(f"backbone: {{name: vit, {blocks}, rope_base: {10 + i}}}")


MINI = "pvvae pipeline CONFIGS/vit/pipeline.yaml videos=few size=mini steps=2 held_out.clips=2"
INPUTS: dict[str, str | Callable[[Path, argparse.Namespace], object]] = {
    "log_short": lambda out, _: run_with_log(out, 1_000),
    "log_long": lambda out, _: run_with_log(out, 100_000),
    "log_longest": lambda out, _: run_with_log(out, 1_000_000),
    "table_short": lambda out, given: listed_videos(out, given.clips, 200),
    "table_long": lambda out, given: listed_videos(out, given.clips, 200_000),
    "clips": lambda out, given: out.symlink_to(given.clips),
    "few": lambda out, given: some_videos(out, given.clips, 100),
    "films": lambda out, given: some_videos(out, given.films, 60),
    "film": lambda out, given: some_videos(out, given.films, 2),
    "nets": lambda out, _: networks(out),
    "rebuilt": "pvvae reconstruct film rebuilt --run box:vit_plus",
    "shards": "pvvae data prepare films shards --short-side 64",
    "scenes": "pvvae data scenes --out scenes --clips 24 --size 64x64 --frames 17",
    "other_scenes": "pvvae data scenes --out other_scenes --clips 24 --size 64x64 --seed 1",
    "runs": f"{MINI} folder=runs/mini",
}
"""By the name of its folder, a command or a function that makes it."""

# --- What is timed


@dataclass(frozen=True)
class Job:
    """A command, and the peer or floor that it is compared with. Both may write to ``out``."""

    title: str
    command: str
    floor_title: str = "importing torch"
    floor: str = "torch"
    less: tuple[str, str] | None = None
    """The same two commands with less to do. Their times are subtracted, and so is the start."""
    is_repeated: bool = False
    """Whether a second call is timed too, which finds what the first has cached."""


DEEPSPEED = "deepspeed --num_accelerators 1 --module stages"


def with_networks(count: int) -> str:
    """The dry run of a comparison of this many networks."""
    files = ",".join(f"nets/{i}.yaml" for i in range(count))
    study = "pvvae study CONFIGS/studies/backbones.yaml videos=few size=mini --dry-run"
    return f"{study} networks=[{files}]"


def training(title: str, words: str, *, steps: int, stage: str = "predictive") -> Job:
    """Steps of a miniature stage under ``deepspeed``, beside only their two passes."""
    unscored = "early.num=0 validation_clips=1" if stage == "latte" else "data.held_out=null"
    config = f"runs/mini/{stage}/config.yaml run=out {unscored} {words} steps="
    train = f"{DEEPSPEED} {config}"
    passes = f"{'latte_passes' if stage == 'latte' else 'passes'} {config}"
    less = f"{train}2", f"{passes}2"
    return Job(title, f"{train}{steps + 2}", "the passes", f"{passes}{steps + 2}", less)


DRY_RUN = "pvvae pipeline CONFIGS/vit/pipeline.yaml size=small --dry-run videos="
SCENES = "--clips scenes --size 64x64 --out out"
FITTED = f"box:lapped_cnn_latte {SCENES} --train other_scenes --seeds 1 --steps 20"
ENCODING = f"{DEEPSPEED} runs/mini/latents/config.yaml run=out num=64 crops="
LIGHT = ("importing av", "av")
NETWORK = ("the network", "network box:vit_plus film/0.mp4")
JOBS = {
    "status": Job(
        "`status`, 1,000,000 log lines",
        "pvvae status log_longest",
        *("1,000 lines", "pvvae status log_short"),
        is_repeated=True,
    ),
    "report": Job(
        "`report`, 100,000 log lines",
        "pvvae report log_long --out out",
        *("1,000 lines", "pvvae report log_short --out out"),
    ),
    "report_small": Job("`report`, 1,000 log lines", "pvvae report log_short --out out"),
    "networks": Job(
        "Dry run of a study, 10 networks",
        with_networks(10),
        *("2 networks", with_networks(2)),
        is_repeated=True,
    ),
    "scaling": Job(
        "Dry run of `scaling_law.yaml`",
        "pvvae study CONFIGS/studies/scaling_law.yaml videos=films size=small --dry-run",
        is_repeated=True,
    ),
    "dry_run": Job(
        "Dry run of a pipeline, 200,000 videos",
        f"{DRY_RUN}table_long",
        *("200 videos", f"{DRY_RUN}table_short"),
    ),
    "dry_run_small": Job("Dry run of a pipeline, 200 videos", f"{DRY_RUN}table_short"),
    "prepare": Job(
        "`data prepare`, small clips",
        "pvvae data prepare clips out --short-side 32",
        *("decoding", "decode clips/"),
    ),
    "prepare_films": Job(
        "`data prepare`, 60 films",
        "pvvae data prepare films out --short-side 64",
        *("decoding", "decode films"),
    ),
    "list": Job("`data list`", "pvvae data list shards/train", *LIGHT),
    "subset": Job("`data subset`", "pvvae data subset shards/train --count 8 --out out", *LIGHT),
    "join": Job("`data join`", "pvvae data join shards/train shards/held_out --out out", *LIGHT),
    "scenes": Job(
        "`data scenes`, 200 clips", "pvvae data scenes --out out --clips 200 --size 64x64"
    ),
    "balls": Job("`data shapes`, 4,096 balls", "pvvae data shapes --out out --clips 4096 --balls"),
    "samples": Job("`data sample-videos`", "pvvae data sample-videos out"),
    "inspect": Job("`data inspect`", "pvvae data inspect shards --out out"),
    "muon": training("120 steps at `size=mini`, with Muon", "", steps=120),
    "adamw": training(
        "12 steps at five times its width, with AdamW",
        "init=null backbone.width=480 backbone.heads=15 optimizer.name=adamw optimizer.lr=1e-4",
        steps=12,
    ),
    "latte": training("60 steps of Latte at `size=mini`", "", steps=60, stage="latte"),
    "extract": Job(
        "Encoding 2,048 moving crops at `size=mini`",
        f"{ENCODING}34",
        *("the encoder", "encoder runs/mini/predictive 2176"),
        (f"{ENCODING}2", "encoder runs/mini/predictive 128"),
    ),
    "stages": Job("`pipeline`, eight stages with 2 steps", f"{MINI} folder=out"),
    "evaluate": Job(
        "`evaluate reconstruction`, 16 clips",
        "pvvae evaluate reconstruction runs/mini clips=film num=16 height=64 width=64 folder=out",
    ),
    "study": Job(
        "`study --report`, 15 outcomes",
        "pvvae study CONFIGS/../docs/results/table7-droid --report --out out",
    ),
    "watch": Job(
        "`watch`, first page of 100,000 log lines",
        *("watch log_long", "1,000 lines", "watch log_short"),
    ),
    "reconstruct_small": Job(
        "`reconstruct`, one small clip", "pvvae reconstruct few/0.mp4 out/a.mp4 --run box:vit_plus"
    ),
    "reconstruct": Job(
        "`reconstruct`, one film",
        "pvvae reconstruct film/0.mp4 out/a.mp4 --run box:vit_plus",
        *NETWORK,
    ),
    "autoencoder": Job("`Autoencoder`, one film", "autoencoder box:vit_plus film/0.mp4", *NETWORK),
    "autoencoder_pv": Job(
        "`AutoencoderPV`, 9 clips",
        "autoencoder_pv box:vit_plus 9",
        *("the network", "network box:vit_plus 9"),
        ("autoencoder_pv box:vit_plus 1", "network box:vit_plus 1"),
    ),
    "predict": Job("`predict`", "pvvae predict few/0.mp4 out/a.mp4 --run box:balls"),
    "sample_small": Job("`sample`, one video", "pvvae sample --run box:balls --num 1 --out out"),
    "sample": Job(
        "`sample`, 64 videos",
        "pvvae sample --run box:balls --num 64 --out out",
        "`PVPipeline`",
        "pipeline 64",
    ),
    "pipeline": Job("`PVPipeline`, one video", "pipeline 1", "importing diffusers", "diffusers"),
    "latents": Job("`StoredLatents`, one pass", "stored_latents runs"),
    "export": Job("`export`", "pvvae export box:vit_plus out --format pretrained"),
    "metrics": Job(
        "`metrics`, PSNR and SSIM of two films",
        "pvvae metrics film rebuilt --metrics psnr ssim",
        "scikit-image",
        "scikit_image film rebuilt",
    ),
    "analyze": Job("`analyze latents`", f"pvvae analyze latents box:lapped_cnn {SCENES}"),
    "futures": Job("`analyze prediction`", f"pvvae analyze prediction box:lapped_cnn {SCENES}"),
    "paths": Job("`analyze paths`", "pvvae analyze paths box:lapped_cnn_latte --num 4"),
    "flow": Job("`probe flow`, 20 steps", f"pvvae probe flow {FITTED}"),
    "tracking": Job("`probe tracking`, 20 steps", f"pvvae probe tracking {FITTED}"),
    "next_frame": Job("`probe next-frame`, 20 steps", f"pvvae probe next-frame {FITTED}"),
    "weights": Job("`weights`", "pvvae weights", *LIGHT),
    "probe": Job("`probe tracers`", f"pvvae probe tracers box:lapped_cnn {SCENES}"),
    "plan": Job(
        "`plan` of the paper's CNN", "pvvae plan CONFIGS/cnn/predictive.yaml", is_repeated=True
    ),
    "debug": Job("`debug`", "pvvae debug runs/mini/predictive/config.yaml --overfit 0"),
    "rehearsal": Job(
        "`dry-run`, 16 processes",
        "pvvae dry-run runs/mini/predictive/config.yaml data.slots=16 --processes 16",
    ),
    "onnx": Job("`export` to ONNX", "pvvae export box:balls out --format onnx --clip 17x32x32"),
    "push": Job("`push --dry-run`", "pvvae push runs/mini/predictive someone/model --dry-run"),
    "compare": Job("`compare`", "pvvae compare runs/mini/evaluate_reconstruction", *LIGHT),
    "demo": Job("`demo`", "pvvae demo --out out"),
    "doctor": Job("`doctor`", "pvvae doctor"),
    "configs": Job("`configs`", "pvvae configs", *LIGHT),
}

# --- Timing


def measure(command: str, given: argparse.Namespace) -> tuple[float, float]:
    """The CPU seconds and the peak megabytes of a command, once its inputs are there."""
    folder, named = given.work, set(re.findall(r"\w+", command))
    for name, make in INPUTS.items():
        if name in named and name not in given.making and not (folder / name).exists():
            given.making.add(name)
            measure(make, given) if isinstance(make, str) else make(folder / name, given)
    first, *words = shlex.split(command.replace("CONFIGS", shlex.quote(f"{given.source}/configs")))
    starts = {name: [sys.executable, "-c", code] for name, code in PROGRAMS.items()}
    starts["pvvae"] = [sys.executable, "-m", "launchers"]
    line = [*starts.get(first, [str(Path(sys.executable).with_name(first))]), *words]
    variables = {"PYTHONPATH": str(given.source), "PVVAE_CACHE": str(folder / "cache")}
    shutil.rmtree(folder / "out", ignore_errors=True)
    with (log := folder / "log").open("w") as file:
        process = subprocess.Popen(
            line, cwd=folder, env=os.environ | variables, stdout=file, stderr=file
        )
    _, status, used = os.wait4(process.pid, 0)
    process.returncode = status
    if status:
        sys.exit(f"{command} failed:\n{log.read_text()}")
    return used.ru_utime + used.ru_stime, used.ru_maxrss / 1000


def timed(job: Job, given: argparse.Namespace) -> Iterator[tuple[object, ...]]:
    """The job's lines of the table."""
    start, floor_start = (measure(one, given)[0] for one in job.less) if job.less else (0.0, 0.0)
    shutil.rmtree(given.work / "cache/plans", ignore_errors=True)
    if job.floor not in given.floors:
        given.floors[job.floor] = measure(job.floor, given)[0]
    least = given.floors[job.floor] - floor_start
    shutil.rmtree(given.work / "cache/plans", ignore_errors=True)
    for title in (job.title, "The same, repeated")[: 1 + job.is_repeated]:
        seconds, memory = measure(job.command, given)
        seconds -= start
        yield title, seconds, round(memory), job.floor_title, least, seconds / least


def main() -> None:
    """Print the table."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("rows", nargs="*", choices=JOBS, help="default: all")
    parser.add_argument("--clips", type=Path, required=True, help="a folder of many small MP4s")
    parser.add_argument("--films", type=Path, required=True, help="a folder of 320 x 180 MP4s")
    parser.add_argument("--source", type=Path, default=ROOT, help="another checkout to time")
    parser.add_argument("--work", type=Path, help="a folder that keeps the inputs for another call")
    given = parser.parse_args(namespace=argparse.Namespace(making=set(), floors={}))
    with tempfile.TemporaryDirectory() as place:
        given.work = given.work or Path(place)
        for name in ("clips", "films", "source", "work"):
            setattr(given, name, getattr(given, name).resolve())
        given.work.mkdir(exist_ok=True)
        table = []
        for name in given.rows or JOBS:
            for line in timed(JOBS[name], given):
                print(tabulate([line], tablefmt="plain", floatfmt=".1f"), file=sys.stderr)
                table.append(line)
    headers = ("Job", "Seconds", "MB", "Peer or floor", "Seconds", "Ratio")
    print(tabulate(table, headers, tablefmt="github", floatfmt=".1f"))


if __name__ == "__main__":
    main()
