"""Computes small results on the processor, and remembers which tensors hold true values.

The card's memory is ordinary memory here, so a CPU tensor can share the bytes of a CUDA tensor.
"""

from __future__ import annotations

import contextlib
import ctypes
import warnings
from collections.abc import Callable, Iterator
from typing import Any

import torch
from torch import Tensor
from torch.multiprocessing.reductions import StorageWeakRef

# The most elements that are computed. Masks and indices are cheap; large floats would be the job itself.
MAX_INTEGERS = 1 << 22
MAX_FLOATS = 1 << 16
MAX_UNKNOWN_FLOATS = 1 << 13


# virtual_is_on_card in memory.c. The library is loaded before this module.
is_on_card = ctypes.CFUNCTYPE(ctypes.c_bool, ctypes.c_void_p)(("virtual_is_on_card", ctypes.CDLL(None)))


def storage_of(tensor: Tensor) -> int:
    """Returns a number that a tensor shares with its views; 0 for a tensor without plain memory, like a DTensor."""
    if type(tensor).__torch_dispatch__ is not Tensor.__torch_dispatch__:
        return 0
    try:
        return int(torch._C._storage_address(tensor))
    except RuntimeError:  # sparse, or wrapped by torch.func
        return 0


def is_same(a: Tensor, b: Tensor) -> bool:
    """Returns whether two tensors on the card are the same view of the same memory."""
    shares_memory = a.is_cuda and storage_of(a) == storage_of(b) != 0
    return bool(shares_memory and (a.dtype, a.shape, a.stride(), a.storage_offset()) == (b.dtype, b.shape, b.stride(), b.storage_offset()))


class Knowledge:
    """Remembers what the tensors on the card hold. Those on the host count as true: the runs test what reaches them.

    Only a model's weights stay unknown on the host, with all that is computed from them. Torch copies them in place,
    where flow.py cannot follow, so they count as read when the job looks at their values.

    A tensor is known once it is computed here from known ones. Of the others, floats are settled once the job has looked at
    them, or if they come from integers, as labels do. The rest can still be given any value.
    """

    def __init__(self) -> None:
        # Weak references keep the numbers from being used again, but not the memory from being freed.
        self.storages: dict[int, tuple[StorageWeakRef, bool]] = {}
        self.clean_at = 1024
        # Whether any tensor on the host is unknown. Such a one is among the storages, as settled.
        self.has_unknown_on_host = False

    def is_known(self, tensor: Tensor) -> bool:
        if not tensor.is_cuda:
            return not self.has_unknown_on_host or storage_of(tensor) not in self.storages
        return self.storages.get(storage_of(tensor), (None, False))[1] or tensor.numel() == 0

    def is_open(self, tensor: Tensor) -> bool:
        """Returns whether a tensor holds floats that are neither known nor settled."""
        return bool(tensor.is_cuda and tensor.is_floating_point() and storage_of(tensor) not in self.storages and tensor.numel())

    def set_unknown_on_host(self, tensor: Tensor) -> None:
        self.has_unknown_on_host = True
        self.set(tensor, known=False, settled=True)

    def set(self, tensor: Tensor, known: bool, settled: bool = False) -> None:
        storage = storage_of(tensor)
        if not (known or settled):
            self.storages.pop(storage, None)
        elif storage:
            self.storages[storage] = StorageWeakRef(tensor.untyped_storage()), known
            if len(self.storages) > self.clean_at:
                self.storages = {number: entry for number, entry in list(self.storages.items()) if not entry[0].expired()}
                self.clean_at = 1024 + 2 * len(self.storages)


def covers_storage(tensor: Tensor) -> bool:
    return bool(storage_of(tensor) and tensor.numel() * tensor.element_size() == tensor.untyped_storage().nbytes())


def is_small(tensor: Tensor, known: bool = True) -> bool:
    if not (tensor.is_floating_point() or tensor.is_complex()):
        return bool(tensor.numel() <= MAX_INTEGERS)
    return bool(tensor.numel() <= (MAX_FLOATS if known else MAX_UNKNOWN_FLOATS))


def on_host(value: Any) -> Any:
    """Returns an argument with its CUDA tensors and devices replaced by CPU ones."""
    if isinstance(value, Tensor):
        if not value.is_cuda:
            return value.detach()
        if value.numel() == 0:
            return torch.empty(value.shape, dtype=value.dtype, device="cpu")
        if not storage_of(value) or not is_on_card(value.data_ptr()):  # a compiler's tensors have sizes and no memory
            raise RuntimeError("the tensor has no plain memory")
        span = 1 + sum((size - 1) * stride for size, stride in zip(value.shape, value.stride()))
        memory = (ctypes.c_char * (span * value.element_size())).from_address(value.data_ptr())
        return torch.frombuffer(memory, dtype=value.dtype).as_strided(value.shape, value.stride())
    if type(value) in (list, tuple):
        return type(value)(map(on_host, value))
    if isinstance(value, slice):
        return slice(*on_host((value.start, value.stop, value.step)))
    return "cpu" if isinstance(value, torch.device) or isinstance(value, str) and value.startswith("cuda") else value


def call_on_host(func: Callable[..., Any], args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
    kwargs = {name: "cpu" if name == "device" else on_host(value) for name, value in kwargs.items() if name != "generator"}
    with torch.no_grad(), warnings.catch_warnings():
        warnings.simplefilter("ignore")
        return func(*on_host(args), **kwargs)


def replace_masks(name: str, args: tuple[Any, ...], is_known: Callable[[Tensor], bool], count: Callable[[Tensor], int]) -> tuple[Any, ...]:
    """Returns a function's arguments with its unknown masks made to select so many elements, so that the result fits its size."""

    def replace(value: Any, is_mask: bool = False) -> Any:
        if isinstance(value, Tensor) and (is_mask or value.dtype in (torch.bool, torch.uint8)) and not is_known(value):
            return (torch.arange(value.numel(), device="cpu") < count(value)).view(value.shape)
        return type(value)(map(replace, value)) if type(value) in (list, tuple) else value

    if name in ("nonzero", "argwhere", "where"):
        return (replace(args[0], is_mask=True),) if len(args) == 1 else args
    return (args[0], replace(args[1]), *args[2:]) if name in ("__getitem__", "masked_select") and len(args) > 1 else args


class CardRandomness:
    """The random numbers of the card. They follow the script's CUDA seed, and leave those of the CPU alone."""

    def __init__(self) -> None:
        self.generator, self.seed = torch.Generator(), -1

    @contextlib.contextmanager
    def use(self) -> Iterator[None]:
        seed, state = torch.cuda.initial_seed(), torch.get_rng_state()
        if seed != self.seed:
            self.seed = seed
            self.generator.manual_seed(seed)
        torch.set_rng_state(self.generator.get_state())
        try:
            yield
        finally:
            self.generator.set_state(torch.get_rng_state())
            torch.set_rng_state(state)
