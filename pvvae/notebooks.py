"""Training from a notebook, also with networks and losses that its cells define.

A run must open without the notebook, so the definitions that it needs become a plugin file.
"""

import ast
import copy
import inspect
import linecache
import os
import signal
import subprocess
import symtable
import sys
from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from pathlib import Path
from types import CodeType, ModuleType
from typing import Any, cast

from arch import plugins, registry
from pvvae import config as codec
from pvvae.config.overrides import write_override
from pvvae.config.sources import find_config
from pvvae.errors import ConfigError
from pvvae.files import write_text
from pvvae.launch import python_module
from pvvae.run.folder import is_begun, read_config
from pvvae.run.inputs import in_words
from pvvae.run.outdated import blocking
from pvvae.run.processes import hold_lifeline
from pvvae.run.replaced import set_aside

# --- Training

CELLS = ".cells"
"""Beside a run: the folder with the plugin that was made of a notebook's cells."""
ERROR = "pvvae: "


def train(
    config: str | Path,
    *overrides: str,
    processes: int | None = None,
    rerun: bool = False,
    **keys: Any,
) -> Path:
    """Run ``pvvae train`` in a new process, show its output, and return the run's folder.

    The networks and losses that the config names may be defined in a cell or an imported module.
    The same call continues a run that was interrupted, and returns a finished one at once.

    Args:
        config: a stage's YAML file.
        overrides: ``key.path=value``, as on the command line.
        processes: as ``--processes``.
        rerun: move an existing run to ``.replaced`` beside it, and train from the start.
        keys: values of top-level keys, such as ``run="runs/a"`` or ``backbone=MyConfig(...)``.

    Raises:
        ConfigError: for a mistake in the config, or if the run was made with other code.
        RuntimeError: if training fails in another way; its output has the traceback.
    """
    path = find_config(str(config))
    sets = codec.read_overrides(overrides)
    sets |= {
        key: str(one) if isinstance(one, Path) else codec.encode(one) for key, one in keys.items()
    }
    plain = codec.apply_values(codec.read_yaml(path), sets)
    if not isinstance(plain.get("run"), str):
        raise ConfigError(f"{config}: names no folder for the run; add run=FOLDER")
    run = Path(plain["run"])
    if own := _plugins_for(plain, run):
        sets["plugins"] = list(dict.fromkeys([*(plain["plugins"] or ()), *own]))
    if is_begun(run):
        if rerun:
            print(f"{run}: the earlier run is now in {set_aside(run)}")
        else:
            _refuse_edits(run, sets.get("plugins", plain["plugins"]))
    words = [write_override(key, value) for key, value in sets.items()]
    words += [] if processes is None else ["--processes", str(processes)]
    _run_showing([*python_module("launchers"), "train", str(path), *words], run=run)
    return run


def _refuse_edits(run: Path, names: Sequence[str]) -> None:
    """The command would keep the run's own code, and so return a result of before the edit."""
    found = blocking(run, read_config(run) | {"plugins": list(names)}, done=False)
    if edits := [one for one in found if one.input.holds == "code"]:
        raise ConfigError(
            f"{run}: since it began, {in_words(edits)}; pass another run=..., or rerun=True to "
            "replace it"
        )


def _run_showing(command: Sequence[str], *, run: Path) -> None:
    """Run a command with its output in the cell. An interrupt asks it to save and stop."""
    search = os.pathsep.join(os.path.abspath(one) for one in sys.path)  # a cell may have added some
    last = ""
    with (
        hold_lifeline() as lifeline,
        subprocess.Popen(
            command,
            env=os.environ | lifeline | {"PYTHONPATH": search},
            stdin=subprocess.DEVNULL,
            stdout=subprocess.PIPE,
            stderr=subprocess.STDOUT,
            text=True,
            errors="replace",
            start_new_session=True,  # or an interrupt would reach it twice, which ends it at once
        ) as process,
    ):
        assert process.stdout is not None
        try:
            for line in process.stdout:
                print(line, end="", flush=True)
                last = line if line.startswith(ERROR) else last
        except KeyboardInterrupt:
            process.send_signal(signal.SIGINT)
            print(process.stdout.read(), end="")
            raise
    if process.returncode == 2 and last:
        raise ConfigError(last.removeprefix(ERROR).strip())
    if process.returncode:
        raise RuntimeError(f"{run}: ended with status {process.returncode}; see its output above")


def _texts(value: Any) -> Iterator[str]:
    if isinstance(value, str):
        yield value
    elif isinstance(value, Mapping | list | tuple):
        for part in value.values() if isinstance(value, Mapping) else value:
            yield from _texts(part)


def _plugins_for(plain: Mapping[str, Any], run: Path) -> list[str]:
    """The files that define what this process has registered under the config's names."""
    names, files, in_cells = set(_texts(plain)), list[Path](), []
    for (_, name), kind in registry.added().items():
        if name in names and kind.__module__ == "__main__":
            in_cells.append(kind)
        elif name in names and not kind.__module__.startswith(plugins.PREFIX):
            files += filter(None, [registry.module_file(kind.__module__)])
    if in_cells:
        files.append(run.absolute().parent / CELLS / run.name / "cells.py")
        write_text(files[-1], _Cells().source_of(in_cells))
    return list(map(str, files))


# --- From cells to a module


