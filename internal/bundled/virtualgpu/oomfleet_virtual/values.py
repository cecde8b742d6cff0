"""Watches every torch function, so that a script finds true masks, lengths and indices on a card that computes nothing.

Each function first runs on the virtual GPU, which makes the real allocations. If its tensors are small, it then runs on
the processor too. Every other result is made up, and a line that reads one is reported.
"""

from __future__ import annotations

import contextlib
import ctypes
import functools
import numbers
import re
import sys
import threading
from collections.abc import Callable, Iterable
from dataclasses import dataclass
from typing import Any

import torch
from torch import Tensor
from torch.nn.parameter import is_lazy

from . import caught, host, made_up, probes, redraws, sites
from .names import COMPARISONS, ELEMENTWISE, RANDOM
from .reads import IS_COMPARED, Reads, note_site
from .reports import find_frame, report_line

Function = Callable[..., Any]

# Functions that neither read nor write values, or that must not run twice.
IGNORED = re.compile(
    r"__(get|set|len|hash|deepcopy|reduce_ex|setstate|iter|dlpack\w*)__|size|dim|stride|numel|element_size|is_(?!nonzero)\w+|data_ptr"
    r"|view|permute|transpose|(un)?squeeze|expand|t|split|chunk|unbind|detach_?|(untyped_)?storage\w*|backward|grad|requires_grad_"
    r"|record_stream|share_memory_|pin_memory|register_\w+|retain_grad|_set_grad_enabled|_assert\w*"
)
READS = {"item", "tolist", "numpy", "__array__", "__float__", "__int__", "__index__", "__bool__", "is_nonzero", "equal", "allclose", "__contains__"}
PRINTS = {"__repr__", "__format__"}
INDEXING = {"__getitem__", "__setitem__"}
# Functions whose result has a size that depends on values.
MASKING = {"nonzero", "argwhere", "where", "masked_select", "masked_scatter", "masked_scatter_", "index_put", "index_put_", *INDEXING}
COUNTING = {"unique", "unique_consecutive", "repeat_interleave", "bincount", "one_hot"}
# Functions that drop some elements inside their own kernels. They are taken to keep all.
FILTERING = {"isin", "coalesce", "to_sparse", "nms"}
# Functions that choose positions. Unknown scores are taken to be random, which spreads tokens evenly over experts.
CHOOSING = {"argmax", "argmin", "argsort", "sort", "topk", "multinomial", "max", "min"}
# Functions that only turn made-up floats into other ones. Beyond a few elements, computing them would just cost time.
ARITHMETIC = re.compile(r"linear|addmm|b?mm|matmul|scaled_dot_product_attention|(layer|rms)_norm|[sg][ie]lu|relu|tanh|rsqrt|(__)?r?(add|sub|mul|pow|neg|matmul)(__)?")
MAX_ARITHMETIC = 64
# The tests by which transformers ends a text, or cuts Whisper's at timestamps. No made-up token passes them.
ENDS_OF_TEXT = {"isin": "/generation/stopping_criteria.py", "ge": "/whisper/generation_whisper.py"}
# Functions that give floats, but only whole ones.
ROUNDING = {"round", "floor", "ceil", "trunc", "sign", "bernoulli"}
# Unknown values are taken to be finite, and to pass the checks of torch.distributions.
FINITE = {"isnan": False, "isinf": False, "isneginf": False, "isposinf": False, "isfinite": True, "_is_all_true": True}
IN_PLACE = re.compile(r"__setitem__|__i(add|sub|mul|truediv|div|floordiv|mod|pow|and|or|xor|[lr]shift)__|.*[^_]_")
# Functions that do not read their first tensor's values.
OVERWRITING = re.compile(r"zero_|fill_|copy_|(trunc_)?normal_|uniform_|random_|\w+_like|new_\w+")


class Answer(ctypes.Structure):
    """Answer in memory.c."""

    _fields_ = (("count", ctypes.c_int64), ("flag", ctypes.c_int64), ("reads", ctypes.c_int64))


FROM_MEMORY = -1


class Answers(threading.local):
    """Holds the Answer that memory.c uses in the current thread."""

    def __init__(self, library: ctypes.CDLL) -> None:
        self.library = library
        self.shared = Answer.in_dll(library, "virtual_answer")
        self.current = self.shared

    def use_own(self) -> None:
        use_own_answer = ctypes.CFUNCTYPE(ctypes.POINTER(Answer))(("virtual_use_own_answer", self.library))
        self.current = use_own_answer().contents


