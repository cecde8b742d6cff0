"""Gives the CPU build of torch the C functions below torch.cuda, whose Python code stays the real one. Tensors for "cuda" are
made on the CPU, and those of 10 MiB and more are booked with the allocator of the stand-in for torch."""

import ctypes
import importlib.util
import pathlib
import weakref

import torch

path = pathlib.Path(__file__).parents[4] / "agent/recorder/testdata/torch/cuda.py"
allocator = importlib.util.module_from_spec(importlib.util.spec_from_file_location("stand_in_allocator", path))
allocator.__loader__.exec_module(allocator)
card = allocator.cards[0]

for name, function in {
    "init": lambda: None, "synchronize": lambda: None, "getDeviceCount": lambda: 1, "getDevice": lambda: 0, "emptyCache": card.flush,
    "setMemoryFraction": allocator.set_fraction, "memoryStats": allocator.memory_stats, "memorySnapshot": lambda _: allocator._snapshot(),
    "getCurrentRawStream": int, "getAllocatorBackend": allocator.get_allocator_backend, "record_memory_history": lambda *args: allocator._record_memory_history(*args[:4]),
}.items():
    setattr(torch._C, "_cuda_" + name, function)
vars(torch.cuda).update(_cudart=object(), _get_device_properties=allocator.get_device_properties, _exchange_device=int, _maybe_exchange_device=int,
                        device_count=lambda: 1, is_current_stream_capturing=lambda: False)


def book(size):
    torch.cuda.init()
    try:
        return card.take(size)
    except allocator.OutOfMemoryError as error:  # raised from C, as the real one is
        ctypes.pythonapi.PyErr_SetString(ctypes.py_object(getattr(torch.cuda, "OutOfMemoryError", RuntimeError)), str(error).encode())


def is_cuda(value):
    return isinstance(value, (str, torch.device)) and str(value).startswith("cuda")


class OnCPU(torch.overrides.TorchFunctionMode):
    def __torch_function__(self, function, _, args=(), kwargs=None):
        kwargs = kwargs or {}
        if function is torch.device or not any(map(is_cuda, [*args, *kwargs.values()])):
            return function(*args, **kwargs)
        result = function(*("cpu" if is_cuda(a) else a for a in args), **{k: "cpu" if is_cuda(a) else a for k, a in kwargs.items()})
        if isinstance(result, torch.Tensor) and result.nbytes >= 10 << 20:
            weakref.finalize(result, card.free, book(result.nbytes)).atexit = False
        return result


if not torch.__version__.startswith("1."):  # there, tests call book themselves
    OnCPU().__enter__()
