"""The list of GPU checks: of the device, of training, and of inference."""

from typing import Any

from launchers.gpu_checks.declarations import GpuCheck, Words

# --- Shared commands and bounds

OURS = "ours"
BENCHED = "it ends; its figures are to be read"


def tests(*paths: str) -> Words:
    """The pytest command for files under ``tests/``, or for single tests as ``file::test``.

    pytest's timeout is off: the doctor sets the time limit, and a busy machine is not a failure.
    """
    named = (f"tests/{path}" for path in paths)
    return ("pytest", "-x", "--timeout", "0", "-m", "matrix or not matrix", *named)


def measured(*, name: str, module: str, **rest: Any) -> GpuCheck:
    """A check that the function ``name`` of a module carries out, at the sizes of its device."""
    programs = (("measure", name, module),)
    return GpuCheck(name=name, on_gpu=programs, on_cpu=programs, **rest)


XL: Words = ("bench", "latte", "--depth", "28", "--batch", "4", "--bf16")
XL += ("--warmup", "50", "--rounds", "100")
TINY_LATTE: Words = ("bench", "latte", "--depth", "2", "--width", "32", "--heads", "2")
TINY_LATTE += ("--size", "64", "--batch", "1", "--warmup", "0", "--rounds", "1", "--sampling", "1")
TINY_LATTE += ("--whole", "0", "--bf16")
TINY_METRICS: Words = ("bench", "metrics", "--clips", "2", "--clip", "17x32x32")
TINY_METRICS += ("--statistics", "32")
SPEEDS: Words = ("bench", "vae", "--models", "cnn", "vit", "wan2.2", "--bf16", "--train")
TINY_SPEEDS: Words = (
    "bench",
    "vae",
    "--models",
    "tiny/cnn",
    "tiny/vit",
    "--clip",
    "5x32x32",
)
TINY_SPEEDS += ("--batch", "1", "--warmup", "0", "--rounds", "1", "--bf16", "--train")


# --- Kernels, precision and speed

COMPUTING: tuple[GpuCheck, ...] = (
    measured(
        name="kernels",
        asks="every attention kernel gives torch's values and gradients, for all heads and masks",
        bound="error relative to the largest value: 2e-5 in fp32, 2e-2 in bf16",
        source="roundings; launchers/doctor/attention.py",
        module="kernels",
    ),
    measured(
        name="many_sequences",
        asks="attention over more than 65,535 sequences of a few tokens, as Latte's in time",
        bound="error relative to the largest value: 2e-5 in fp32, 2e-2 in bf16",
        source="CUDA's limit of a grid's y and z; roundings",
        module="kernels",
    ),
    measured(
        name="channels_last",
        asks="the convolutional backbone with channels last in memory, and in plain order",
        bound="on a GPU, as fast at least; error at most 4 times as large",
        source="ours: else arch/cnn.py should not ask for it; launchers/gpu_checks/comparing.py",
        module="kernels",
    ),
    measured(
        name="i3d",
        asks="I3D's logits in fp32 are those of double precision on the CPU",
        bound="1e-4 of the largest logit",
        source="ours: FVD is given to a thousandth",
        module="kernels",
    ),
    measured(
        name="precision",
        asks="losses in fp32 and bf16 are those of double precision on the CPU",
        bound="1e-4 in fp32, 3e-2 in bf16, relative",
        source="ours: 2**-24 and 2**-9 times the depth of the tiny networks",
        module="kernels",
    ),
    measured(
        name="matrix_product",
        asks="the ceiling that shares of FLOP/s are of: the fastest product or convolution",
        bound="a figure",
        source=OURS,
        module="kernels",
    ),
    measured(
        name="block_causal",
        asks="each kernel's time at the groups of 17 and 65 frames, block-causal and all seen",
        bound="a figure; `auto` takes the fastest",
        source=OURS,
        module="kernels",
    ),
    measured(
        name="packed",
        asks="clips of several sizes in one row, by kernel: as one by one, and faster than padded",
        bound="error at most 4 times that of one by one; no slower",
        source="ours: launchers/gpu_checks/comparing.py; packing is there to be faster",
        module="kernels",
    ),
    measured(
        name="compiled_kernels",
        asks="compiled Transformers are one graph with each kernel, and give the same numbers",
        bound="one graph; error at most 4 times that of the network as it is",
        source="ours: launchers/gpu_checks/comparing.py",
        module="kernels",
    ),
    measured(
        name="ranks",
        asks="no process is slower than the others at the same work",
        bound="twice the median",
        source="ours: less is noise of clocks and neighbours",
        module="ranks",
        gpus=2,
    ),
    measured(
        name="all_reduce",
        asks="how fast gradients are summed up over the processes of a node, by size",
        bound="a figure; what the fabric is sold for is its bound",
        source="2 (n - 1) / n of the bytes, as NCCL's tests count",
        module="all_reduce",
        gpus=2,
    ),
)


