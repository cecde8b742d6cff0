"""Helps with the errors that a dry run's sandbox causes."""

from __future__ import annotations

import errno
import os
import shlex
import shutil
import traceback
from collections.abc import Callable

from .reports import report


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