@dataclass(frozen=True)
class Traits:
    name: str
    ignored: bool
    in_place: bool
    random: bool
    overwrites: bool
    computable: bool
    # Its reads from the card are copies, or checks for an error that is taken not to occur, or a DTensor's random seed.
    copies: bool
    checks: bool
    # It treats a large first tensor like any other: it neither reads it, nor chooses from it, nor ignores its values.
    is_ordinary: bool
    is_arithmetic: bool


@functools.lru_cache(maxsize=4096)
def describe(name: str, module: str) -> Traits:
    name = name.partition(".")[0]  # an operator's overload
    is_collective = module.startswith(("torch.distributed", "torch._ops.c10d", "torch._ops._c10d"))
    copies = name in ("to", "cpu", "copy_", "type", "type_as", "tensor", "as_tensor", "new_tensor")
    checks = bool(re.search("linalg|svd|det|inverse|cholesky|solve|qr|lu_|(normal|uniform)_$", name))
    overwrites = bool(OVERWRITING.fullmatch(name))
    is_special = any(name in names for names in (READS, PRINTS, MASKING - INDEXING, COUNTING, FILTERING, CHOOSING, FINITE))
    return Traits(
        name,
        ignored=is_collective or bool(IGNORED.fullmatch(name)),
        in_place=bool(IN_PLACE.fullmatch(name)),
        random=bool(RANDOM.search(name)),
        overwrites=overwrites,
        computable=not (name.startswith(("_foreach", "_fused", "_amp", "resize", "set_")) or "empty" in name or module.startswith("torch._ops") and name != "nms"),
        copies=copies,
        checks=checks,
        is_ordinary=not (is_special or copies or checks or overwrites),
        is_arithmetic=bool(ARITHMETIC.fullmatch(name)),
    )


def find_tensors(values: Iterable[Any], found: list[Tensor]) -> list[Tensor]:
    for value in values:
        if isinstance(value, Tensor):
            found.append(value)
        elif isinstance(value, (tuple, list)):
            find_tensors(value, found)
        elif isinstance(value, slice):
            find_tensors((value.start, value.stop), found)
    return found


def list_sources_on_card(traits: Traits, inputs: list[Tensor]) -> list[Tensor]:
    """Returns the tensors on the card whose values a function reads. new_tensor, for example, does not read its own."""
    read = inputs[1:] if traits.overwrites else inputs
    return [tensor for tensor in read if tensor.is_cuda]


def is_large(tensor: Tensor) -> bool:
    return bool(tensor.numel() > host.MAX_FLOATS and tensor.is_cuda and tensor.is_floating_point())


def is_new_score(result: Tensor, inputs: list[Tensor]) -> bool:
    """Returns whether a result is a single number that does not come from another single float."""
    return result.dim() == 0 and not any(tensor.dim() == 0 and tensor.is_floating_point() for tensor in inputs)


def is_kept_score(result: Tensor, inputs: list[Tensor]) -> bool:
    """Returns whether a library computes with a score in a test run.

    The score gets its value then. If that waited until it is compared, an older score could get the newer value.
    """
    is_derived = made_up.IS_TEST and result.dim() == 0 and not is_new_score(result, inputs)
    return bool(is_derived and not sites.is_users(find_frame().f_code.co_filename))


def ignores_numbers(name: str, inputs: list[Tensor]) -> bool:
    """Returns whether no number beside these tensors changes a result's size. A fraction would widen integers."""
    if not ELEMENTWISE.fullmatch(name):
        return False
    return inputs[0].is_floating_point() or bool(COMPARISONS.fullmatch(name))


