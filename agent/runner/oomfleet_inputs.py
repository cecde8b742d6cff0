"""Notes the shapes of the inputs of a job's outermost modules. The runner and the recorder share it."""

import collections.abc
import itertools
import sys
import threading
from typing import Any

# More calls than this have more allocations than a recording holds.
MAX_MODULE_CALLS = 200_000
# How far to look into arguments such as dictionaries of lists.
MAX_ARGUMENT_DEPTH = 3
MAX_ARGUMENT_ITEMS = 64


def skip_compiling(torch: Any, function: Any) -> None:
    """Keeps torch.compile from taking a call of the function for a new piece of the job."""
    frames = torch._C._dynamo.eval_frame
    if hasattr(frames, "skip_code"):  # before torch 2.7
        frames.skip_code(function.__code__)
    else:
        strategy = frames._FrameExecStrategy(frames._FrameAction.SKIP, frames._FrameAction.DEFAULT)
        frames.set_code_exec_strategy(function.__code__, strategy)


def hide(torch: Any, look: Any) -> Any:
    """Returns a function that calls look unseen by torch.compile and tensor subclasses, and raises nothing."""
    core = torch._C
    set_compiler = core._dynamo.eval_frame.set_eval_frame

    def hidden(*args: Any) -> Any:
        compiler = set_compiler(None)
        try:
            with core.DisableTorchFunction():
                return look(*args)
        except Exception:  # noqa: BLE001  the job goes on, and this call is left out
            return None
        finally:
            set_compiler(compiler)

    skip_compiling(torch, hidden)
    return hidden


def snapshot_allocator(torch: Any) -> Any:
    """Returns the allocator's snapshot.

    That asks torch._inductor for the stacks of compiled code. In a job that compiled nothing, it would import it, which
    takes seconds.
    """
    attributes, stand_in = vars(torch), object()
    attributes.setdefault("_inductor", stand_in)
    try:
        return torch.cuda.memory._snapshot()
    finally:
        if attributes["_inductor"] is stand_in:
            del attributes["_inductor"]


class InputWatch:
    """Fills calls with what package recording reads as a Call.

    It keeps no tensor alive and allocates none, so the job allocates as it would without it. torch.compile sees only
    that it passes each call on.
    """

    def __init__(self, torch: Any) -> None:
        self.torch = torch
        self.calls: list[dict[str, Any]] = []
        self.thread = threading.local()
        # The allocations that were counted before the job reset the counters.
        self.forgotten = 0

    def start(self) -> None:
        core = self.torch._C
        self.torch.nn.Module.__call__ = self.watch_calls(self.torch.nn.Module.__call__)
        for name in ("_cuda_resetAccumulatedMemoryStats", "_accelerator_resetAccumulatedStats"):
            if hasattr(core, name):
                setattr(core, name, self.watch_resets(getattr(core, name)))

    def watch_calls(self, call: Any) -> Any:
        compiler = getattr(self.torch, "compiler", None)
        is_traced = getattr(compiler, "is_dynamo_compiling", None) or self.torch._utils.is_compiling
        thread, describe, keep = self.thread, hide(self.torch, self.describe), hide(self.torch, self.keep)

        def __call__(module: Any, /, *args: Any, **options: Any) -> Any:
            if is_traced() or getattr(thread, "is_in_module", False):
                return call(module, *args, **options)
            described = describe(module, args, options)
            thread.is_in_module = True
            try:
                return call(module, *args, **options)
            finally:
                thread.is_in_module = False
                keep(described)

        skip_compiling(self.torch, __call__)
        return __call__

    def watch_resets(self, reset: Any) -> Any:
        count = hide(self.torch, self.count_allocations)

        def reset_and_count(*args: Any) -> None:
            before = count() or 0
            reset(*args)
            self.forgotten += before - (count() or 0)

        return reset_and_count

    def count_allocations(self) -> int:
        """An agent shows a job only one GPU."""
        if not self.torch.cuda.is_initialized():
            return 0
        counted: int = self.torch._C._cuda_memoryStats(0)["allocation"]["all"]["allocated"]
        return self.forgotten + counted

    def describe(self, module: Any, args: tuple, options: dict) -> "dict[str, Any] | None":
        """Returns nothing for a call that a tracer makes, or that a backward pass repeats for a checkpoint."""
        core = self.torch._C
        is_repeated = core._current_graph_task_id() != -1
        if is_repeated or core._get_tracing_state() or len(self.calls) >= MAX_MODULE_CALLS:
            return None
        inputs: dict[str, dict[str, Any]] = {}
        for name, value in itertools.chain(enumerate(args), options.items()):
            self.add_inputs(inputs, str(name), value, MAX_ARGUMENT_DEPTH)
        return {
            "position": self.count_allocations(),
            "module": id(module),
            "class": type(module).__name__,
            "gradients": self.torch.is_grad_enabled(),
            "inputs": list(inputs.values()),
        }

    def add_inputs(self, inputs: "dict[str, dict[str, Any]]", name: str, value: Any, depth: int) -> None:
        """The tensors of one rank in a list, such as the images of a batch, count as one with their largest sizes."""
        if isinstance(value, self.torch.Tensor):
            if value.dim() > 0 and not value.is_nested:
                shape = [int(size) for size in value.shape]
                is_integer = not value.is_floating_point() and not value.is_complex()
                name = sys.intern(f"{name}/{len(shape)}")
                known = inputs.setdefault(name, {"name": name, "is_integer": is_integer, "shape": shape})
                known["shape"] = list(map(max, known["shape"], shape))
        elif depth > 0 and isinstance(value, collections.abc.Mapping):
            for key, item in itertools.islice(value.items(), MAX_ARGUMENT_ITEMS):
                self.add_inputs(inputs, f"{name}.{key}", item, depth - 1)
        elif depth > 0 and isinstance(value, (list, tuple)):
            for item in value[:MAX_ARGUMENT_ITEMS]:
                self.add_inputs(inputs, name, item, depth - 1)

    def keep(self, call: "dict[str, Any] | None") -> None:
        """Leaves out a call that allocated nothing on the GPU, such as that of a transform on the CPU."""
        if call and self.count_allocations() > call["position"]:
            self.calls.append(call)
