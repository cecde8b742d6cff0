"""One run of a workload, in its own process."""

import contextlib
import functools
import importlib
import importlib.machinery
import json
import math
import os
import pickle
import sys
import threading
import time
import traceback
from typing import Any

from oomfleet_card import VIRTUAL, explain_missing_device, open_card
from oomfleet_departures import garbage_watch
from oomfleet_esmfold import run_esmfold, run_esmfold2
from oomfleet_events import MAX_TRACE_ENTRIES, emit, send_trace
from oomfleet_gpu import (
    LargestFall,
    RaisedOOMs,
    cap_fraction,
    read_counters,
    report_to_agent,
)
from oomfleet_inputs import InputWatch, snapshot_allocator
from oomfleet_optimizers import OptimizerWatch
from oomfleet_settings import SettingsWatch

# The first forward pass of a process also loads kernels, for a second or more. A pass shorter than this is timed again.
REPEAT_BELOW_SECONDS = 20
# A process adds up to 10 MiB more to a card's use than the driver charges it. Any other difference is a neighbour's.
OWN_USE_SLACK = 16 << 20
SAMPLE_SECONDS = 0.05
CHECK_SIDE = 2048  # a matrix of float32 is 16 MiB


def run_check(run, torch):
    """The product of two matrices of ones. Each number of it is CHECK_SIDE, exactly: every partial sum is a whole number below 2^24."""
    ones = torch.ones(CHECK_SIDE, CHECK_SIDE, device=run.device, dtype=torch.float32)
    run.phase("forward")
    product = ones @ ones
    wrong = 0 if VIRTUAL else int((product != CHECK_SIDE).sum())
    if wrong:
        raise RuntimeError(f"{wrong} of {CHECK_SIDE * CHECK_SIDE} numbers came out wrong")
    return product


class Run:
    """What a workload gets: its axes and parameters, the device, and phase() to say how far it is."""

    def __init__(self, request, torch, card, used_before):
        self.id, self.params = request["id"], request["workload"].get("params") or {}
        self.seq_len, self.batch, self.chunk_size = request["seq_len"], request["batch"], request.get("chunk_size", 0)
        self.device, self.weights, self.dtypes = "cuda:0", None, {}
        self.keep = None  # what must outlive the workload's function, so that a trace ends with it alive
        self.reference, self.tolerance = None, 0.05  # another way to the same output, and how far the two may differ
        self.quota = request.get("quota_bytes") or 0
        self.now, self._torch, self._card, self._before = "start", torch, card, used_before
        self._meters, self._peak = {}, 0
        self._fall = LargestFall()
        self.forward_began, self.repeat = None, None  # repeat does the forward pass once more

    def phase(self, name):
        """Marks that a phase is over ("load": the weights are on the card) or begins ("forward")."""
        self._torch.cuda.synchronize()
        self.now = name
        self.read_meters()
        if name == "start":  # a cap is a fraction of this, and NVML's total is larger
            self._meters["device_total_bytes"] = self._torch.cuda.get_device_properties(0).total_memory
        if name == "load":
            stats = self._torch.cuda.memory_stats()
            self._meters["loaded_allocated_bytes"] = stats.get("allocated_bytes.all.current", 0)
            self._meters["loaded_reserved_bytes"] = stats.get("reserved_bytes.all.current", 0)
        emit("phase", id=self.id, phase=name, meters=self._meters)
        if name == "forward" and self.forward_began is None:
            self.forward_began = time.monotonic()

    def read_meters(self):
        """The allocator's counters, and what the card holds more than before this process began."""
        stats = self._torch.cuda.memory_stats()
        meters = self._meters
        meters.update(read_counters(self._torch, 0, stats))
        if self.weights is not None:
            meters["weights_bytes"] = self.weights
        used = self._card.used()
        if used is not None and self._before is not None:
            held, own = used - self._before, self._card.own()
            if own is None:
                self._fall.note(held - stats.get("reserved_bytes.all.current", 0))
                meters["outside_fell_bytes"] = self._fall.bytes
                # Only watch_neighbours has seen what another library took and freed between two phases.
                self._peak = max(self._peak, self._fall.peak + meters["peak_reserved_bytes"])
            elif not 0 <= held - own <= OWN_USE_SLACK:
                held = own
            # What the allocator gave back before this reading was held at the same time as its peak.
            given_back = meters["peak_reserved_bytes"] - stats.get("reserved_bytes.all.current", 0)
            self._peak = max(self._peak, held + given_back)
            if self.now == "start":  # a function that marks no phases is still there when it fails
                meters.setdefault("context_bytes", held)
            meters["process_peak_bytes"] = self._peak
        return meters

    def watch_neighbours(self) -> None:
        """Looks between the phases too, if the driver does not tell our size. It needs the native allocator."""

        def read_allocator() -> list[int]:
            stats = self._torch.cuda.memory_stats(0)
            return [stats.get(key, 0) for key in ("reserved_bytes.all.current", "reserved_bytes.all.allocated")]

        def watch() -> None:
            noted = None
            with contextlib.suppress(Exception):  # the run must not notice
                while self.now not in ("compare", "done"):
                    time.sleep(SAMPLE_SECONDS)
                    if self._card.used() == noted:
                        continue
                    before, used, after = read_allocator(), self._card.used(), read_allocator()
                    if used is not None and before == after:
                        noted = used
                        self._fall.note(used - self._before - after[0])

        if "outside_fell_bytes" in self._meters:
            threading.Thread(target=watch, daemon=True).start()


