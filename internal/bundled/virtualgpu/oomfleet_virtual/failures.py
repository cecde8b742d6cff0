"""Helps with the errors that a dry run's sandbox or its made-up values cause."""

from __future__ import annotations

import ast
import contextlib
import errno
import linecache
import os
import shlex
import shutil
import traceback
from collections import deque
from collections.abc import Callable
from types import FrameType
from typing import Any

from .reports import report

# How the latest tensors began that came from the card with true values, such as the job's own inputs.
true_copies: deque[list[Any]] = deque(maxlen=64)


def list_first_items(array: Any) -> list[Any]:
    return list(array.reshape(-1)[:16].tolist())


def checks_true_copies(frame: FrameType, line: int) -> bool:
    """Returns whether an error is from an `assert` or an `if` whose arrays all came from the card with true values."""
    path = frame.f_code.co_filename
    tree = ast.parse("".join(linecache.getlines(path)))
    checks = [node for node in ast.walk(tree) if isinstance(node, (ast.Assert, ast.If))]
    checks = [node for node in checks if node.lineno <= line <= (node.end_lineno or 0)]
    is_check = bool(checks) and linecache.getline(path, line).lstrip().startswith(("raise", "assert"))
    verdicts = []
    for part in ast.walk(checks[-1].test) if is_check else ():
        if isinstance(part, (ast.Name, ast.Attribute, ast.Subscript)) and "(" not in ast.unparse(part):
            with contextlib.suppress(Exception):  # it is no array
                value = eval(ast.unparse(part), frame.f_globals, frame.f_locals)
                verdicts.append(not isinstance(value, float) and list_first_items(value) in true_copies)
    return bool(verdicts) and all(verdicts)


def report_exception(error: BaseException) -> None:
    """Reports an uncaught error and, if it is about a model or data set on Hugging Face, the arguments that download it."""
    report("exception", f"{type(error).__name__}: {error}"[:1000])
    cause: BaseException | None = error
    for _ in range(16):  # a chain may be a circle
        if cause is None:
            return
        for frame, _line in traceback.walk_tb(cause.__traceback__):
            names = frame.f_locals
            if frame.f_globals.get("__name__", "").startswith("huggingface_hub") and isinstance(names.get("repo_id"), str):
                report("download", shlex.quote(names["repo_id"]) + " --repo-type dataset" * (names.get("repo_type") == "dataset"))
                return
        cause = cause.__cause__ or cause.__context__


def move_by_copy(error: OSError, source: str, target: str, rename: Callable[[str, str], None]) -> bool:
    """Moves what Landlock before Linux 5.19, or an overlay, refuses to rename. Returns false after any other error."""
    if error.errno != errno.EXDEV:
        return False
    beside = f"{target.rstrip(os.sep)}.{os.getpid()}.moving"
    is_folder = os.path.isdir(source) and not os.path.islink(source)
    if is_folder:
        shutil.copytree(source, beside, symlinks=True)
    else:
        shutil.copy2(source, beside, follow_symlinks=False)
    rename(beside, target)
    (shutil.rmtree if is_folder else os.remove)(source)
    return True
