"""The part of torch that the runner needs for a job without tensors, on the pretend driver of nvml.c."""

import ctypes
import os
from pathlib import Path
from types import SimpleNamespace
from typing import Any

__version__ = "2.11.0"
version = SimpleNamespace(cuda="13.0")
machine = Path(os.environ["LD_LIBRARY_PATH"])


def start_cuda() -> None:
    if (machine / "ecc_error").exists():
        raise RuntimeError("CUDA error: uncorrectable ECC error encountered")
    ctypes.CDLL("libnvidia-ml.so.1").startCuda()


def zeros(*_args: Any, **_options: Any) -> None:
    pass


cuda = SimpleNamespace(
    init=start_cuda,
    is_available=lambda: True,
    is_initialized=lambda: False,
    synchronize=lambda: None,
    memory_stats=dict,
    get_allocator_backend=lambda: "native",
    set_per_process_memory_fraction=lambda _fraction, _device: None,
    get_device_properties=lambda _device: SimpleNamespace(total_memory=16000 << 20),
    memory=SimpleNamespace(_snapshot=dict),
)
