"""The model card of a shared generator."""

import json
from pathlib import Path

from pvvae import config as codec
from pvvae.denoiser.generator import Generator
from pvvae.pretrained.vae_folder import AutoencoderConfig
from pvvae.report.model_card import typed_commands

SHOWN = 20
"""Classes that the card lists; ours."""
WARP = "a warp along classical optical flow, which follows a moving camera without training"
GENERATOR_CARD = """\
---
library_name: pvvae
tags: [video, video-generation, diffusion, pv-vae]
---

# {title}

A latent diffusion model for video, with its VAE. Made with PV-VAE, the training system for "Video
Generation with Predictive Latents".

## Use

```python
from pvvae.diffusers import PVPipeline

pipeline = PVPipeline.from_pretrained("{repo}")
frames = pipeline({argument}).frames[0]  # (T, H, W, 3) in [0, 1]
```

```sh
pvvae sample --run hub:{repo}{option}
```

| | |
|---|---|
{facts}
"""


def generator_card(
    generator: Generator, vae: AutoencoderConfig, *, repo: str, step: int | None
) -> str:
    """The card's Markdown; ``step`` is that of the checkpoint, if the generator is a run."""
    only_continues = generator.facts.history == 1
    argument, option = ('first="in.mp4"', " --first in.mp4") if only_continues else ("seed=0", "")
    if generator.facts.text is not None:
        argument, option = f'prompt="TEXT", {argument}', f" --prompt TEXT{option}"
    text = GENERATOR_CARD.format(
        title=repo.partition("/")[2],
        repo=repo,
        argument=argument,
        option=option,
        facts="\n".join(
            f"| {name} | {value} |" for name, value in _generator_facts(generator, vae).items()
        ),
    )
    if classes := generator.classes:
        listed = json.dumps(classes[:SHOWN], ensure_ascii=False, indent=1)
        more = f"\n`denoiser/config.json` lists all {len(classes)}.\n" * (len(classes) > SHOWN)
        text += f"\n## Classes\n\n```json\n{listed}\n```\n{more}"
    if step is not None:
        commands = "\n".join(typed_commands(Path(generator.name)))
        text += f"\n## Training\n\nThe weights are of step {step:,}.\n\n```sh\n{commands}\n```\n"
    return text


def _generator_facts(generator: Generator, vae: AutoencoderConfig) -> dict[str, str]:
    facts, sampler = generator.facts, generator.sampler
    channels, groups, rows, columns = facts.shape
    frames, space = 1 + (groups - 1) * vae.scale_factor_temporal, vae.scale_factor_spatial
    shift = f", time shift {sampler.time_shift}" if sampler.time_shift else ""
    method = sampler.solver.name
    if sampler.solver.plugin:
        method += f" (with the plugin `{Path(sampler.solver.plugin).name}`; otherwise euler)"
    return {
        "Training clips": f"{frames} frames of {columns * space} x {rows * space} pixels",
        "Frames a second": f"{facts.playback_fps:g}" if facts.playback_fps else "not recorded",
        "Networks": f"`{facts.denoiser.name}` on {channels} channels of `{vae.backbone.name}`",
        **({"Built-in motion": WARP} if codec.encode(facts.denoiser).get("warp") else {}),
        **({"Text encoder": f"`{Path(facts.text.model).name}`"} if facts.text else {}),
        "Continues videos and images": "yes" if facts.history else "no",
        "Sampler": f"{sampler.steps} {method} steps, guidance {sampler.guidance:g}{shift}",
    }
