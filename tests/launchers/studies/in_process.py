"""Running a study's real stages in the process of the test."""

from launchers import cli
from launchers.jobs import runner
from launchers.jobs.command import ConsoleCommand
from launchers.studies import local
from launchers.studies.attempt import MISTAKE, Ended, last_word
from pvvae.errors import ConfigError
from pvvae.study.outcomes import mark_complete
from stages import program


def run_in_this_process(monkeypatch):
    monkeypatch.setattr(local, "attempt", in_this_process)
    monkeypatch.setattr(runner, "ThreadPoolExecutor", AtOnce)


def in_this_process(task, asked, *, processes, environment):
    """Runs a task's real stage, without the seconds that a new process takes to start."""
    command = asked.command(task)
    if isinstance(command, ConsoleCommand):
        alone = ["--processes", "1"] if "prepare" in command.words else []
        assert cli.main([*command.words, *alone]) == 0
        mark_complete(task.folder)
    else:
        start, config = program.load(command.config, command.overrides)
        try:
            start(config)
        except ConfigError as error:
            log = asked.folder / f"{task.address}.log"
            log.write_text(f"pvvae: {error}\n")
            return Ended(task=task, seconds=1.0, status=MISTAKE, failed=last_word(log, MISTAKE))
    return Ended(task=task, seconds=1.0, status=0, failed="")


class AtOnce:
    """An executor without threads: stages install signal handlers, which needs the main one."""

    def __init__(self, workers):
        pass

    def __enter__(self):
        return self

    def __exit__(self, *error):
        return False

    def submit(self, function, *arguments, **options):
        future = runner.Future()
        future.set_result(function(*arguments, **options))
        return future
