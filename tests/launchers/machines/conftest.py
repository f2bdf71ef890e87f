from tests.launchers.machines.fake_slurm import fake  # noqa: F401
