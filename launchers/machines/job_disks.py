"""What a folder's file system allows: free space, the user's quota, and locks."""

import getpass
import re
import shutil
import tempfile
from contextlib import suppress
from pathlib import Path

from launchers.doctor.machine.file_system import locks
from launchers.slurm_client import told
from pvvae.errors import ConfigError


def room_in(folder: Path) -> int | None:
    """Bytes that the user may still write; None if the file system does not say."""
    usage = shutil.disk_usage(folder)
    limits = [usage.free] if usage.total else []
    if shutil.which("lfs"):  # Lustre's free space ignores quotas
        with suppress(ConfigError, KeyError):
            said = told(["lfs", "quota", "-q", "-u", getpass.getuser(), str(folder)])
            if found := re.search(r"\s(\d+)\*?\s+(\d+)\s+(\d+)\s", said):
                used, soft, hard = map(int, found.groups())  # KiB; 0 is no limit
                limits += [max((hard or soft) - used, 0) * 1024] if hard or soft else []
    return min(limits, default=None)


def has_locks(folder: Path) -> bool:
    """Whether the folder's file system supports locks. True if that cannot be tested."""
    with suppress(OSError), tempfile.TemporaryDirectory(prefix=".", dir=folder) as probe:
        return not any(one.found.startswith("no file locks") for one in locks(Path(probe)))
    return True
