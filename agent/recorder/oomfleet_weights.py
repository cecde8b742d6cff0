"""Measures a job's weights: the GPU memory of its parameters and buffers."""

from __future__ import annotations

import functools
import gc
import os
from collections.abc import Callable, Iterable, Iterator
from typing import Any

from oomfleet_lifetimes import Sightings, count_weights

# Tracers keep the constants of a graph as buffers with these names, and only when they find no cached result.
TRACED_CONSTANTS = ("_tensor_constant", "_param_constant", "_frozen_param")


def list_subclasses(base: type) -> set[type]:
    return {base}.union(*map(list_subclasses, type.__subclasses__(base)))


def list_own_tensors(module: Any) -> Iterator[Any]:
    """Yields a module's parameters and buffers, without those of its children."""
    for kind in ("_parameters", "_buffers"):
        for name, tensor in vars(module).get(kind, {}).items():
            if tensor is not None and not name.startswith(TRACED_CONSTANTS):
                yield tensor


class WeightsMeter:
    """Notes where each weight is when it leaves the GPU, or when the job ends. The recording tells the rest.

    Nothing runs in a forward pass, where torch.compile and torch.export would trace it, and nothing depends on a clock.
    The meter keeps no tensor alive, so the job allocates as it would without it.
    """

    def __init__(self, torch: Any) -> None:
        self.torch = torch
        self.sightings: dict[int, Sightings] = {}
        # By device: the allocations that were counted before the job reset the counters.
        self.forgotten: dict[int, int] = {}
        # By device: its allocations when the watch ended.
        self.final_counts: dict[int, int] = {}
        # The process that uses CUDA, while it is watched.
        self.pid = 0
        self.saw_everything = False

    def prepare(self) -> None:
        """Fails, and then counts nothing, if this torch has no way to hide a function from torch.compile."""
        nn = self.torch.nn
        finalize_module = self.hide(self.note_module)
        finalize_parameter = self.hide(self.note_parameter)
        nn.Module._apply = self.watch_moves(nn.Module._apply)
        nn.Module.__del__ = finalize_module
        nn.Parameter.__del__ = finalize_parameter
        self.saw_everything = True

    def start(self) -> None:
        self.pid = os.getpid()

    def skip_compiling(self, function: Callable[..., Any]) -> None:
        """Keeps torch.compile from taking a call of the function for a new piece of the job."""
        frames = self.torch._C._dynamo.eval_frame
        if hasattr(frames, "skip_code"):  # before torch 2.7
            frames.skip_code(function.__code__)
        else:
            strategy = frames._FrameExecStrategy(frames._FrameAction.SKIP, frames._FrameAction.DEFAULT)
            frames.set_code_exec_strategy(function.__code__, strategy)

    def hide(self, look: Callable[..., Any]) -> Callable[..., Any]:
        """Returns a function that calls look unseen by torch.compile and tensor subclasses, and raises nothing."""
        core = self.torch._C
        set_compiler = core._dynamo.eval_frame.set_eval_frame
        getpid = os.getpid  # a finalizer may run when the modules are gone

        def hidden(*args: Any) -> Any:
            if self.pid != getpid():
                return None
            compiler = set_compiler(None)
            try:
                with core.DisableTorchFunction():
                    return look(*args)
            except Exception:  # noqa: BLE001  the job goes on without a count
                self.saw_everything = False
                return None
            finally:
                set_compiler(compiler)

        self.skip_compiling(hidden)
        return hidden

    def watch_moves(self, apply: Callable[..., Any]) -> Callable[..., Any]:
        """Wraps Module._apply, which is behind to, cpu, half and the like."""
        compiler = getattr(self.torch, "compiler", None)
        is_traced = getattr(compiler, "is_dynamo_compiling", None) or self.torch._utils.is_compiling
        locate = self.hide(lambda module: self.locate(list_own_tensors(module)))
        note_move = self.hide(self.note_move)

        @functools.wraps(apply)
        def apply_and_note(module: Any, *args: Any, **more: Any) -> Any:
            if is_traced():  # torch.compile reads no further
                return apply(module, *args, **more)
            before = locate(module)
            result = apply(module, *args, **more)
            if before:
                note_move(module, before)
            return result

        self.skip_compiling(apply_and_note)
        return apply_and_note

    def note_move(self, module: Any, before: dict[tuple[int, int], tuple[int, int]]) -> None:
        after = self.locate(list_own_tensors(module))
        devices = {device for device, _ in after}
        for (device, address), (position, size) in before.items():
            if (device, address) not in after:
                self.sightings.setdefault(device, Sightings()).add(position, address, size, device not in devices)

    def note_module(self, module: Any) -> None:
        self.note(list_own_tensors(module), is_sure=True)

    def note_parameter(self, parameter: Any) -> None:
        self.note([parameter], is_sure=False)

    def note(self, tensors: Iterable[Any], is_sure: bool) -> None:
        for (device, address), (position, size) in self.locate(tensors).items():
            self.sightings.setdefault(device, Sightings()).add(position, address, size, is_sure)

    def locate(self, tensors: Iterable[Any]) -> dict[tuple[int, int], tuple[int, int]]:
        """Returns the allocations so far and the bytes of each storage on a GPU, by its device and address."""
        positions: dict[int, int] = {}
        places = {}
        for storage in self.list_storages(tensors):
            device = storage.device.index
            if device not in positions:
                positions[device] = self.count_allocations(device)
            places[device, storage.data_ptr()] = positions[device], storage.nbytes()
        return places

    def list_storages(self, tensors: Iterable[Any]) -> Iterator[Any]:
        """Unpacks a subclass that only wraps other tensors, such as a quantized or a sharded one."""
        for tensor in tensors:
            if hasattr(tensor, "__tensor_flatten__"):
                parts = [getattr(tensor, name) for name in tensor.__tensor_flatten__()[0]]
                yield from self.list_storages(part for part in parts if isinstance(part, self.torch.Tensor))
            elif tensor.is_cuda:
                storage = tensor.untyped_storage()
                if storage.device.type == "cuda" and storage.nbytes() > 0:  # a fake tensor's is on no device
                    yield storage

    def count_allocations(self, device: int) -> int:
        counted: int = self.torch._C._cuda_memoryStats(device)["allocation"]["all"]["allocated"]
        return self.forgotten.get(device, 0) + counted

    def keep_count(self, reset: Callable[[int], None], device: int) -> None:
        """Calls a function that may reset the allocator's counters."""
        if not self.saw_everything:
            reset(device)
            return
        count = self.hide(self.count_allocations)
        before = count(device)
        reset(device)
        after = count(device)
        if before is not None and after is not None and after < before:
            self.forgotten[device] = self.forgotten.get(device, 0) + before - after

    def finish(self) -> None:
        """Notes the weights that are still there, and stops watching."""
        if self.saw_everything:
            self.hide(self.note_survivors)()
        self.pid = 0

    def list_objects(self) -> list[Any]:
        """Leaves out those that a warm interpreter has frozen. They are its packages', and too many for every fork."""
        objects = gc.get_objects()
        if any(found is self for found in objects):
            return objects
        gc.unfreeze()  # the job has frozen its own objects, and this one with them
        return gc.get_objects()

    def note_survivors(self) -> None:
        modules = list_subclasses(self.torch.nn.Module)
        parameters = list_subclasses(self.torch.nn.Parameter)
        tensors: list[Any] = []
        for found in self.list_objects():
            if type(found) in modules:
                tensors.extend(list_own_tensors(found))
            elif type(found) in parameters:
                tensors.append(found)
        self.note(tensors, is_sure=True)
        self.final_counts = {device: self.count_allocations(device) for device in list(self.sightings)}

    def read(self, device: int, traces: list[list[dict[str, Any]]]) -> int | None:
        """Returns the bytes on a device, or None if it had no weights or they are not certain.

        traces has the newest events of each device, from after finish. It may be empty.
        """
        if not self.saw_everything or device not in self.final_counts:
            return None
        allocations = self.count_allocations(device)
        if allocations != self.final_counts[device]:  # another thread is still at work
            return None
        return count_weights(self.sightings[device], traces[device] if traces else [], allocations)
