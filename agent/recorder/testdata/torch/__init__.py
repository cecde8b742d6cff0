"""A stand-in for PyTorch on a machine without a GPU: its caching allocator for blocks of 10 MiB and more, whose
memory is not there, and the functions that recorder.py uses. torch.hold(mib) is a tensor."""

import os
from types import SimpleNamespace

from . import cuda

__version__ = os.environ.get("STAND_IN_TORCH", "2.11.0+cu130")
version = SimpleNamespace(cuda="13.0")
default_generator = SimpleNamespace(seed=lambda: None)


class _ConvNd:
    def __init__(self):
        pass


nn = SimpleNamespace(modules=SimpleNamespace(conv=SimpleNamespace(_ConvNd=_ConvNd)))
_C = SimpleNamespace(_cuda_init=lambda: None, _cuda_setMemoryFraction=cuda.set_fraction, _cuda_resetPeakMemoryStats=cuda.reset_peaks,
                     _cuda_setDevice=cuda.make_current, _cuda_hasPrimaryContext=lambda i: cuda.cards[i].taken > 0,
                     _cuda_memoryStats=cuda.count_blocks)


class Tensor:
    def __init__(self, block, device):
        self.block, self.device = block, device

    def __del__(self):
        cuda.cards[self.device].free(self.block)


def hold(mib, device=None):
    cuda._lazy_init()
    device = cuda.current if device is None else device
    return Tensor(cuda.cards[device].take(mib << 20), device)


def convolve(workspace_mib):
    """Does without its workspace if that is refused, as cuDNN does."""
    block = cuda.cards[0].take(workspace_mib << 20, optional=True)
    if block:
        cuda.cards[0].free(block)
