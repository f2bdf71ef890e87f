"""The commands that a pipeline suggests at its end, for using its folder as a model."""

import shlex
from pathlib import Path

from launchers.machines.job_graph import Graph


def model_commands(graph: Graph) -> list[str]:
    """The commands that work with the runs directly inside the graph's folder."""
    folder = graph.folder
    outputs = [job.interface.output for job in graph.jobs if Path(job.name).parent == folder]
    name = f"./{folder}" if str(folder).startswith("-") else str(folder)
    commands = []
    if outputs.count("denoiser") == 1:
        commands += [["sample", "--run", name], ["export", name, f"{name}/generator"]]
    if (outputs.count("decoder") or outputs.count("video_vae")) == 1:
        commands.append(["reconstruct", "IN.mp4", "OUT.mp4", "--run", name])
    return [shlex.join(["pvvae", *words]) for words in commands]
