"""Reports what the virtual GPU did not know, in the file that GPU.Guesses reads."""

from __future__ import annotations

import functools
import os
import re
import sys
from types import FrameType

PACKAGE = os.path.dirname(__file__)
reported: set[tuple[str, str]] = set()

# What an unknown value means in some functions of libraries, by FILE:FUNCTION. With "", no allocation depends on it.
LIBRARY_READS = {
    r"/torch/distributed/distributed_c10d\.py:": "",  # objects that ranks exchange really travel
    r"/openfold_utils/loss\.py:compute_tm$": "",  # ESMFold picks the best of a protein's scores
    r"/transformers/generation/utils\.py:_beam_search$": "limit",  # no beam ends, since no token counts as the last: see ENDS_OF_TEXT in values.py
}


def report(kind: str, what: str) -> None:
    entry = (kind, " ".join(what.split()))
    if kind and entry not in reported:
        reported.add(entry)
        with open(os.path.join(os.environ["OOMFLEET_VIRTUAL_FOLDER"], "guesses"), "a", encoding="utf-8", errors="replace") as file:
            file.write("\t".join(entry) + "\n")


def list_own_folders() -> tuple[str, str]:
    """Returns the folders whose lines are never blamed: this package and torch."""
    return PACKAGE, os.path.dirname(sys.modules["torch"].__file__ or "") + os.sep


@functools.lru_cache(maxsize=4096)
def is_installed(path: str) -> bool:
    """Returns whether a file belongs to Python, to the recorder or to an installed package, wherever pip has put it."""
    if re.search(r"/(site-packages|dist-packages|lib(64)?/python[\d.]+|oomfleet-hook)/|^<frozen ", path) or path.startswith(PACKAGE):
        return True
    folders = [entry for entry in sys.path[1:] if entry and path.startswith(entry + os.sep)]
    return bool(folders) and has_packages(max(folders, key=len))


@functools.cache
def has_packages(folder: str) -> bool:
    return os.path.isdir(folder) and any(name.endswith(".dist-info") for name in os.listdir(folder))


@functools.lru_cache(maxsize=4096)
def look_up_read(path: str, function: str) -> str | None:
    return next((meaning for pattern, meaning in LIBRARY_READS.items() if re.search(pattern, f"{path}:{function}")), None)


def find_frame() -> FrameType:
    """Returns the innermost running frame outside torch and this package, or one that LIBRARY_READS lists."""
    frame, own = sys._getframe(1), list_own_folders()
    while frame.f_back and frame.f_code.co_filename.startswith(own) and look_up_read(frame.f_code.co_filename, frame.f_code.co_name) is None:
        frame = frame.f_back
    return frame


def name_line(frame: FrameType) -> str:
    return f"{frame.f_code.co_filename}:{frame.f_lineno}"


def is_launcher(path: str) -> bool:
    """Returns whether a file is a command that pip has installed, which only calls a package."""
    return os.path.basename(os.path.dirname(path)) == "bin" and not path.endswith(".py")


def name_users_line(frame: FrameType) -> str:
    """Returns the innermost line of the user's own code from a frame outwards, or else the frame's own line."""
    outer: FrameType | None = frame
    while outer and is_installed(outer.f_code.co_filename):
        outer = outer.f_back
    if outer and outer.f_lineno and not is_launcher(outer.f_code.co_filename):
        return name_line(outer)
    return name_line(frame)


def report_line(kind: str) -> bool:
    """Reports a guess of the running line. Returns false if LIBRARY_READS knows better what it means."""
    frame = find_frame()
    listed = look_up_read(frame.f_code.co_filename, frame.f_code.co_name)
    report(kind if listed is None else listed, name_users_line(frame) if listed is None and kind in ("number", "array") else name_line(frame))
    return listed is None