def tensors_of(value):
    """Every tensor in a nest of dicts, lists, tuples and model outputs."""
    if hasattr(value, "is_floating_point"):
        yield value
    elif isinstance(value, dict) or hasattr(value, "items"):
        for _, item in value.items():
            yield from tensors_of(item)
    elif isinstance(value, (list, tuple)):
        for item in value:
            yield from tensors_of(item)


class CaughtOutOfMemory(Exception):
    """The workload caught an out-of-memory error and went on."""


class WrongOutput(Exception):
    """The output is finite, and not what its reference run gave."""


def host_copies(output: Any) -> dict[Any, list]:
    """The tensors of an output by its keys, if it has any. They are copies: a reference run may write to the same place."""
    parts = output.items() if hasattr(output, "items") else [(None, output)]
    return {key: [t.detach().to("cpu", copy=True) for t in tensors_of(part)] for key, part in parts}


def difference(got: Any, want: Any) -> float:
    """How far a tensor is from its reference, relative to that; in pieces, since either may be gigabytes."""
    off = size = 0.0
    for a, b in zip(got.flatten().split(1 << 22), want.flatten().split(1 << 22)):
        off += float((a.double() - b.double()).abs().sum())
        size += float(b.double().abs().sum())
    return off / size if size else math.inf if off else 0.0


def compare(run: Run, torch: Any, got: dict[Any, list]) -> str:
    """Holds an output to its reference run, which may leave keys out. Returns how that went, or raises WrongOutput."""
    torch.cuda.set_per_process_memory_fraction(1.0, 0)
    torch.cuda.empty_cache()
    try:
        want = host_copies(run.reference())
    except RuntimeError as error:
        if "out of memory" not in str(error) and "ALLOC_FAILED" not in str(error):
            raise
        return "was not compared: its reference run was out of memory"
    if any([t.shape for t in got.get(key, [])] != [t.shape for t in part] for key, part in want.items()):
        raise WrongOutput("the output has other keys or shapes than its reference run's")
    found = [difference(a, b) for key, part in want.items() for a, b in zip(got.get(key, []), part)]
    if not found or any(map(math.isnan, found)):
        return "was not compared: its reference run gave no finite tensors"
    if max(found) > run.tolerance:
        raise WrongOutput(f"the output differs from its reference run's by {max(found):.2g}, and the tolerance is {run.tolerance:g}: try a smaller chunk size or batch")
    return f"agrees with its reference run to {max(found):.1g}"


@functools.cache
def keep_journal(ending: str) -> None:
    """Loads one of the journal's scripts, if the agent asks for that. It notes which files are used from now on."""
    journal = os.environ.get("OOMFLEET_JOURNAL")
    if journal:
        with open(journal + ending, encoding="utf-8") as script:
            exec(compile(script.read(), script.name, "exec"), {})  # noqa: S102  the agent wrote it


