"""Puts the stand-ins of this folder in place when Python starts."""

import ctypes
import sys
from importlib.machinery import PathFinder, SourceFileLoader

import nvidia_libraries


class CDLL(ctypes.CDLL):
    def __new__(cls, name, *_, **__):
        return nvidia_libraries if name in ("libnvidia-ml.so.1", "libcuda.so.1") else super().__new__(cls)


class TorchLoader(SourceFileLoader):
    @classmethod
    def find_spec(cls, name, path=None, target=None):
        spec = PathFinder.find_spec(name) if name == "torch" else None
        if spec:
            spec.loader = cls(name, spec.origin)
        return spec

    def exec_module(self, torch):
        super().exec_module(torch)
        nvidia_libraries.allocator = torch.cuda if hasattr(torch, "hold") else __import__("cpu_as_cuda").allocator


ctypes.CDLL = CDLL
sys.meta_path.insert(sys.meta_path.index(PathFinder), TorchLoader)
