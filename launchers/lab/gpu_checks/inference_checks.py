"""Checks of sampling, export, pipelines and metrics."""

from launchers.lab.gpu_checks.check_commands import (
    BENCHED,
    EQUAL,
    OURS,
    SPEEDS,
    TESTED,
    TINY_LATTE,
    TINY_METRICS,
    TINY_SPEEDS,
    XL,
    tests,
)
from launchers.lab.gpu_checks.gpu_check import GpuCheck

GENERATE = "stages/test_generate.py"
USING: tuple[GpuCheck, ...] = (
    GpuCheck(
        name="wan_pipeline",
        asks="frames of diffusers' WanPipeline with our VAE inside, in bf16",
        bound="error at most 4 times that of a decoder called by hand on the CPU",
        source="ours: launchers/lab/gpu_checks/rounding.py",
        on_gpu=(("measure", "wan_pipeline", "wan_pipeline"),),
        on_cpu=(("measure", "wan_pipeline", "wan_pipeline"),),
    ),
    GpuCheck(
        name="sampling_graph",
        asks="Latte-XL/1 as a CUDA graph: the same velocities, and how much faster",
        bound="1e-3 relative, in fp32",
        source="ours: fused kernels add in another order",
        on_gpu=(("measure", "sampling_graph", "sampling_graph"),),
        wants="a GPU: on a CPU there are no graphs",
    ),
    GpuCheck(
        name="large_clips",
        asks="chunks, tiles and an exported program of the paper's cnn, on a clip of 33x512x512",
        bound="a stream within a level of 255, a program within 1e-5",
        source="roundings; what tiles cost is a figure",
        on_gpu=(("measure", "large_clips", "large_clips"),),
        on_cpu=(("measure", "large_clips", "large_clips"),),
    ),
    GpuCheck(
        name="onnx",
        asks="encoders and decoders exported to ONNX, run by onnxruntime on this device",
        bound="1e-4 relative, in fp32",
        source="tests/pvvae/autoencoder/export",
        on_gpu=(("measure", "onnx", "onnx_graphs"),),
        on_cpu=(("measure", "onnx", "onnx_graphs"),),
    ),
    GpuCheck(
        name="peers_of_authors",
        asks="WF-VAE, IV-VAE and SSVAE from their authors' code",
        bound="317M, 242M and 315M parameters",
        source="Table 1",
        wants="the authors' code and weights: configs/peers/wf-vae.yaml names them",
    ),
    GpuCheck(
        name="table_speeds",
        asks="speed and memory beside IMem 7.97 and TMem 33.34 GiB of Tables 1 and 2",
        bound=BENCHED,
        source=OURS,
        on_gpu=(SPEEDS,),
        on_cpu=(TINY_SPEEDS,),
    ),
    GpuCheck(
        name="latte_xl",
        asks="Latte-XL/1 on 17x256x256: at least 45% of the matrix product's rate",
        bound=BENCHED,
        source=OURS,
        on_gpu=(XL,),
        on_cpu=(TINY_LATTE,),
    ),
    GpuCheck(
        name="generate",
        asks="samples are made, and how much of decoding is hidden behind denoising",
        bound=EQUAL,
        source=TESTED,
        on_gpu=(
            tests("stages/test_generate.py"),
            ("measure", "hidden_decoding", "hidden_decoding"),
        ),
        on_cpu=(
            tests(
                f"{GENERATE}::test_a_video_can_be_longer_and_larger_than_those_that_were_learned"
            ),
            ("measure", "hidden_decoding", "hidden_decoding"),
        ),
    ),
    GpuCheck(
        name="metrics_cost",
        asks="what it costs that I3D sees one clip at a time",
        bound=BENCHED,
        source=OURS,
        on_gpu=(("bench", "metrics"),),
        on_cpu=(TINY_METRICS,),
    ),
    GpuCheck(
        name="study_devices",
        asks="runs of a study are each given a GPU of their own: the logic alone, nothing computes",
        bound=EQUAL,
        source=TESTED,
        on_gpu=(tests("launchers/machines/test_job_runner.py"),),
        on_cpu=(tests("launchers/machines/test_job_runner.py"),),
        gpus=2,
    ),
    GpuCheck(
        name="long_prediction",
        asks="whether prediction lowers gFVD where there are steps for it",
        bound="a figure with its interval",
        source="section 4",
        wants="days, not minutes: pvvae study configs/studies/tiny/pans.yaml with 50,000 steps",
    ),
    GpuCheck(
        name="when_prediction",
        asks="which difference makes prediction help",
        bound="a figure with its interval",
        source="Figure 5b, Table 4",
        wants="85 minutes of two cores: pvvae study configs/studies/tiny/when.yaml",
    ),
)
