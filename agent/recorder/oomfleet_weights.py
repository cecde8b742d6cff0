"""Measures a job's weights: the GPU memory of its parameters and buffers."""

from __future__ import annotations

import contextlib
import functools
import gc
from collections.abc import Callable, Iterator
from typing import Any

# Each count walks all Python objects, and a job that offloads layers moves them at every step.
MOST_WEIGHT_COUNTS = 16


def list_subclasses(base: type) -> set[type]:
    return {base}.union(*map(list_subclasses, type.__subclasses__(base)))


class WeightsMeter:
    """Counts the weights at the first forward pass after modules were built or moved, and keeps the largest count.

    Weights that are only passing through, as in model.cuda().half(), are so left out. The hook removes itself, and the
    meter keeps no tensor alive, so the job allocates as it would without it.
    """

    def __init__(self, torch: Any) -> None:
        self.torch = torch
        # Bytes by device: the most at a forward pass, and the most at other times.
        self.in_use: dict[int, int] = {}
        self.at_rest: dict[int, int] = {}
        self.counts_left = MOST_WEIGHT_COUNTS
        self.forward_hook: Any = None
        self.hooks = contextlib.ExitStack()

    def prepare(self) -> None:
        module = self.torch.nn.modules.module
        self.hooks.callback(module.register_module_parameter_registration_hook(self.await_forward).remove)
        self.call_before(module.Module, "_apply", self.await_forward)
        self.call_before(self.torch, "compile", self.withdraw)
        self.await_forward()

    def call_before(self, owner: Any, name: str, first: Callable[[], None]) -> None:
        inner = getattr(owner, name)

        @functools.wraps(inner)
        def both(*args: Any, **more: Any) -> Any:
            first()
            return inner(*args, **more)

        def undo() -> None:
            if getattr(owner, name) is both:
                setattr(owner, name, inner)

        setattr(owner, name, both)
        self.hooks.callback(undo)

    def await_forward(self, *_: Any) -> None:
        if self.forward_hook is None and self.counts_left > 0:
            self.forward_hook = self.torch.nn.modules.module.register_module_forward_pre_hook(self.note_forward)

    def note_forward(self, *_: Any) -> None:
        self.remove_forward_hook()
        self.counts_left -= 1
        self.count_into(self.in_use)

    def remove_forward_hook(self) -> None:
        hook = self.forward_hook
        self.forward_hook = None
        if hook is not None:
            hook.remove()

    def withdraw(self) -> None:
        """Removes the hooks for good, because torch.compile would trace them."""
        self.counts_left = 0
        self.remove_forward_hook()
        self.hooks.close()
        if not self.at_rest:
            self.count_into(self.at_rest)

    def read(self, device: int) -> int | None:
        """Returns the bytes on a device, or None if no weights were seen there."""
        if device in self.in_use:
            return self.in_use[device]
        self.count_into(self.at_rest)
        return self.at_rest.get(device)

    def count_into(self, most: dict[int, int]) -> None:
        """Counts each storage once, so that tied weights do not count twice."""
        if not self.torch.cuda.is_initialized():
            return
        storages: dict[int, dict[int, int]] = {}
        with contextlib.suppress(Exception), self.torch._C.DisableTorchFunction():  # the job goes on without a count
            for tensor in self.list_weights():
                with contextlib.suppress(RuntimeError):  # sparse and fake tensors have no storage
                    if tensor.is_cuda:
                        storage = tensor.untyped_storage()
                        storages.setdefault(tensor.device.index, {})[storage.data_ptr()] = storage.nbytes()
            for device, sizes in storages.items():
                most[device] = max(most.get(device, 0), sum(sizes.values()))

    def list_weights(self) -> Iterator[Any]:
        modules = list_subclasses(self.torch.nn.Module)
        kinds = modules | list_subclasses(self.torch.nn.Parameter)
        for found in [item for item in gc.get_objects() if type(item) in kinds]:
            if type(found) not in modules:
                yield from self.list_plain_tensors(found)
                continue
            for name in ("_parameters", "_buffers"):
                for tensor in vars(found).get(name, {}).values():
                    if tensor is not None:
                        yield from self.list_plain_tensors(tensor)

    def list_plain_tensors(self, tensor: Any) -> Iterator[Any]:
        """Unpacks a subclass that only wraps other tensors, such as a quantized or a sharded one."""
        if not hasattr(tensor, "__tensor_flatten__"):
            yield tensor
            return
        for name in tensor.__tensor_flatten__()[0]:
            inner = getattr(tensor, name)
            if isinstance(inner, self.torch.Tensor):
                yield from self.list_plain_tensors(inner)
