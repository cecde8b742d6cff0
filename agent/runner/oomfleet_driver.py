"""Keeps CUDA's driver unstarted in a process that is going to fork. A fork of one that has started it cannot use it."""

import collections.abc
import contextlib
import ctypes
import os
import sys

# With this, torch.cuda.is_available() asks NVML. Otherwise it starts the driver.
ASK_NVML = "PYTORCH_NVML_BASED_CUDA_CHECK"


@contextlib.contextmanager
def ask_nvml() -> "collections.abc.Iterator[None]":
    """Lets the imports inside ask torch whether there is a GPU."""
    earlier = os.environ.get(ASK_NVML)
    os.environ[ASK_NVML] = "1"
    try:
        yield
    finally:
        if earlier is None:
            os.environ.pop(ASK_NVML, None)
        else:
            os.environ[ASK_NVML] = earlier


def has_started_driver() -> bool:
    """Reports whether torch or any other library has called cuInit. torch.cuda.is_initialized() sees only some ways."""
    cuda = sys.modules.get("torch.cuda")
    if cuda and cuda.is_initialized():
        return True

    try:
        driver = ctypes.CDLL("libcuda.so.1", mode=os.RTLD_NOLOAD)
    except OSError:
        return False
    return bool(driver.cuDeviceGetCount(ctypes.byref(ctypes.c_int())) == 0)