# --- Training

ENGINE = "pvvae/engine/test_engine.py"
AND = "with_accumulation_clipping_and_average"
COMPILE = "pvvae/engine/test_segments.py::"
COMPILE += "test_compiled_segments_train_as_plain_ones_under_the_same_names"
TRAINING: tuple[GpuCheck, ...] = (
    GpuCheck(
        name="zero_stages",
        asks="ZeRO 0 to 3 give the same losses",
        on_gpu=(tests("stages/test_processes.py"),),
        on_cpu=(tests(f"{ENGINE}::test_training_equals_plain_pytorch_{AND}"),),
        gpus=2,
    ),
    measured(
        name="paper_steps",
        asks="steps of cnn, vit and Latte-XL/1: batch, time, share of a matrix product, memory",
        bound="memory within 10% of `pvvae plan`",
        source=OURS,
        module="training",
    ),
    GpuCheck(
        name="fused_adamw",
        asks="torch's fused AdamW gives the steps of plain PyTorch under each ZeRO stage",
        on_gpu=(tests("pvvae/engine/test_engine.py"),),
        wants="a GPU, whose kernel is another than a CPU's",
    ),
    measured(
        name="muon",
        asks="Muon's iteration in bf16, and its step under each ZeRO stage on all GPUs of the node",
        bound="within 10% of double precision, or 20% at a low rank; no singular value above 1.3",
        source="ours: launchers/gpu_checks/muon.py",
        module="muon",
    ),
    GpuCheck(
        name="fused_resume",
        asks="a checkpoint of the optimizer goes on, with its step counter",
        on_gpu=(tests("stages/test_resume.py"),),
        on_cpu=(tests(f"{ENGINE}::test_a_saved_engine_goes_on_as_if_it_had_not_stopped"),),
    ),
    GpuCheck(
        name="resume_equal",
        asks="a run cut in two writes the lines of one that was not",
        source="equal to the last bit",
        on_gpu=(tests("stages/test_cuts.py"),),
        on_cpu=(tests("stages/test_resume.py::test_the_averages_of_lecam_go_on_where_they_were"),),
        gpus=2,
    ),
    GpuCheck(
        name="planned_memory",
        asks="peak memory of steps with everything recomputed, against `pvvae plan`",
        bound="within 10% of the plan",
        source=OURS,
        on_gpu=(("measure", "planned_memory", "training"),),
        wants="a GPU, whose allocator counts its peak",
    ),
    measured(
        name="masks_drop",
        asks="steps with a mask for each clip (`objective.drop: sample`) and `engine.overlap`",
        bound="finite losses; on a GPU, memory within 10% of `pvvae plan`",
        source="ours: launchers/gpu_checks/training.py",
        module="training",
    ),
    measured(
        name="background_checkpoints",
        asks="how long a step waits for a checkpoint, which is written in the background",
        bound="half of the time until it is on disk",
        source="ours: copies in memory are faster than files",
        module="training",
    ),
    GpuCheck(
        name="slurm_gpus",
        asks="processes of a node from SLURM_GPUS_ON_NODE: the logic alone, without Slurm",
        bound="one process for each GPU",
        source="launchers/job.py",
        on_cpu=(tests("launchers/slurm/test_batches.py::test_a_node_has_a_process_for_each_gpu"),),
        wants="a Slurm with GPUs: sbatch launchers/slurm.sbatch, and look at .slurm/hosts",
    ),
    GpuCheck(
        name="recomputing",
        asks="recomputed segments give the losses of kept ones",
        on_gpu=(tests("pvvae/engine/test_segments_activation_checkpointing.py"),),
        on_cpu=(tests("pvvae/engine/test_segments_activation_checkpointing.py"),),
    ),
    GpuCheck(
        name="compile",
        asks="compiled segments give the losses of plain ones",
        on_gpu=(tests("pvvae/engine/test_segments.py"),),
        on_cpu=(tests(f"{COMPILE}[2-none-aot_eager]", f"{COMPILE}[3-all-aot_eager]"),),
    ),
    measured(
        name="offload",
        asks="steps with the optimizer in the CPU's memory",
        bound="finite losses; on a GPU, memory within 10% of `pvvae plan`",
        source="ours: launchers/gpu_checks/training.py",
        module="training",
    ),
    GpuCheck(
        name="teams",
        asks="processes that share each clip give the losses of one",
        on_gpu=(tests("stages/test_sequence_parallel.py"),),
        on_cpu=((*tests("pvvae/engine/test_sequence_parallel.py"), "-k", "2of2"),),
        gpus=4,
    ),
    GpuCheck(
        name="loop",
        asks="what the loop adds to bare steps",
        bound=BENCHED,
        source=OURS,
        on_gpu=(("bench", "loop"),),
        on_cpu=(("bench", "loop", "--blocks", "2"),),
        gpus=2,
    ),
    measured(
        name="copied_ahead",
        asks="how long a step waits for its clips, which are copied while the one before computes",
        bound="on a GPU, half of the copy's time; bytes arrive as they were",
        source="ours: launchers/gpu_checks/training.py",
        module="training",
    ),
    GpuCheck(
        name="wan_finetune",
        asks="Wan's VAE trains predictively from its checkpoint",
        on_cpu=(tests("stages/test_wan.py::test_it_starts_as_the_checkpoint_and_its_losses_fall"),),
        wants="the published checkpoint: configs/finetune/wan2.2/predictive.yaml, steps=20",
    ),
)