class _Cells:
    """The code that the main module has run: IPython's history, or a script."""

    def __init__(self) -> None:
        self._values = vars(sys.modules["__main__"])
        script = "".join(linecache.getlines(self._values.get("__file__", "")))
        cells = self._values.get("_ih", [script])
        self._statements = [one for cell in cells for one in _statements(cell)]
        self._chosen: dict[str, str] = {}

    def source_of(self, classes: Sequence[type]) -> str:
        """A module with these classes and all that they need, but no other code of the cells.

        Raises:
            ConfigError: if they need a value whose definition cannot be repeated.
        """
        for kind in classes:
            self._add(kind.__name__, kind)
        return "\n\n".join(dict.fromkeys(self._chosen.values())) + "\n"

    def _add(self, name: str, value: Any) -> None:
        """Choose the definition of a name, after those of the names that it reads."""
        text = self._chosen[name] = self._definition(name, value)
        for other in sorted(_global_names(text, bound=False)):
            if other in self._values and other not in self._chosen and other[:2] != "__":
                self._add(other, self._values[other])
        self._chosen[name] = self._chosen.pop(name)

    def _definition(self, name: str, value: Any) -> str:
        """Code that gives a name its value: the latest that binds it, and what changes it then."""
        if isinstance(value, bool | int | float | str | tuple | list | dict | None):
            with suppress(ValueError, SyntaxError):  # a loop may have set it, so its value counts
                if repr(ast.literal_eval(repr(value))) == repr(value):
                    return f"{name} = {value!r}"
        binding = [i for i, one in enumerate(self._statements) if _binds(one, name)]
        found = [self._statements[i] for i in binding]
        if isinstance(value, ModuleType):  # `import a.b` and `import a.c` both bind a
            imports = [ast.unparse(one) for one in found if isinstance(one, ast.Import)]
            own = f"import {value.__name__}" + f" as {name}" * (name != value.__name__)
            return "\n".join(dict.fromkeys([*(one for one in imports if " as " not in one), own]))
        later = self._statements[binding[-1] + 1 :] if binding else []
        if (code := _own_code(value)) is not None and value.__name__ == name:
            # The history also has cells that failed, and lacks those under a magic such as %%time.
            cell = _statements("".join(linecache.getlines(code.co_filename)))
            found = [one for one in cell if _binds(one, name)]
        elif not found and (module := _exporter(name, value)):  # as after `import *`
            return f"from {module} import {name}"
        if not found or not isinstance(found[-1], REPEATABLE):
            raise ConfigError(
                f"{name}: the network needs it, but no statement at the top level of a cell "
                "defines it; move it out of its block or magic, or into a module"
            )
        changes = (one for one in later if _changes(one, name, by_calls=not callable(value)))
        return "\n".join(map(ast.unparse, [found[-1], *changes]))


REPEATABLE = (ast.ClassDef, ast.FunctionDef, ast.Assign, ast.AnnAssign, ast.ImportFrom, ast.Try)
"""The statements that may enter the module. A loop or another block might train or plot."""


def _statements(cell: str) -> list[ast.stmt]:
    """The top-level statements of a cell, with an import of its own for each name."""
    found: list[ast.stmt] = []
    with suppress(SyntaxError):  # such a cell has not run
        for one in ast.parse(cell).body:
            if isinstance(one, ast.Import | ast.ImportFrom):
                found += [copy.replace(one, names=[alias]) for alias in one.names]
            else:
                found.append(one)
    return found


def _global_names(code: str, *, bound: bool) -> set[str]:
    """The global names that some code binds, or else those that it reads."""
    try:
        tables = [symtable.symtable(code, "cell", "exec")]
    except SyntaxError:  # as for an await, which only a notebook allows here
        return set()
    if bound:
        symbols = tables[0].get_symbols()
        return {one.get_name() for one in symbols if one.is_assigned() or one.is_imported()}
    for table in tables:
        tables += table.get_children()
    symbols = [one for table in tables for one in table.get_symbols()]
    return {one.get_name() for one in symbols if one.is_referenced() and one.is_global()}


def _binds(statement: ast.stmt, name: str) -> bool:
    code = ast.unparse(statement)
    is_new = name in code and not isinstance(statement, ast.AugAssign)
    return is_new and name in _global_names(code, bound=True)


def _changes(statement: ast.stmt, name: str, *, by_calls: bool) -> bool:
    """Whether a statement alters the value of ``name``, as ``name.x = 1`` does."""
    match statement:
        case ast.Assign(targets=[target]) | ast.AugAssign(target=target):
            pass
        case ast.Expr(value=ast.Call(func=ast.Attribute(attr=method) as target)):
            if not (by_calls and (method.endswith("_") or method in ("append", "update"))):
                return False
        case _:
            return False
    while isinstance(target, ast.Attribute | ast.Subscript):
        target = target.value
    return isinstance(target, ast.Name) and target.id == name


def _exporter(name: str, value: Any) -> str | None:
    """The first module besides the main one that has a value under this name."""
    modules = ((key, one) for key, one in list(sys.modules.items()) if key[:2] != "__")
    return next(
        (key for key, one in modules if getattr(one, "__dict__", {}).get(name) is value), None
    )


def _own_code(value: Any) -> CodeType | None:
    """The code of a function, or of a method of a class, that the main module has defined."""
    members = vars(value).values() if isinstance(value, type) else [value]
    for function in map(inspect.unwrap, filter(inspect.isfunction, members)):
        code = function.__code__
        if function.__module__ == "__main__" and code.co_qualname.split(".")[0] == value.__name__:
            return cast(CodeType, code)
    return None