def workload_of(name):
    """ESMFold without gradients; a workload of the user's own as any script of theirs would run, so that it may train. A matrix
    cannot name check or baseline, which have no colon."""
    if name in ("esmfold", "esmfold2"):
        def fold(run, torch):
            with torch.no_grad():
                return (run_esmfold if name == "esmfold" else run_esmfold2)(run, torch)

        return fold
    if name == "check":
        return run_check
    if name == "baseline":  # every run has measured its context by now
        return lambda _run, _torch: None
    keep_journal(".looks.py")
    settings_watch = SettingsWatch()
    settings_watch.watch_variables()
    settings_watch.watch_torch(sys.modules.get("torch"))
    own = own_workload(name)
    return lambda run, _torch: own(run)


def own_workload(name):
    """The function that module:function names. An agent says in $OOMFLEET_WORKLOADS in which folder workloads lie;
    then nothing else is imported, so that a matrix cannot name a function of the interpreter's own libraries."""
    module, _, function = name.partition(":")
    folder = os.environ.get("OOMFLEET_WORKLOADS")
    if folder is None:  # the runner was started by hand
        return getattr(importlib.import_module(module), function)
    top = module.partition(".")[0]
    outside = ModuleNotFoundError(f"the agent's --python-path {folder or '(none)'} has no module {top}: put your workload's module in that folder", name=top)
    if not folder or importlib.machinery.PathFinder.find_spec(top, [folder]) is None:
        raise outside
    found = importlib.import_module(module)
    inside = os.path.join(os.path.realpath(folder), "")
    if not os.path.realpath(getattr(found, "__file__", None) or "/").startswith(inside):  # a module of that name is part of the interpreter
        raise outside
    own = getattr(found, function)
    if not os.path.realpath(getattr(getattr(own, "__code__", None), "co_filename", "/")).startswith(inside):
        raise AttributeError(f"{name} is not a function defined in the agent's --python-path")
    return own


CONFIG_WORDS = ("unrecognized key", "allocator config", "cachingallocator", "allocatorconfig", "max_split_size",
                "garbage_collection_threshold", "roundup_power2", "expandable_segments", "expected a single True/False",
                "error parsing", "per_process_memory_fraction")


def is_bad_setting(phase, error, env):
    """Whether the run was refused because of the environment that its cell asks for, not for want of memory."""
    if phase != "start" or not any(name in env for name in ("PYTORCH_CUDA_ALLOC_CONF", "PYTORCH_ALLOC_CONF")):
        return False
    text = str(error).lower()
    return "out of memory" not in text and any(word.lower() in text for word in CONFIG_WORDS)


def child(request, used_before):
    """One run from first CUDA call to last event. Never returns."""
    began = time.monotonic()
    os.environ.update(request.get("env") or {})
    emit("started", id=request["id"], pid=os.getpid())
    code = 1
    run = None
    try:
        import torch

        run = Run(request, torch, open_card(), used_before)
        problem = explain_missing_device(torch)
        if problem:
            message = f'torch {torch.__version__} finds no CUDA device, and says: "{problem}"'
            emit("fault", id=request["id"], message=message, no_device=True)
            os._exit(1)
        code = guarded_run(request, run, torch, began)
    except BaseException as error:  # everything is reported; the process ends either way
        report_failure(request, run, error, began)
    garbage_watch.check()
    sys.stderr.flush()
    os._exit(code)


