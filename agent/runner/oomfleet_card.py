"""Looks at the agent's card, its driver and its torch from outside any CUDA context."""

import contextlib
import ctypes
import json
import os
import warnings
from typing import Any

from oomfleet_gpu import Card

# A virtual GPU allocates as a real one does but launches no kernels, so there are no values to check and no time to take.
VIRTUAL = os.environ.get("OOMFLEET_VIRTUAL_AGENT") == "1"


def open_card() -> Card:
    """The agent's GPU. It makes no CUDA context, so the parent may use it."""
    return Card(os.environ.get("OOMFLEET_CARD") or 0)


NVML_LIB_RM_VERSION_MISMATCH = 18


def check_driver() -> None:
    """Raises an error that says what to do if the driver's libraries do not belong to its kernel module."""
    with contextlib.suppress(OSError):
        if ctypes.CDLL("libnvidia-ml.so.1").nvmlInit_v2() == NVML_LIB_RM_VERSION_MISMATCH:
            raise RuntimeError("the driver's libraries and its kernel module have different versions, as after an upgrade: reboot this machine")


def explain_missing_device(torch: Any) -> str:
    """Returns why torch finds no GPU, in its own words, or "" if it finds one."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        if torch.cuda.is_available():
            return ""
    reasons = [str(warning.message) for warning in caught]
    try:
        torch.cuda.init()  # torch warns only once, and a library may have asked before
    except (AssertionError, RuntimeError) as error:
        reasons.append(str(error))
    reason = reasons[0] if reasons else "no device is available"
    return " ".join(reason.partition("(Triggered internally")[0].split())


def inspect_torch() -> None:
    """Prints what Torch in package child describes."""
    import torch

    found: dict[str, Any] = {"version": str(torch.__version__), "cuda": torch.version.cuda or ""}
    found["problem"] = explain_missing_device(torch)
    with contextlib.suppress(Exception):  # whatever else is wrong with a card, its agent reports
        if not found["problem"]:
            found["kernels"] = torch.cuda.get_arch_list()
            found["capabilities"] = [torch.cuda.get_device_capability(i) for i in range(torch.cuda.device_count())]
    print("\n" + json.dumps(found))
