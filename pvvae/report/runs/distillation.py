"""The report's section on distillation: teacher and student side by side."""

from collections.abc import Sequence
from pathlib import Path

import numpy as np
from jinja2 import Template

from pvvae.config.reading import read_object
from pvvae.report.runs import film
from pvvae.report.runs.player import Screen, player
from pvvae.report.runs.run_records import RunGroup
from pvvae.vae import TEACHER_COMPARISON

SHOWN = 2
DECODERS = ("teacher", "student")
CARD = """<div data-run="{{ group }}"><h3>{{ run }} <small>step {{ found.step }},
{{ found.clips }} clips, fp32 on {{ found.device }}</small></h3>
<div class="scroll"><table><thead><tr><th>Decoder</th><th>PSNR (dB)</th>
<th>LPIPS ({{ found.lpips_net }})</th><th>ms a clip</th><th>Speed</th></tr></thead><tbody>
{% for name in decoders %}{% set row = found[name] %}<tr><th>{{ name }}</th>
<td>{{ "%.2f" % row.psnr }}</td><td>{{ "%.3f" % row.lpips }}</td>
<td>{{ "%.1f" % (1000 * row.seconds) }}</td>
<td>{{ "%.1f" % (found.teacher.seconds / row.seconds) }}&times;</td></tr>{% endfor %}
</tbody></table></div>
{% for clips in players if clips %}<figure class="card wide">{{ clips | safe }}
<figcaption>Clip {{ loop.index }}</figcaption></figure>{% endfor %}</div>"""


def teacher_and_student(groups: Sequence[RunGroup]) -> str:
    """A table and clips for each finished distillation; empty if there is none."""
    runs = [(group.name, record.folder) for group in groups for record in group.records]
    return "".join(
        Template(CARD, autoescape=True).render(
            group=group,
            run=run.name,
            found=read_object(run / TEACHER_COMPARISON),
            decoders=DECODERS,
            players=[_player(f"t{number}-{i}", run, i, group=group) for i in range(SHOWN)],
        )
        for number, (group, run) in enumerate(runs)
        if (run / TEACHER_COMPARISON).is_file()
    )


def _player(key: str, run: Path, index: int, *, group: str) -> str:
    files = [run / "clips" / f"{index:06d}_{kind}.npy" for kind in ("original", *DECODERS)]
    if not all(file.is_file() for file in files):
        return ""
    truth, *clips = (np.load(file) for file in files)
    screens = [
        Screen(
            head=f"{name} <small>{film.psnr_caption(clip, truth)}</small>",
            words=f"Clip {index + 1}, decoded by the {name}",
            clip=clip,
            group=group,
        )
        for name, clip in zip(DECODERS, clips, strict=True)
    ]
    original = Screen(head="input", words=f"Clip {index + 1}", clip=truth)
    return player(key, original, screens, observed=None, stills=())
