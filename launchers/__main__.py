"""``python -m launchers`` is ``pvvae``, where the console command is not installed."""

import gc
import sys

from pvvae.packages import pin
from pvvae.utf8 import restart_in_utf8

if __name__ == "__main__":
    restart_in_utf8()
    pin()
    # Importing torch leaves a million objects that never die, and every full collection walks them.
    gc.set_threshold(10_000, 10, 100)

    from launchers.cli import main
    from pvvae.run.processes import follow_lifeline

    follow_lifeline()  # end with the process that started this command, such as a study
    sys.exit(main())
