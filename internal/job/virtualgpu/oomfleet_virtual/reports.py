"""Reports what the virtual GPU did not know, in the file that GPU.Guesses reads."""

from __future__ import annotations

import functools
import itertools
import os
import re
import sys
from collections.abc import Iterator
from types import FrameType
from typing import Any

PACKAGE = os.path.dirname(__file__)
reported: set[tuple[str, str]] = set()

# Packages that keep nothing on the card. What they read is blamed on the line that calls them.
HOST_PACKAGES = {"collections", "csv", "cv2", "json", "logging", "math", "matplotlib", "numpy", "os", "pandas", "PIL", "scipy", "shutil", "sklearn", "tensorboardX", "time", "wandb"}
# What reading an unknown value means in a library, by FILE:FUNCTION. With "", no allocation depends on it.
LIBRARY_READS = {
    r"/distributed_c10d\.py:": "",  # objects that ranks exchange really travel
    r"/openfold_utils/loss\.py:compute_tm$": "",  # ESMFold picks the best of a protein's scores
    r"/torch/optim/lr_scheduler\.py:": "",
    r"/yaml/representer\.py:": "",  # it tests each float for NaN
    r"/timm/utils/checkpoint_saver\.py:": "",  # ranks the files that it keeps
    r"/generation/utils\.py:_beam_search$": "limit",  # no beam ends, since no token counts as the last: see Values.compute
    r"/transformers/(tokenization_\w+\.py:\w*decode|utils/generic\.py:(to_py_obj|<lambda>)|generation/streamers\.py:)": "output",
    r"/pycocotools/": "output",
    r"/torchvision/(utils\.py:save_image|transforms/functional\.py:to_pil_image)": "output",
}
INSTALLED = re.compile(r"/(site-packages|dist-packages|lib/python[\d.]+)/")
LIBRARY_READ = re.compile("|".join(LIBRARY_READS))


def report(kind: str, what: str) -> None:
    entry = ("value" if kind == "size" else kind, " ".join(what.split()))
    if kind and entry not in reported:
        reported.add(entry)
        with open(os.path.join(os.environ["OOMFLEET_VIRTUAL_FOLDER"], "guesses"), "a", encoding="utf-8", errors="replace") as file:
            print(*entry, sep="\t", file=file)


def list_own_folders() -> tuple[str, str]:
    """Returns the folders whose lines are never blamed: this package and torch."""
    return PACKAGE, os.path.dirname(sys.modules["torch"].__file__ or "") + os.sep


def find_frame() -> FrameType:
    """Returns the innermost running frame outside torch, this package and HOST_PACKAGES, or one that LIBRARY_READS lists."""
    frame, own = sys._getframe(1), list_own_folders()
    while frame.f_back and (frame.f_code.co_filename.startswith(own) or is_host(frame)) and not LIBRARY_READ.search(name_function(frame)):
        frame = frame.f_back
    return frame


def is_host(frame: FrameType) -> bool:
    return str(frame.f_globals.get("__name__")).partition(".")[0] in HOST_PACKAGES


def name_function(frame: FrameType) -> str:
    return f"{frame.f_code.co_filename}:{frame.f_code.co_name}"


def describe_read(kind: str | None = None, outcome: bool | None = None, is_float: bool = False) -> tuple[str, str, bool | None]:
    """Returns the kind of guess that the running line makes with an unknown value, the line, and the comparison's result."""
    frame = find_frame()
    path, function = frame.f_code.co_filename, name_function(frame)
    listed = next((meaning for pattern, meaning in LIBRARY_READS.items() if re.search(pattern, function)), kind)
    if listed is None:
        is_own_comparison = not any(map(is_host, itertools.takewhile(lambda inner: inner is not frame, walk_stack(sys._getframe()))))
        listed, forced = classify_read(list_own_files(frame), frame.f_lineno, outcome if is_own_comparison else None, is_float)
        outcome = outcome if forced is None else forced
    return listed, f"{path}:{frame.f_lineno}", outcome


def walk_stack(frame: FrameType | None) -> Iterator[FrameType]:
    while frame:
        yield frame
        frame = frame.f_back


def list_own_files(frame: FrameType) -> tuple[str, ...]:
    """Returns a frame's file, and then the files of those callers that are not part of an installed library."""
    first, *others = dict.fromkeys(outer.f_code.co_filename for outer in walk_stack(frame))
    return first, *(path for path in others if not INSTALLED.search(path) and not path.startswith(PACKAGE))


@functools.lru_cache(maxsize=1024)
def classify_read(paths: tuple[str, ...], line: int, outcome: bool | None, is_float: bool) -> tuple[str, bool | None]:
    from . import flow, source  # few jobs need them

    is_library = bool(INSTALLED.search(paths[0]))
    return flow.classify_line([source.read_module(path) for path in paths[: 1 if is_library else None]], is_library, line, outcome, is_float)


def report_read(result: Any, is_float: bool = False) -> Any:
    """Reports that the running line got a result from an unknown value, unless it only logs or saves it.

    Returns the result, except that a test for the best score always succeeds.
    """
    kind, line, outcome = describe_read(None, result if isinstance(result, bool) else None, is_float)
    report(kind, line)
    return result if outcome is None else outcome


def report_value(kind: str = "value") -> None:
    """Reports that a size on the running line depended on a value that was not computed."""
    report(*describe_read(kind)[:2])
