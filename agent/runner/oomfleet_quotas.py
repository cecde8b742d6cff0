"""The quotas that need another process: a ballast, or an MPS server."""

import ctypes
import os
import shutil
import signal
import subprocess
import tempfile

from oomfleet_card import VIRTUAL


def ballast(leave, ready_fd):
    """Takes all of the card but leave bytes through the driver's API, or nothing but a context of its own where leave is 0, and
    holds it until killed."""
    if VIRTUAL:
        import torch  # noqa: F401  the virtual driver comes with it, and the runner may have left it to its forks

    cuda = ctypes.CDLL("libcuda.so.1")
    context, pointer = ctypes.c_void_p(), ctypes.c_uint64()
    free, total = ctypes.c_size_t(), ctypes.c_size_t()

    def check(status, what):
        if status != 0:
            os.write(ready_fd, f"error {what}: CUDA status {status}".encode())
            os._exit(1)

    check(cuda.cuInit(0), "cuInit")
    device = ctypes.c_int()
    check(cuda.cuDeviceGet(ctypes.byref(device), 0), "cuDeviceGet")
    check(cuda.cuDevicePrimaryCtxRetain(ctypes.byref(context), device), "cuDevicePrimaryCtxRetain")
    check(cuda.cuCtxSetCurrent(context), "cuCtxSetCurrent")
    step = 2 << 20
    for _ in range(64 if leave else 0):  # the driver rounds, so approach from above until less than a step is left over
        check(cuda.cuMemGetInfo_v2(ctypes.byref(free), ctypes.byref(total)), "cuMemGetInfo")
        take = (free.value - leave) // step * step
        if take <= 0:
            break
        while take > 0 and cuda.cuMemAlloc_v2(ctypes.byref(pointer), ctypes.c_size_t(take)) != 0:
            take = take // 2 // step * step
        if take <= 0:
            break
    check(cuda.cuMemGetInfo_v2(ctypes.byref(free), ctypes.byref(total)), "cuMemGetInfo")
    os.write(ready_fd, f"ok {free.value} {total.value}".encode())
    os.close(ready_fd)
    while True:
        signal.pause()


class Mps:
    """An MPS control daemon in a pipe folder of its own; the card's settings stay as they are."""

    def __init__(self):
        self.folder = None

    @staticmethod
    def present():
        return not VIRTUAL and shutil.which("nvidia-cuda-mps-control") is not None

    def env(self):
        if self.folder is None:
            self.folder = tempfile.mkdtemp(prefix="oomfleet-mps-")
            subprocess.run(["nvidia-cuda-mps-control", "-d"], env=self._own(), check=True, timeout=30,
                           stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, close_fds=True)
        return self._own()

    def _own(self):
        return {**os.environ, "CUDA_MPS_PIPE_DIRECTORY": self.folder, "CUDA_MPS_LOG_DIRECTORY": self.folder}

    def stop(self):
        if self.folder is None:
            return
        subprocess.run(["nvidia-cuda-mps-control"], input=b"quit\n", env=self._own(), timeout=30, check=False,
                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder = None
