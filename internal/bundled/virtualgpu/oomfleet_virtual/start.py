"""What happens in a process around its import of torch."""

from __future__ import annotations

import atexit
import ctypes
import itertools
import os
import re
import sys
import traceback
from pathlib import Path
from typing import Any, NoReturn

from . import build, sites, source
from .reports import PACKAGE, list_own_folders, report


def stop(problem: str) -> NoReturn:
    report("error", problem)
    raise SystemExit(f"oomfleet: the virtual GPU cannot start: {problem}")


def before_torch(torch_folder: str) -> ctypes.CDLL:
    """Loads the stand-in. Libraries that are loaded later find its functions before NVIDIA's."""
    try:
        path = build.build_library(Path(torch_folder), Path(os.environ["OOMFLEET_VIRTUAL_CACHE"]))
    except (build.BuildError, OSError) as error:
        stop(str(error))
    os.environ["TRITON_LIBCUDA_PATH"] = str(path.parent)
    return ctypes.CDLL(str(path), mode=ctypes.RTLD_GLOBAL)


def check_kernels(torch: Any) -> None:
    """Stops a torch that would fail on the real card. A kernel serves its major version, and PTX any later card."""
    described = os.environ["OOMFLEET_VIRTUAL_CARD"].split(maxsplit=14)
    major, minor = int(described[0]), int(described[1])
    built_for = re.findall(r"(sm|compute)_(\d+)(\d)", torch._C._cuda_getArchFlags() or "")
    for kind, built_major, built_minor in built_for:
        is_no_newer = (int(built_major), int(built_minor)) <= (major, minor)
        if is_no_newer and (kind == "compute" or int(built_major) == major):
            return
    if built_for:
        stop(f"torch {torch.__version__} has no kernels for the {described[-1]}, so the job would fail on a real one: "
             f"install a torch that is built for sm_{major}{minor}")


def after_torch(torch: Any, library: ctypes.CDLL) -> None:
    def check_layout() -> None:
        card = torch.cuda._get_device_properties(0)
        described = [int(word) for word in os.environ["OOMFLEET_VIRTUAL_CARD"].split()[:3]]
        if [card.major, card.minor, card.multi_processor_count] != described:
            stop(f"CUDA {torch.version.cuda} describes cards in a layout that this fleetctl does not know; upgrade fleetctl")

    if os.environ.get("OOMFLEET_VIRTUAL_CHECK_KERNELS") == "true":
        torch.cuda._lazy_call(lambda: check_kernels(torch))
    torch.cuda._lazy_call(check_layout)
    if os.environ.get("OOMFLEET_VIRTUAL_VALUES") != "0":
        from . import values

        values.install(library)
        hide_own_frames(torch)
        overflow = (ctypes.c_void_p * 2).in_dll(library, "virtual_overflow")
        overflow[:] = [ctypes.cast(function, ctypes.c_void_p) for function in (ctypes.pythonapi.Py_AddPendingCall, look_for_handler)]
        atexit.register(overflow.__setitem__, 1, None)
        atexit.register(report_own_fault)


@ctypes.CFUNCTYPE(ctypes.c_int, ctypes.c_void_p)
def look_for_handler(_: object) -> int:
    """Runs when the job has outgrown the card, and reports the line that would have caught the error on a real one."""
    if handler := source.find_running_handler(sys._getframe(), list_own_folders()):
        report("handler", handler)
    return 0


def report_own_fault() -> None:
    """Reports an error that ended the process, if it arose here and not in a function that was only passed on to torch."""
    for frame in traceback.extract_tb(getattr(sys, "last_traceback", None), limit=-1):
        if frame.filename.startswith(PACKAGE) and "(*args, **kwargs)" not in (frame.line or ""):
            report("fault", f"{os.path.basename(frame.filename)}:{frame.lineno}")


def hide_own_frames(torch: Any) -> None:
    """Keeps this package out of the stacks in memory snapshots, where it would pass for the user's code."""
    take_snapshot = torch._C._cuda_memorySnapshot

    def take_clean_snapshot(*args: Any) -> Any:
        snapshot = take_snapshot(*args)
        sites.judge()  # a process that is stopped takes a snapshot, but skips atexit
        blocks = (block for segment in snapshot["segments"] for block in segment["blocks"])
        entries = itertools.chain(blocks, snapshot["segments"], *snapshot["device_traces"])
        for frames in {id(entry["frames"]): entry["frames"] for entry in entries if entry.get("frames")}.values():
            frames[:] = [frame for frame in frames if not frame["filename"].startswith(PACKAGE)]
        return snapshot

    torch._C._cuda_memorySnapshot = take_clean_snapshot
