"""Imports what the commands do, so that Python keeps it compiled; for tools/setup.sh."""

import importlib
import os
import pkgutil
import sys

import arch
import launchers
import pvvae
import stages
from arch.interop.packages import import_torchvision

OTHERS = (
    "lpips",
    "polars",
    "pytest",
    "skimage.metrics",
    "torchmetrics.functional.image",
    "wandb",
    "onnxscript",
    "diffusers.pipelines.wan.pipeline_wan",
    "diffusers.pipelines.wan.pipeline_wan_video2video",
)
"""What others wrote and our modules or tests import only when it is needed."""

import_torchvision()
child = os.fork()  # compiling is all that takes time, and two processes have two cores
if child:
    importlib.import_module("deepspeed.launcher.runner")
    importlib.import_module("deepspeed.launcher.launch")
    for package in (arch, pvvae, stages, launchers):
        for module in pkgutil.walk_packages(package.__path__, package.__name__ + "."):
            if not module.name.endswith("__main__"):
                importlib.import_module(module.name)
    sys.exit(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
for name in OTHERS:
    importlib.import_module(name)