class Values(torch.overrides.TorchFunctionMode):
    def __init__(self, answers: Answers) -> None:
        super().__init__()
        self.answers, self.knowledge, self.randomness = answers, host.Knowledge(), host.CardRandomness()
        self.reads = Reads(self.knowledge)

    def __torch_function__(self, func: Function, types: Any, args: tuple[Any, ...] = (), kwargs: dict[str, Any] | None = None) -> Any:
        kwargs = kwargs or {}
        if is_compiling() or getattr(func, "__name__", "") == "__get__":
            return func(*args, **kwargs)
        if not torch.cuda._initialized and "device" not in kwargs and func not in MOVES:
            return self.run_before_card(func, args, kwargs)
        traits = describe(getattr(func, "__name__", ""), getattr(func, "__module__", None) or "")
        if is_tracing() or args and is_lazy(args[0]):  # a lazy module's parameter has no values yet, and refuses to tell its size
            return func(*args, **kwargs)
        if traits.ignored:
            if traits.name in ("backward", "grad", "view", "split", "chunk", "expand"):
                inputs = find_tensors(args, [])
                self.note_use(traits.name, args, inputs)
                if traits.name not in ("backward", "grad") and not all(map(self.knowledge.is_known, inputs[1:])) and self.reads.note(inputs[1:]):
                    note_site("size")
            elif traits.name == "storage_offset" and sys._getframe(1).f_code.co_name == "_reduce_ex_internal" and not self.knowledge.is_known(args[0]):
                note_site("read")  # torch.save
            return func(*args, **kwargs)
        if traits.name in PRINTS:  # no test run could show what the job does with the text
            if not self.knowledge.is_known(args[0]):
                note_site("read")
            return func(host.on_host(args[0]) if args[0].is_cuda and host.storage_of(args[0]) else args[0], *args[1:], **kwargs)
        if traits.name == "_nested_tensor_from_mask_left_aligned" and args[0].is_cuda:
            report_line("most")
            return False  # nn.TransformerEncoder then keeps its padding: a nested tensor's sizes would come from the card
        inputs = find_tensors(kwargs.values(), find_tensors(args, []))
        if traits.name not in READS:
            self.note_use(traits.name, args, inputs)
        is_short = traits.is_ordinary and inputs and (is_large(inputs[0]) or traits.is_arithmetic and self.has_open_floats(inputs))
        if is_short and all(t.dim() and t.dtype is not torch.bool for t in inputs):
            return self.run_large(traits.name, func, args, kwargs, inputs[0])
        if traits.name in READS:
            return self.read(traits.name, func, args, kwargs)
        result = self.run(traits, func, args, kwargs)
        changed = args[:1] if traits.in_place or kwargs.get("inplace") else [kwargs["out"]] if kwargs.get("out") is not None else None
        if traits.in_place and not args:  # torch.nn.init passes its tensor by name
            changed = inputs[:1]
        outputs = find_tensors(changed or [result], [])
        if outputs and not changed and inputs:
            first = host.storage_of(inputs[0])
            outputs = [] if all(host.storage_of(output) == first for output in outputs) else outputs  # views
        if outputs and outputs[0].is_cuda:
            if not any(tensor.is_cuda for tensor in inputs):
                note_site("use")
            self.compute(traits, lambda values: host.call_on_host(func, values, kwargs), args, inputs, outputs, bool(changed))
        elif outputs and outputs[0].is_cpu and (sources := list_sources_on_card(traits, inputs)):
            self.reads.copy_to_host(sources, outputs[0], traits.copies)
        elif IS_COMPARED and not any(tensor.is_cuda for tensor in (*inputs, *outputs)):
            self.note_host_work(traits.name, inputs, outputs)
        return result

    def note_host_work(self, name: str, inputs: list[Tensor], outputs: list[Tensor]) -> None:
        sites.note_direct("host")
        if all(map(self.knowledge.is_known, inputs)):
            return
        for output in outputs:
            self.knowledge.set_unknown_on_host(output)
        if name in MASKING or name in COUNTING or name in FILTERING:  # the result's size may tell the values
            sites.note("read")

    def run_before_card(self, func: Function, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        """Runs a function before the job has started CUDA."""
        result = func(*args, **kwargs)
        if IS_COMPARED and isinstance(result, Tensor) and not torch.cuda._initialized:
            sites.note_direct("host")
        return result

    def note_use(self, name: str, args: tuple[Any, ...], inputs: list[Tensor]) -> None:
        if not IS_COMPARED or not any(tensor.is_cuda for tensor in inputs):
            return
        if name in MASKING and not all(tensor.is_cuda or self.knowledge.is_known(tensor) for tensor in inputs):
            sites.note("size")  # the mask may be on the host, and so keeps what it happens to select
        if ignores_numbers(name, inputs) and not all(map(self.knowledge.is_known, inputs)):
            sites.note_direct("elementwise", otherwise="use")
            return
        keys = (args[1] if type(args[1]) is tuple else args[1:]) if name == "__getitem__" else [None]
        is_view = all(isinstance(key, numbers.Integral) for key in keys) and not self.knowledge.is_known(args[0])
        sites.note("view" if is_view else "use")

    def has_open_floats(self, inputs: list[Tensor]) -> bool:
        return any(tensor.numel() > MAX_ARITHMETIC and self.knowledge.is_open(tensor) for tensor in inputs)

    def run_large(self, name: str, func: Function, args: tuple[Any, ...], kwargs: dict[str, Any], first: Tensor) -> Any:
        """Runs a function of a tensor that is too large to be known, or arithmetic on made-up floats. Most of a job's calls take this short way."""
        answer = self.answers.current
        reads, before = answer.reads, answer.count
        answer.count, answer.flag = 0, True
        try:
            result = func(*args, **kwargs)
        finally:
            answer.count = before
        if answer.reads != reads:
            report_line("value")
        for output in find_tensors([result], []):
            if not is_large(output) and output.is_cuda and not output._is_view():
                self.knowledge.set(output, False)
                made_up.fill_placeholder(output, find_most(name, first, output))
        return result

    def run(self, traits: Traits, func: Function, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        """Runs a function on the virtual GPU, and supplies the numbers that it reads from the card."""
        answer = self.answers.current
        count = self.predict_size(traits.name, func, args, kwargs) if traits.name in MASKING or traits.name in COUNTING else None
        if traits.name in FILTERING:
            count = count_candidates(traits.name, find_tensors((args, *kwargs.values()), [])[0])
        reads, before = answer.reads, answer.count
        answer.count = FROM_MEMORY if traits.copies else count or 0
        answer.flag = not traits.checks
        # A function like arange(lengths.max()) reads a scalar, which the memory holds. Any other number is not known.
        scalars = [t for t in find_tensors((args, *kwargs.values()), []) if t.is_cuda and t.dim() == 0 and t.dtype is not torch.bool]
        if count is None and scalars and traits.name not in INDEXING:
            answer.count = FROM_MEMORY
        try:
            result = func(*args, **kwargs)
        finally:
            answer.count = before
        if count is None and answer.reads != reads and not (traits.checks or traits.copies):
            if not scalars or traits.name in INDEXING:
                report_line("value")
            elif not all(map(self.knowledge.is_known, scalars)) and self.reads.note(scalars):
                note_site("size")
        if traits.checks and answer.reads != reads:
            note_site("check")
        node = count is not None and getattr(args[0] if traits.in_place else result, "grad_fn", None)
        if node:  # the backward pass applies the same mask
            node.register_prehook(lambda _: setattr(self.answers.current, "count", count))
            node.register_hook(lambda *_: setattr(self.answers.current, "count", 0))
        return result

    def predict_size(self, name: str, func: Function, args: tuple[Any, ...], kwargs: dict[str, Any]) -> int | None:
        """Returns the number that sizes a function's result. An unknown mask selects everything, which is the safe side."""
        tensors = [tensor for tensor in find_tensors((args, *kwargs.values()), []) if tensor.is_cuda]
        if name in ("nonzero", "argwhere") or name == "where" and len(args) + len(kwargs) == 1 or name in COUNTING:
            deciding = tensors[-1:]
        else:
            candidates = [] if name == "where" else find_tensors(args[1:2], [])
            deciding = [t for t in candidates if t.is_cuda and (t.dtype in (torch.bool, torch.uint8) or t.dim() == 0)]
        repeats = args[1] if len(args) > 1 else kwargs.get("repeats", args[0] if args else None)
        if not deciding or name == "repeat_interleave" and repeats is not deciding[0]:
            return None
        tensor = deciding[0]
        known, is_index = all(map(self.knowledge.is_known, deciding)), tensor.dim() == 0 and tensor.dtype is not torch.bool
        # A scalar that is written through a mask, or a position that is only looked up, changes no size.
        fills = name == "__setitem__" and not (isinstance(args[2], Tensor) and args[2].numel() > 1) and isinstance(args[1], Tensor)
        if fills and not is_index or name == "one_hot" and (len(args) > 1 or kwargs):
            return None
        is_readable = host.is_small(tensor) and host.storage_of(tensor)
        if not known and (is_index or name in COUNTING):
            if is_readable:
                if self.reads.note(deciding) and (name == "repeat_interleave" or name == "one_hot"):
                    note_site("size")
            else:
                report_line("value")
        elif not known:
            is_guess = name != "masked_scatter" and report_line("most")
            if is_guess:
                note_site("filter")
            return made_up.count_selected(tensor) if is_guess and not IN_PLACE.fullmatch(name) else int(tensor.numel())
        if not is_readable:
            return int(tensor.numel())
        values = host.on_host(tensor)
        if name in ("unique", "unique_consecutive"):
            return len(find_tensors([host.call_on_host(func, args, kwargs)], [])[0])
        if name in ("bincount", "one_hot"):
            return FROM_MEMORY if values.numel() == 0 else max(0, int(values.max()))
        return FROM_MEMORY if is_index and name not in COUNTING else int(values.sum() if name == "repeat_interleave" else values.count_nonzero())

    def compute(self, traits: Traits, call: Function, args: tuple[Any, ...], inputs: list[Tensor], outputs: list[Tensor], in_place: bool) -> None:
        """Fills the results on the card, and notes whether they are true."""
        knowledge, first = self.knowledge, outputs[0]
        done = known = settled = False
        read = inputs[1:] if traits.overwrites and (not in_place or host.covers_storage(first)) else inputs
        if traits.computable and all(map(host.is_small, outputs)):
            known = all(map(knowledge.is_known, read))
            with contextlib.suppress(Exception), self.randomness.use() if traits.random else contextlib.nullcontext():
                result = None
                if traits.name in FINITE and not known:
                    if traits.name != "_is_all_true" and sites.is_users(find_frame().f_code.co_filename):
                        note_site("filter")  # so that a test of the result counts as a read
                    result, known = torch.tensor(FINITE[traits.name], device="cpu"), True
                elif traits.name in ENDS_OF_TEXT and not known and find_frame().f_code.co_filename.endswith(ENDS_OF_TEXT[traits.name]):
                    report_line("limit")
                    note_site("filter")
                    result, known = torch.tensor(False, device="cpu"), True
                elif traits.name == "any" and not known and (loop := redraws.find_loop()):
                    result = torch.tensor(redraws.draws_again(loop, inputs[0].numel()), device="cpu")
                    known = True
                elif traits.name == "nms":
                    result = torch.arange(len(first), device="cpu")
                elif traits.name in MASKING and not known and not in_place and (traits.name != "where" or len(args) == 1):
                    args = host.replace_masks(traits.name, args, knowledge.is_known, made_up.count_selected)
                    result = call(args) if all(host.is_small(tensor, known) for tensor in (*find_tensors(args, []), *outputs)) else None
                elif traits.name in CHOOSING and not outputs[-1].is_floating_point() and knowledge.is_open(inputs[0]):
                    if inputs[0].numel() <= 16 * host.MAX_INTEGERS:
                        result = call((made_up.make_scores(inputs[0].shape, self.reads.count, traits.name != "multinomial"), *args[1:]))
                elif all(host.is_small(tensor, known) for tensor in (*read, *outputs)):
                    is_discrete = not first.is_floating_point() or traits.name in ROUNDING
                    if not known and (is_discrete or is_kept_score(first, read)):
                        self.reads.settle(read)
                    result = host.on_host(args[0]) if traits.name in ("cuda", "to") else call(args)
                    done, settled = in_place, traits.name in ROUNDING
                if result is not None and not in_place:
                    for output, value in zip(outputs, find_tensors([result], [])):
                        host.on_host(output).copy_(value)
                    done = True
                settled = settled or not any(map(knowledge.is_open, read))
        if made_up.IS_TEST and is_new_score(first, read) and traits.name not in ROUNDING:
            settled = False  # so that an accuracy rises or falls, as a loss does
        for output in outputs:
            knowledge.set(output, done and known, done and settled and output.is_floating_point())
            if not done and not in_place:
                made_up.fill_placeholder(output, find_most(traits.name, read[0], output) if read and traits.computable else 0)

    def read(self, name: str, func: Function, args: tuple[Any, ...], kwargs: dict[str, Any]) -> Any:
        """Runs a function that turns a tensor into a Python value."""
        inputs = find_tensors(args, [])
        if not any(tensor.is_cuda for tensor in inputs):
            if not all(map(self.knowledge.is_known, inputs)):
                note_site("read")
            return func(*args, **kwargs)
        is_tied = name in ("equal", "allclose") and len(inputs) == 2 and host.is_same(*inputs)  # a test for tied weights
        if not is_tied and not all(map(self.knowledge.is_known, inputs)) and self.reads.note(inputs) and len(inputs) == 1:
            self.reads.settle(inputs)
        answer = self.answers.current
        before, answer.count = answer.count, FROM_MEMORY
        try:
            result = func(*args, **kwargs)
        finally:
            answer.count = before
        if name in ("tolist", "numpy", "equal", "allclose", "__contains__") and all(host.is_small(t) and host.storage_of(t) for t in inputs):
            result = host.call_on_host(func, args, kwargs)
            result = result.copy() if name == "numpy" else result
        elif name in ("tolist", "numpy", "item", "__float__") and self.knowledge.is_open(inputs[0]):  # too large to settle, or a DTensor
            result = func(self.reads.make_copy(inputs[0]), *args[1:], **kwargs)
        return is_tied or result


def find_most(name: str, first: Tensor, output: Tensor) -> int:
    """Returns the largest integer that a function can give: a count or a position if it reduces its input, and otherwise 1."""
    if not made_up.IS_TEST or output.is_floating_point():
        return 0
    reduced = first.numel() // max(1, output.numel())
    return int(reduced if name in ("sum", "count_nonzero") else reduced - 1 if name in ("argmax", "argmin", "max", "min") and first.is_floating_point() else 1)


def count_candidates(name: str, tensor: Tensor) -> int:
    """Returns the most that a filtering function can keep. Only isin's result has the same size whatever it keeps."""
    if name != "isin" and tensor.is_cuda:
        report_line("most")
        note_site("filter")
    return int(tensor._nnz() if tensor.is_sparse else len(tensor) if name == "nms" else tensor.numel())


def is_tracing() -> bool:
    """Returns whether a compiler runs functions on fake tensors. Older releases do that for the backward pass without is_compiling."""
    return bool(torch._C._len_torch_dispatch_stack() and torch._guards.detect_fake_mode())


is_compiling: Callable[[], bool] = getattr(getattr(torch, "compiler", None), "is_compiling", None) or torch._utils.is_compiling
# Functions that may be the first to use the card.
MOVES = (Tensor.to, Tensor.cuda, Tensor.type)


class Engine:
    """Autograd's engine, with the mode active inside it: checkpointed layers run again during the backward pass."""

    def __init__(self, engine: Any, mode: Values) -> None:
        self.engine, self.mode = engine, mode

    def __getattr__(self, name: str) -> Any:
        return getattr(self.engine, name)

    def run_backward(self, *args: Any, **kwargs: Any) -> Any:
        answer = self.mode.answers.shared
        before, answer.count, answer.flag = answer.count, 0, True
        try:
            with self.mode:
                return self.engine.run_backward(*args, **kwargs)
        finally:
            answer.count = before


def install(library: ctypes.CDLL) -> None:
    """Watches this thread from now on, the backward pass, and threads that start later."""
    mode = Values(Answers(library))
    torch.autograd.Variable._execution_engine = Engine(torch.autograd.Variable._execution_engine, mode)
    run_thread = threading.Thread._bootstrap_inner  # type: ignore[attr-defined]

    def run_watched_thread(thread: threading.Thread) -> None:
        mode.answers.use_own()
        with mode:
            run_thread(thread)

    threading.Thread._bootstrap_inner = run_watched_thread  # type: ignore[attr-defined]
    # The fused paths of nn.Transformer step aside for any mode, which would change the allocations.
    is_overridden = torch.overrides.has_torch_function

    def has_torch_function(values: Iterable[Any]) -> bool:
        is_subclass = any(value is not None and type(value) not in (Tensor, torch.nn.Parameter) for value in values)
        return is_overridden(values) and (is_subclass or torch._C._len_torch_function_stack() > 1)

    torch.overrides.has_torch_function = has_torch_function
    if IS_COMPARED:
        probes.is_compiling = is_compiling
        probes.is_known = mode.knowledge.is_known
        sites.watch_files()  # an earlier process of the job may have read values
        caught.watch_printed_errors()
    mode.__enter__()
