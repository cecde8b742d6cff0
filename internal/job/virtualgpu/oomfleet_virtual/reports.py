"""Reports what the virtual GPU did not know, in the file that GPU.Guesses reads."""

from __future__ import annotations

import os
import sys

PACKAGE = os.path.dirname(__file__)
reported: set[tuple[str, str]] = set()


def report(kind: str, what: str) -> None:
    entry = (kind, " ".join(what.split()))
    if entry not in reported:
        reported.add(entry)
        with open(os.path.join(os.environ["OOMFLEET_VIRTUAL_FOLDER"], "guesses"), "a", encoding="utf-8", errors="replace") as file:
            print(*entry, sep="\t", file=file)


def find_line() -> str:
    """Returns the innermost running line outside torch and this package.

    It returns "" where PyTorch exchanges objects between ranks, since those bytes really travel, and where ESMFold
    picks the best of a protein's scores, which changes no later allocation.
    """
    torch_folder = os.path.dirname(sys.modules["torch"].__file__ or "") + os.sep
    frame = sys._getframe(1)
    while frame.f_back and frame.f_code.co_filename.startswith((PACKAGE, torch_folder)):
        if frame.f_code.co_filename.endswith("/distributed_c10d.py"):
            return ""
        frame = frame.f_back
    if frame.f_code.co_name == "compute_tm" and frame.f_code.co_filename.endswith("/openfold_utils/loss.py"):
        return ""
    return f"{frame.f_code.co_filename}:{frame.f_lineno}"


def report_value(line: str | None = None) -> None:
    """Reports that a line, by default the running one, depended on a value that was not computed."""
    line = find_line() if line is None else line
    if line:
        report("value", line)
