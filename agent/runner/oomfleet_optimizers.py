"""Notes when a job's optimizers make their state, and how much training follows. The runner and the recorder share it."""

import collections.abc
import functools
import itertools
import sys
import weakref
from typing import Any

from oomfleet_inputs import hide, skip_compiling

# How far to look for tensors below an optimizer: its attributes, a state for each parameter, and lists or objects there.
MAX_STATE_DEPTH = 6
# A longer list is a log, and no state.
MAX_STATE_LIST_ITEMS = 4096


class OptimizerHistory:
    """What one optimizer has done. It outlives the optimizer, and keeps no tensor alive."""

    def __init__(self, parameters: "set[int]", passes: int) -> None:
        # The ids of its parameters.
        self.parameters = parameters
        self.steps = 0
        # The most that its tensors have held between steps; None before its first step.
        self.most_bytes: int | None = None
        # The job's backward passes up to its last step, or up to its creation.
        self.passes_at_step = passes
        # These are about the last step that made state: its number, and the job's backward passes up to it.
        self.state_step = 0
        self.passes_at_state = 0
        # The backward passes whose gradients that step used.
        self.cycle = 0

    def describe(self, passes: int) -> "dict[str, Any]":
        """Takes the number of all of the job's backward passes."""
        if not self.state_step:
            return {"has_stepped": self.steps > 0}
        return {
            "has_stepped": True,
            "made_state": True,
            "cycle": self.cycle,
            "passes_after": passes - self.passes_at_state,
            "steps_after": self.steps - self.state_step,
        }


class OptimizerWatch:
    """Follows every subclass of torch.optim.Optimizer. It allocates nothing, so the job allocates as without it."""

    def __init__(self, torch: Any) -> None:
        self.torch = torch
        self.passes = 0
        self.histories: list[OptimizerHistory] = []
        self.living: weakref.WeakKeyDictionary[Any, OptimizerHistory] = weakref.WeakKeyDictionary()

    def start(self) -> None:
        module = sys.modules["torch.optim.optimizer"]
        module.register_optimizer_step_pre_hook(hide(self.torch, self.begin_step))
        module.register_optimizer_step_post_hook(hide(self.torch, self.end_step))
        module.Optimizer.__init__ = self.watch_creation(module.Optimizer.__init__)
        self.torch.autograd.backward = self.watch_passes(self.torch.autograd.backward)

    def watch_creation(self, create: Any) -> Any:
        note = hide(self.torch, self.find_history)

        @functools.wraps(create)
        def __init__(optimizer: Any, /, *args: Any, **options: Any) -> None:
            create(optimizer, *args, **options)
            note(optimizer)

        skip_compiling(self.torch, __init__)
        return __init__

    def watch_passes(self, run_pass: Any) -> Any:
        count = hide(self.torch, self.count_pass)

        @functools.wraps(run_pass)
        def backward(*args: Any, **options: Any) -> Any:
            count()
            return run_pass(*args, **options)

        skip_compiling(self.torch, backward)
        return backward

    def count_pass(self) -> None:
        """Leaves out the passes that a checkpoint runs within another."""
        if self.torch._C._current_graph_task_id() == -1:
            self.passes += 1

    def find_history(self, optimizer: Any) -> OptimizerHistory:
        """An optimizer that was copied or unpickled gets its history at its first step."""
        if optimizer not in self.living:
            history = OptimizerHistory(list_parameter_ids(optimizer), self.passes)
            self.living[optimizer] = history
            self.histories.append(history)
        return self.living[optimizer]

    def begin_step(self, optimizer: Any, *_: Any) -> None:
        history = self.find_history(optimizer)
        if history.most_bytes is None:
            history.most_bytes = self.count_bytes(vars(optimizer), MAX_STATE_DEPTH, set())
            history.parameters |= list_parameter_ids(optimizer)

    def end_step(self, optimizer: Any, *_: Any) -> None:
        history = self.find_history(optimizer)
        cycle = self.passes - history.passes_at_step
        history.passes_at_step = self.passes

        # A subclass that calls the step of its base class comes here twice for the same gradients.
        is_repeated = cycle == 0 and history.cycle > 0
        if not is_repeated:
            history.steps += 1

        held = self.count_bytes(vars(optimizer), MAX_STATE_DEPTH, set())
        if held > (history.most_bytes or 0):
            history.most_bytes = held
            history.state_step = history.steps
            history.passes_at_state = self.passes
            history.cycle = cycle or history.cycle

    def count_bytes(self, value: Any, depth: int, seen: "set[int]") -> int:
        """Returns the bytes of the tensors on the GPU within a value. Single numbers do not count."""
        if isinstance(value, self.torch.Tensor):
            return int(value.numel() * value.element_size()) if value.is_cuda and value.dim() > 0 else 0
        if depth == 0 or id(value) in seen or callable(value):
            return 0

        items: collections.abc.Iterable[Any]
        if isinstance(value, dict):
            items = value.values()
        elif isinstance(value, (list, tuple, collections.deque)):
            items = itertools.islice(value, MAX_STATE_LIST_ITEMS)
        elif isinstance(value, type(sys)):
            return 0
        else:
            items = getattr(value, "__dict__", {}).values()
        seen.add(id(value))
        return sum(self.count_bytes(item, depth - 1, seen) for item in list(items))

    def describe(self) -> "list[dict[str, Any]]":
        """Returns what package recording reads as Optimizers, each different one once.

        It leaves out an optimizer that never stepped if others have stepped its parameters, as when a library wraps or
        replaces the job's own.
        """
        stepped = set().union(*(history.parameters for history in self.histories if history.steps))
        kept = [history for history in self.histories if history.steps or not history.parameters <= stepped]
        notes = (tuple(history.describe(self.passes).items()) for history in kept)
        return [dict(note) for note in dict.fromkeys(notes)]


def list_parameter_ids(optimizer: Any) -> "set[int]":
    return {id(parameter) for group in optimizer.param_groups for parameter in group["params"]}
