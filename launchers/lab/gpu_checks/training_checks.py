"""Checks of training on a GPU."""

from launchers.lab.gpu_checks.check_commands import BENCHED, EQUAL, OURS, TESTED, tests
from launchers.lab.gpu_checks.gpu_check import GpuCheck

ENGINE = "pvvae/engine/test_engine.py"
AND = "with_accumulation_clipping_and_average"
CHECKPOINTS = "pvvae/run/test_checkpoints.py"
COMPILE = "pvvae/engine/test_compile.py::"
COMPILE += "test_compiled_segments_train_as_plain_ones_under_the_same_names"
TRAINING: tuple[GpuCheck, ...] = (
    GpuCheck(
        name="zero_stages",
        asks="ZeRO 0 to 3 give the same losses",
        bound=EQUAL,
        source=TESTED,
        on_gpu=(tests("stages/test_processes.py"),),
        on_cpu=(tests(f"{ENGINE}::test_training_equals_plain_pytorch_{AND}"),),
        gpus=2,
    ),
    GpuCheck(
        name="paper_steps",
        asks="steps of cnn, vit and Latte-XL/1: batch, time, share of a matrix product, memory",
        bound="memory within 10% of `pvvae plan`",
        source=OURS,
        on_gpu=(("measure", "paper_steps", "paper_steps"),),
        on_cpu=(("measure", "paper_steps", "paper_steps"),),
    ),
    GpuCheck(
        name="fused_adamw",
        asks="torch's fused AdamW gives the steps of plain PyTorch under each ZeRO stage",
        bound=EQUAL,
        source=TESTED,
        on_gpu=(tests("pvvae/engine/test_engine.py"),),
        wants="a GPU, whose kernel is another than a CPU's",
    ),
    GpuCheck(
        name="fused_resume",
        asks="a checkpoint of the optimizer goes on, with its step counter",
        bound=EQUAL,
        source=TESTED,
        on_gpu=(tests("stages/test_resume.py"),),
        on_cpu=(tests(f"{ENGINE}::test_a_saved_engine_goes_on_as_if_it_had_not_stopped"),),
    ),
    GpuCheck(
        name="resume_equal",
        asks="a run cut in two writes the lines of one that was not",
        bound=EQUAL,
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
        on_gpu=(("measure", "planned_memory", "paper_steps"),),
        wants="a GPU, whose allocator counts its peak",
    ),
    GpuCheck(
        name="masks_drop",
        asks="steps with a mask for each clip (`objective.drop: sample`) and `engine.overlap`",
        bound="finite losses; on a GPU, memory within 10% of `pvvae plan`",
        source="ours: launchers/lab/gpu_checks/paper_steps.py",
        on_gpu=(("measure", "masks_drop", "option_steps"),),
        on_cpu=(("measure", "masks_drop", "option_steps"),),
    ),
    GpuCheck(
        name="background_checkpoints",
        asks="how long a step waits for a checkpoint, which is written in the background",
        bound="half of the time until it is on disk",
        source="ours: copies in memory are faster than files",
        on_gpu=(("measure", "background_checkpoints", "checkpoint_pause"),),
        on_cpu=(("measure", "background_checkpoints", "checkpoint_pause"),),
    ),
    GpuCheck(
        name="slurm_gpus",
        asks="processes of a node from SLURM_GPUS_ON_NODE: the logic alone, without Slurm",
        bound="one process for each GPU",
        source="launchers/job.py",
        on_cpu=(tests("launchers/machines/test_slurm.py::test_a_node_has_a_process_for_each_gpu"),),
        wants="a Slurm with GPUs: sbatch launchers/slurm.sbatch, and look at .slurm/hosts",
    ),
    GpuCheck(
        name="recomputing",
        asks="recomputed segments give the losses of kept ones",
        bound=EQUAL,
        source=TESTED,
        on_gpu=(tests("pvvae/engine/test_activation_checkpointing.py"),),
        on_cpu=(tests("pvvae/engine/test_activation_checkpointing.py"),),
    ),
    GpuCheck(
        name="compile",
        asks="compiled segments give the losses of plain ones",
        bound=EQUAL,
        source=TESTED,
        on_gpu=(tests("pvvae/engine/test_compile.py"),),
        on_cpu=(tests(f"{COMPILE}[2-none-aot_eager]", f"{COMPILE}[3-all-aot_eager]"),),
    ),
    GpuCheck(
        name="offload",
        asks="steps with the optimizer in the CPU's memory",
        bound="finite losses; on a GPU, memory within 10% of `pvvae plan`",
        source="ours: launchers/lab/gpu_checks/paper_steps.py",
        on_gpu=(("measure", "offload", "option_steps"),),
        on_cpu=(("measure", "offload", "option_steps"),),
    ),
    GpuCheck(
        name="teams",
        asks="processes that share each clip give the losses of one",
        bound=EQUAL,
        source=TESTED,
        on_gpu=(tests("stages/test_teams.py"),),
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
    GpuCheck(
        name="copied_ahead",
        asks="how long a step waits for its clips, which are copied while the one before computes",
        bound="on a GPU, half of the copy's time; bytes arrive as they were",
        source="ours: launchers/lab/gpu_checks/copied_ahead.py",
        on_gpu=(("measure", "copied_ahead", "copied_ahead"),),
        on_cpu=(("measure", "copied_ahead", "copied_ahead"),),
    ),
    GpuCheck(
        name="wan_finetune",
        asks="Wan's VAE trains predictively from its checkpoint",
        bound=EQUAL,
        source=TESTED,
        on_cpu=(tests("stages/test_wan.py::test_it_starts_as_the_checkpoint_and_its_losses_fall"),),
        wants="the published checkpoint: configs/finetune/wan2.2/predictive.yaml, steps=20",
    ),
)
