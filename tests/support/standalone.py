"""Running standalone exports in a Python that has only the packages which they list."""

import os
import subprocess
import sys
from importlib.metadata import distribution
from pathlib import Path

import torch
from packaging.requirements import Requirement

PROGRAM = """
import importlib.util, pathlib, pickle, re, shutil, sys
import torch
from diffusers import AutoModel, DiffusionPipeline

class Pipeline(DiffusionPipeline):
    def __init__(self, vae):
        self.register_modules(vae=vae)

assert not any(map(importlib.util.find_spec, ("pvvae", "deepspeed", "av", "transformers")))
torch.set_num_threads(1)
torch.set_grad_enabled(False)
outputs = []
for folder in sys.argv[1:]:
    readme = pathlib.Path(folder, "README.md").read_text()
    exec(re.search(r"(?s)```python(.*?)```", readme)[1].replace("THIS_FOLDER", folder))
    vae.save_pretrained(copy := f"copy{len(outputs)}")
    vae = AutoModel.from_pretrained(copy, trust_remote_code=True)
    shutil.rmtree(copy)
    Pipeline(pickle.loads(pickle.dumps(vae))).save_pretrained(copy)
    assert Pipeline.from_pretrained(copy, vae=vae).vae is vae
    del sys.modules["modeling_pvvae"]  # as in a new process
    half = Pipeline.from_pretrained(copy, trust_remote_code=True, torch_dtype=torch.bfloat16)
    assert half.vae.dtype == torch.bfloat16
    vae = Pipeline.from_pretrained(copy, trust_remote_code=True).vae
    vae.enable_tiling()
    outputs.append(vae(torch.load("x.pt")).sample)
torch.save(outputs, "outputs.pt")
"""


def outputs_without_pvvae(folders, x, home):
    """Each export's reconstruction of ``x``, after its README has run and a pipeline saved it."""
    folders = [Path(folder).absolute() for folder in folders]
    (site := home / "site").mkdir()
    names = [name for one in folders for name in (one / "requirements.txt").read_text().split()]
    for name in names:
        installed = distribution(Requirement(name).name)
        for top in {file.parts[0] for file in installed.files} - {"..", *os.listdir(site)}:
            (site / top).symlink_to(installed.locate_file(top))
        needed = map(Requirement, installed.requires or ())
        names += {one.name for one in needed if not one.marker or one.marker.evaluate()} - {*names}
    (home / "arch.py").write_text("raise SystemExit('the export imported a module of its user')")
    torch.save(x, home / "x.pt")
    environment = {"PYTHONPATH": str(site), "HOME": str(home), "HF_HUB_OFFLINE": "1"}
    subprocess.run(
        [sys.executable, "-S", "-c", PROGRAM, *folders], cwd=home, env=environment, check=True
    )
    return torch.load(home / "outputs.pt")