# --- Sampling, export, pipelines and metrics

GENERATE = "stages/test_generate.py"
USING: tuple[GpuCheck, ...] = (
    measured(
        name="wan_pipeline",
        asks="frames of diffusers' WanPipeline with our VAE inside, in bf16",
        bound="error at most 4 times that of a decoder called by hand on the CPU",
        source="ours: launchers/gpu_checks/comparing.py",
        module="inference",
    ),
    GpuCheck(
        name="sampling_graph",
        asks="Latte-XL/1 as a CUDA graph: the same velocities, and how much faster",
        bound="1e-3 relative, in fp32",
        source="ours: fused kernels add in another order",
        on_gpu=(("measure", "sampling_graph", "inference"),),
        wants="a GPU: on a CPU there are no graphs",
    ),
    measured(
        name="large_clips",
        asks="chunks, tiles and an exported program of the paper's cnn, on a clip of 33x512x512",
        bound="a stream within a level of 255, a program within 1e-5",
        source="roundings; what tiles cost is a figure",
        module="inference",
    ),
    measured(
        name="onnx",
        asks="encoders and decoders exported to ONNX, run by onnxruntime on this device",
        bound="1e-4 relative, in fp32",
        source="tests/pvvae/autoencoder/export",
        module="inference",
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
        on_gpu=(
            tests("stages/test_generate.py"),
            ("measure", "hidden_decoding", "inference"),
        ),
        on_cpu=(
            tests(
                f"{GENERATE}::test_a_video_can_be_longer_and_larger_than_those_that_were_learned"
            ),
            ("measure", "hidden_decoding", "inference"),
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
        on_gpu=(tests("launchers/jobs/test_runner.py"),),
        on_cpu=(tests("launchers/jobs/test_runner.py"),),
        gpus=2,
    ),
    GpuCheck(
        name="long_prediction",
        asks="whether prediction lowers gFVD where there are steps for it",
        bound="a figure with its interval",
        source="section 4",
        wants="days: pvvae study tests/configs/studies/tiny/pans.yaml with 50,000 steps",
    ),
    GpuCheck(
        name="when_prediction",
        asks="which difference makes prediction help",
        bound="a figure with its interval",
        source="Figure 5b, Table 4",
        wants="85 minutes of two cores: pvvae study tests/configs/studies/tiny/when.yaml",
    ),
)