def guarded_run(request, run, torch, began):
    torch.cuda.init()
    torch.zeros(0, device=run.device)  # makes the context; zero bytes never reach the allocator
    torch.cuda.synchronize()
    run.phase("start")
    if torch.cuda.get_allocator_backend() == "native":
        report_to_agent(torch.cuda, run._card.used)
        run.watch_neighbours()
    if request.get("record") and torch.cuda.get_allocator_backend() == "native":  # any other raises an error here
        context = "alloc" if request.get("steps") else None
        torch.cuda.memory._record_memory_history(
            enabled="all", context=context, stacks="python", max_entries=MAX_TRACE_ENTRIES
        )
    if request.get("quota_kind") == "allocator" and request.get("quota_bytes"):
        total = torch.cuda.get_device_properties(0).total_memory
        torch.cuda.set_per_process_memory_fraction(cap_fraction(request["quota_bytes"], total), 0)
    raised = RaisedOOMs(torch)
    inputs = InputWatch(torch)
    optimizers = OptimizerWatch(torch)
    if request.get("steps"):
        with contextlib.suppress(AttributeError, KeyError):  # the job's steps are then read from its stacks alone
            inputs.start()
            optimizers.start()
    output = workload_of(request["workload"]["name"])(run, torch)
    torch.cuda.synchronize()
    if raised.count(torch.cuda.memory_stats().get("num_ooms", 0)):
        raise CaughtOutOfMemory
    run.now, ended = "done", time.monotonic()
    meters = run.read_meters()
    if run.forward_began is not None and not VIRTUAL:
        meters["forward_seconds"] = round(ended - run.forward_began, 3)
    seconds = time.monotonic() - began
    if VIRTUAL:
        run.repeat = run.reference = None
    time_again = run.repeat and not run.quota and meters["forward_seconds"] < REPEAT_BELOW_SECONDS
    if run.reference or time_again:
        run.now = "compare"
        emit("phase", id=run.id, phase=run.now, meters=meters)
    snapshot = take_snapshot(torch)
    truncated = send_trace(torch, run.id, snapshot) if request.get("record") else False
    if request.get("steps"):
        write_steps(request["steps"], snapshot, {"calls": inputs.calls, "optimizers": optimizers.describe()})
    # Only now may the check itself allocate: peaks and trace are taken.
    finite = None if VIRTUAL else all(bool(torch.isfinite(t.detach().cpu()).all()) for t in tensors_of(output) if t.is_floating_point())
    compared = ""
    if run.now == "compare" and finite:
        output = host_copies(output) if run.reference else None  # which frees its memory for the next pass
        if time_again:
            meters["forward_seconds"] = time_second_pass(run, torch) or meters["forward_seconds"]
        if run.reference:
            compared = compare(run, torch, output)
        seconds = time.monotonic() - began
    emit("done", id=run.id, compared=compared, meters=meters, output_finite=finite, dtypes=run.dtypes, seconds=seconds,
         settings=settings_of(snapshot), trace_truncated=truncated)
    return 0


def write_steps(path: str, snapshot: dict, watched: dict) -> None:
    """Writes the files from which the agent reads a function's steps. Without a history there is no snapshot."""
    if any(snapshot.get("device_traces") or ()):
        with open(path + ".pickle", "wb") as binary:
            pickle.dump(snapshot, binary, protocol=4)
    with open(path + ".json", "w", encoding="utf-8") as text:
        json.dump(watched, text)


def time_second_pass(run: Run, torch: Any) -> "float | None":
    """The seconds of a forward pass whose kernels are loaded already; None if it runs out of memory."""
    torch.cuda.empty_cache()
    began = time.monotonic()
    try:
        with torch.no_grad():
            run.repeat()
        torch.cuda.synchronize()
    except torch.cuda.OutOfMemoryError:
        return None
    return round(time.monotonic() - began, 3)


def take_snapshot(torch):
    """The allocator's snapshot; the cudaMallocAsync backend has none and keeps no trace."""
    if torch.cuda.get_allocator_backend() != "native":
        return {"allocator_settings": {"backend": torch.cuda.get_allocator_backend()}}
    return snapshot_allocator(torch)


def settings_of(snapshot):
    values = (snapshot.get("allocator_settings") or {}).items()
    return {key: value if isinstance(value, str) else json.dumps(value) for key, value in values}


def report_failure(request, run, error, began):
    phase = run.now if run else "start"
    meters, settings = {}, {}
    try:
        import torch

        if run and phase != "compare" and torch.cuda.is_initialized():  # else meters and trace were sent
            meters = run.read_meters()
            snapshot = take_snapshot(torch)
            settings = settings_of(snapshot)
            if request.get("record"):
                send_trace(torch, run.id, snapshot)
    except BaseException:
        pass  # a broken context cannot be asked; what was read before it broke stands
    emit("failed", id=request["id"], phase=phase, exception=type(error).__name__, message=str(error)[:16000],
         traceback="".join(traceback.format_exception(error))[-4000:], meters=meters, settings=settings,
         seconds=time.monotonic() - began, bad_cell=is_bad_setting(phase, error, request.get("env") or {}))
