"""Teacher and student on the held-out clips of a finished distillation, for the report."""

import time
from collections import defaultdict
from pathlib import Path
from statistics import fmean, median

import torch
from torch import Tensor

from arch.interface import Backbone
from pvvae import distributed
from pvvae.data.video.pixels import in_8_bits, to_pixels, to_uint8
from pvvae.files import write_array, write_json
from pvvae.metrics.per_frame import to_unit
from pvvae.metrics.pixel_errors import clip_psnrs
from pvvae.model import head_of
from pvvae.pretrained.runs import checkpoint_of, load_vae
from pvvae.vae import TEACHER_COMPARISON
from pvvae.vae.config import VAETrainingConfig
from pvvae.vae.objective import Objective, ObjectiveConfig
from pvvae.vae.teacher import load_teacher
from pvvae.vae.validation import SHOWN


@torch.no_grad()
def compare_with_teacher(config: VAETrainingConfig) -> None:
    """Score and time both decoders on the teacher's latents, in fp32 and on one process."""
    run, device = Path(config.run), distributed.device()
    clips, division = config.held_out.open(config, config.data)
    if config.teacher is None or clips is None:
        return
    side = set(division.sides[-1] if division else clips.samples)
    numbers = [number for number, sample in enumerate(clips.samples) if sample in side]
    teacher, student = load_teacher(config.teacher).to(device), load_vae(run).backbone.to(device)
    losses = ObjectiveConfig(lpips_net=config.objective.lpips_net, gan_weighting="fixed")
    objective = Objective(losses, head=head_of(student), device=device)
    rows: dict[str, list[tuple[float, float, float]]] = defaultdict(list)
    for index, clip in enumerate(map(clips.__getitem__, numbers)):
        x = to_pixels(clip.frames).to(device)
        z = teacher.encode(x).mean
        for name, network in (("teacher", teacher), ("student", student)):
            if index == 0:
                network.decode(z)  # kernels are chosen in the first call
            recon, seconds = _decoded(network, z)
            psnr = float(clip_psnrs(to_unit(recon), to_unit(x), frames=config.psnr_frames))
            rows[name].append((psnr, float(objective.pixel_losses(recon, x)["lpips"]), seconds))
            if index < SHOWN:
                write_array(run / "clips" / f"{index:06d}_{name}.npy", to_uint8(recon)[0])
    decoders = {
        name: {
            "psnr": fmean(row[0] for row in found),
            "lpips": fmean(row[1] for row in found),
            "seconds": median(row[2] for row in found),
        }
        for name, found in rows.items()
    }
    facts = {"step": checkpoint_of(run).step, "clips": len(numbers), "device": device.type}
    write_json(run / TEACHER_COMPARISON, {**facts, "lpips_net": losses.lpips_net, **decoders})


def _decoded(network: Backbone, z: Tensor) -> tuple[Tensor, float]:
    def now() -> float:
        if z.is_cuda:
            torch.cuda.synchronize()
        return time.perf_counter()

    began = now()
    recon = network.decode(z)
    seconds = now() - began
    return in_8_bits(recon), seconds
