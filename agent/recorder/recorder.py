"""Records what a program asks of PyTorch's CUDA allocator, from the first CUDA call to the end.

The program is not changed and knows nothing of it. Each of its processes that
initialises CUDA leaves two files in $OOMFLEET_RECORD_DIR: PID.json, a report that
is there from the beginning on, and PID.pickle, PyTorch's own memory snapshot. The
report's fields are those of Report in package recorder. Whatever goes wrong here
is written into the report, and never stops the program.
"""

from __future__ import annotations

import atexit
import contextlib
import ctypes
import functools
import itertools
import json
import os
import pickle
import signal
import sys
import threading
import time
import uuid
from collections.abc import Callable, Iterator
from types import FrameType
from typing import Any

# isort: off
from oomfleet_gpu import Card, LargestFall, RaisedOOMs, driver_version, list_cards, read_counters, report_to_agent
from oomfleet_inputs import InputWatch, snapshot_allocator
from oomfleet_optimizers import OptimizerWatch
from oomfleet_weights import WeightsMeter

# isort: on

# An event takes some hundred bytes of the host's memory, and twice as much while
# the snapshot is written. Where a run has more events, PyTorch keeps the newest.
MAX_EVENTS = 2_000_000
LOOK_SECONDS = 0.25
SAMPLE_SECONDS = 0.05
# A cap does not count the last pages of expandable segments.
CAP_SLACK = 40 << 20
DEVICE_MAP_MODULES = ("accelerate.utils.modeling", "transformers.modeling_utils", "transformers.integrations.accelerate")


def around(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Has wrapper called in the place of a function, with that function first; nothing where this torch lacks it."""
    inner = getattr(owner, name, None)
    if inner is not None:
        setattr(owner, name, functools.wraps(inner)(lambda *args, **more: wrapper(inner, *args, **more)))


def loaded_driver() -> Any:
    """Returns libcuda if this process has loaded it."""
    try:
        return ctypes.CDLL("libcuda.so.1", mode=os.RTLD_NOLOAD)
    except OSError:
        return None


class OutsideMeter:
    """Finds the most that this process holds of each GPU outside PyTorch's allocator: context, kernels, other libraries."""

    def __init__(self, cuda: Any) -> None:
        self.cuda = cuda
        self.uuids: dict[int, str] = {}
        # By UUID: what the whole GPU used when torch started CUDA, and the most that this process had held until then.
        self.used_before: dict[str, int | None] = {}
        self.early: dict[str, int] = {}
        # By device and by whether it is the whole GPU's difference: the peak, and the reading that was last accounted for.
        self.peaks: dict[tuple[int, bool], int] = {}
        self.last: dict[int, tuple[int, bool]] = {}
        self.falls: dict[int, LargestFall] = {}
        # A child that was forked in the middle of a call would inherit the locks of NVIDIA's libraries.
        self.calling = threading.RLock()
        os.register_at_fork(before=self.calling.acquire, after_in_parent=self.calling.release, after_in_child=self.calling.release)

    @functools.cached_property
    def cards(self) -> dict[str, Card]:
        """Opened by the process that uses CUDA, not by one that it was forked from."""
        return list_cards()

    def sample_early(self) -> None:
        """Watches until torch starts CUDA, for a first stage that uses another library."""
        with contextlib.suppress(Exception):  # later samples meet the same fault, and report it
            while not self.cuda.is_initialized():
                time.sleep(SAMPLE_SECONDS)
                with self.calling:
                    driver = loaded_driver()
                    if driver and not self.used_before and driver.cuDeviceGetCount(ctypes.byref(ctypes.c_int())) == 0:
                        self.early = {name: max(card.own() or 0, self.early.get(name, 0)) for name, card in self.cards.items()}

    def begin(self) -> None:
        with self.calling:
            self.used_before = {name: card.used() for name, card in self.cards.items()}

    def read_agents_card(self) -> int | None:
        """Returns the bytes in use on the GPU of the agent that started this process."""
        with self.calling:
            return self.cards[os.environ["OOMFLEET_CARD"]].used()

    def find_uuid(self, i: int) -> str:
        """Older versions of torch do not tell a device's UUID. Then the driver does, or else CUDA_VISIBLE_DEVICES."""
        found, driver = getattr(self.cuda.get_device_properties(i), "uuid", None), loaded_driver()
        if len(self.cards) == 1:
            return next(iter(self.cards))
        device, raw = ctypes.c_int(), ctypes.create_string_buffer(16)
        if not found and driver and driver.cuDeviceGet(ctypes.byref(device), i) == 0 and driver.cuDeviceGetUuid(raw, device) == 0:
            found = uuid.UUID(bytes=raw.raw)
        if found:
            return f"GPU-{found}"
        visible = os.environ.get("CUDA_VISIBLE_DEVICES", "").replace(",", " ").split()
        entry = visible[i] if i < len(visible) else str(i)
        return next((name for at, name in enumerate(self.cards) if entry == str(at) or name.startswith(entry)), "")

    def read(self, i: int) -> tuple[int, bool] | None:
        """Returns what the process holds of a device, and whether that had to be taken from the whole GPU's use."""
        if i not in self.uuids:
            self.uuids[i] = self.find_uuid(i)
        card, before = self.cards.get(self.uuids[i]), self.used_before.get(self.uuids[i])
        with self.calling:
            if card and (own := card.own()) is not None:
                return own, False
            if card and before is not None and (used := card.used()) is not None:
                return used - before, True
        return None

    def read_allocator(self, i: int) -> list[int]:
        stats = self.cuda.memory_stats(i)
        return [stats.get(key, 0) for key in ("reserved_bytes.all.current", "reserved_bytes.all.allocated", "num_alloc_retries")]

    def sample(self, i: int) -> None:
        """A reading counts only if the allocator neither took nor returned memory around it."""
        if self.read(i) == self.last.get(i):  # the usual case, which holds the interpreter's lock least
            return
        before, reading, after = self.read_allocator(i), self.read(i), self.read_allocator(i)
        if reading and before == after:
            held, by_difference = self.last[i] = reading
            self.peaks[i, by_difference] = max(held - after[0], self.peaks.get((i, by_difference), 0))
            if by_difference:
                self.falls.setdefault(i, LargestFall()).note(held - after[0])

    def describe(self, i: int, peak_allocated: int) -> dict[str, Any]:
        """Returns a device's part of the report. An early stage could use the room that the allocator took later."""
        self.last.pop(i, None)
        self.sample(i)
        for by_difference in (False, True):
            if (i, by_difference) in self.peaks:
                peak = max(self.peaks[i, by_difference], self.early.get(self.uuids[i], 0) - peak_allocated)
                return {
                    "uuid": self.uuids[i],
                    "outside_allocator_bytes": peak,
                    "outside_by_difference": by_difference,
                    "outside_fell_bytes": self.falls[i].bytes if by_difference else None,
                }
        return {"uuid": self.uuids[i]}


def compiled_cold() -> bool | None:
    """Returns whether torch.compile missed its cache; None if it compiled without one."""
    counters = getattr(sys.modules.get("torch._dynamo.utils"), "counters", {}).get("inductor", {})
    if counters.get("fxgraph_cache_miss"):
        return True
    return None if counters and not counters.get("fxgraph_cache_hit") else False


def find_outermost_frame() -> FrameType | None:
    """Returns the frame at which the main thread began."""
    frame = sys._current_frames().get(threading.main_thread().ident or 0)
    while frame and frame.f_back:
        frame = frame.f_back
    return frame


def replace_default_action(number: int, handler: Callable[[int, object], None]) -> None:
    """Runs handler wherever the signal's default action would, while the program still sees the default.

    Frameworks such as Lightning call the handler that they find from their own, and then shut down in order.
    """
    core: Any = sys.modules["_signal"]  # the signal module looks its functions up here at each call
    pid = os.getpid()

    def hide(found: object) -> object:
        return core.SIG_DFL if found is handler else found

    def install(inner: Callable[[int, object], object], which: int, action: object) -> object:
        is_default = which == number and action == core.SIG_DFL and os.getpid() == pid
        return hide(inner(which, handler if is_default else action))

    around(core, "signal", install)
    around(core, "getsignal", lambda inner, which: hide(inner(which)))
    if threading.current_thread() is threading.main_thread() and signal.getsignal(number) is signal.SIG_DFL:
        signal.signal(number, signal.SIG_DFL)


class Recorder:
    """What is recorded of one process. A fork before CUDA's first call begins one of its own."""

    def __init__(self, torch: Any, folder: str, cap: int) -> None:
        self.torch, self.folder, self.cap = torch, folder, cap
        self.traced = os.environ.get("OOMFLEET_RECORD_TRACE") != "0"
        self.history = torch.cuda.memory._record_memory_history
        self.pid, self.convolutions = 0, False
        self.report: dict[str, Any] = {"read_card_memory": False}
        self.raised = RaisedOOMs(torch)
        self.outside = OutsideMeter(torch.cuda)
        self.weights = WeightsMeter(torch) if os.environ.get("OOMFLEET_RECORD_WEIGHTS") else None
        self.inputs = InputWatch(torch)
        self.optimizers = OptimizerWatch(torch)
        # By device: the most that its counters have shown, and the same when the beginning of a long run was written.
        self.most: dict[int, dict[str, int]] = {}
        self.most_at_beginning: dict[int, dict[str, int]] | None = None
        # Reentrant: a signal may come while its own thread writes the snapshot.
        self.lock, self.writer, self.signal = threading.RLock(), 0, 0
        self.outermost_frame: FrameType | None = None
        self.set_signal = sys.modules["_signal"].signal  # as it is before replace_default_action

    def prepare(self) -> None:
        """Waits for CUDA, which is initialised at the program's first use of it, and keeps the program from undoing the recording."""
        core = self.torch._C
        around(core, "_cuda_init", self.initialise)
        for name in ("_cuda_resetPeakMemoryStats", "_cuda_resetAccumulatedMemoryStats", "_accelerator_resetPeakStats", "_accelerator_resetAccumulatedStats"):
            around(core, name, self.reset)
        if self.traced:  # switching the history off would clear it, and a smaller buffer lose its beginning
            around(self.torch.cuda.memory, "_record_memory_history", lambda *_, **__: None)
        around(self.torch.nn.modules.conv._ConvNd, "__init__", self.convolution)
        around(self.torch.cuda, "mem_get_info", self.read_card_memory)
        around(self.torch.cuda.memory, "mem_get_info", self.read_card_memory)
        around(getattr(self.torch, "accelerator", None), "get_memory_info", self.read_card_memory)
        with contextlib.suppress(AttributeError, TypeError):
            total = core._CudaDeviceProperties.total_memory
            core._CudaDeviceProperties.total_memory = property(lambda of: self.read_card_memory(total.__get__, of))
        if self.weights:
            with contextlib.suppress(Exception):  # the weights then stay unknown
                self.weights.prepare()
        if os.environ.get("OOMFLEET_RECORD_INPUTS"):
            with contextlib.suppress(AttributeError):  # the job's steps are then read from its stacks alone
                self.inputs.start()
        if self.traced:
            with contextlib.suppress(AttributeError, KeyError):  # its optimizers are then read from its stacks alone
                self.optimizers.start()
        self.torch.cuda._lazy_call(self.start)
        threading.Thread(target=self.outside.sample_early, daemon=True).start()

    def read_card_memory(self, inner: Callable[..., Any], /, *args: Any, **more: Any) -> Any:
        """Notes that the job may size itself from the GPU."""
        caller = sys._getframe(2).f_globals.get("__name__", "")
        if caller in DEVICE_MAP_MODULES:  # a device map depends on the GPU's size only if it offloads weights
            loader = getattr(sys.modules.get("accelerate.utils.offload"), "OffloadedWeightsLoader", None)
            if loader and not hasattr(loader.__init__, "__wrapped__"):
                around(loader, "__init__", self.read_card_memory)
        elif caller.partition(".")[0] not in ("torch", "sitecustomize", __name__):
            self.report["read_card_memory"] = True
        return inner(*args, **more)

    def initialise(self, inner: Callable[[], None]) -> None:
        with self.guarded():
            self.outside.begin()
        inner()

    def convolution(self, build: Callable[..., None], /, *args: Any, **more: Any) -> None:
        self.convolutions = True
        build(*args, **more)

    def reset(self, inner: Callable[[int], None], i: int) -> None:
        """Training loops reset the peaks for their logs."""
        with contextlib.suppress(Exception):  # what is wrong with the call, torch says
            self.count(i)
        if self.weights:
            self.weights.keep_count(inner, i)
        else:
            inner(i)

    def count(self, i: int) -> None:
        """Takes note of a device's counters."""
        stats = self.torch.cuda.memory_stats(i)
        if stats.get("reserved_bytes.all.peak") or stats.get("num_ooms"):
            counters = read_counters(self.torch, i, stats)
            self.most[i] = {name: max(n, self.most.get(i, {}).get(name, 0)) for name, n in counters.items()}

    def count_all(self) -> None:
        for i in range(self.torch.cuda.device_count()):
            self.count(i)

    @contextlib.contextmanager
    def guarded(self) -> Iterator[None]:
        try:
            yield
        except Exception as error:  # noqa: BLE001  the program goes on without its recording
            self.report.setdefault("problem", f"{type(error).__name__}: {error}"[:1000])

    def start(self) -> None:
        """CUDA is there now, and no tensor yet."""
        self.pid = os.getpid()
        self.report.update(
            pid=self.pid, program=" ".join(getattr(sys, "orig_argv", sys.argv)[:64])[:4096], rank=os.environ.get("RANK", ""), state="recording",
            started=time.time(),
            python=sys.version.split()[0], torch=str(self.torch.__version__), cuda=str(self.torch.version.cuda or ""),
            env={name: os.environ[name] for name in ("PYTORCH_CUDA_ALLOC_CONF", "PYTORCH_ALLOC_CONF") if name in os.environ},
        )  # fmt: skip
        with self.guarded():
            self.report["driver"], self.report["backend"] = driver_version(), self.torch.cuda.get_allocator_backend()
            self.traced = self.traced and self.report["backend"] == "native"  # no other keeps a history
            self.report["quota_bytes"] = self.cap if os.environ.get("OOMFLEET_RECORD_QUOTA") else 0
            if self.traced:
                self.record()
            if self.weights and self.report["backend"] == "native":  # no other counts its allocations
                self.weights.start()
        self.write()
        self.listen()

    def record(self) -> None:
        # Stacks of frees too, which are PyTorch's default, crash jobs that use gradient checkpointing.
        context = "alloc" if os.environ.get("OOMFLEET_RECORD_STACKS") else None
        try:
            self.history(enabled="all", context=context, stacks="python", max_entries=MAX_EVENTS)
        except TypeError:  # before torch 2.1
            self.history(True, record_context=False, trace_alloc_max_entries=MAX_EVENTS)

    def listen(self) -> None:
        """Takes notice of every end that leaves time for it."""
        atexit.register(self.finish)
        leave = os._exit

        def _exit(status: int) -> None:  # children of multiprocessing end so, without atexit
            self.finish()
            leave(status)

        os._exit = _exit  # type: ignore[assignment]
        self.outermost_frame = find_outermost_frame()
        replace_default_action(signal.SIGTERM, self.terminated)
        threading.Thread(target=self.follow, args=(float(os.environ.get("OOMFLEET_RECORD_UNTIL") or "inf"),), daemon=True).start()
        if self.report.get("backend") == "native":  # another one calls CUDA for its counters
            threading.Thread(target=self.sample_outside, daemon=True).start()
            report_to_agent(self.torch.cuda, self.outside.read_agents_card)

    def sample_outside(self) -> None:
        """Samples the devices in turn."""
        for turn in itertools.count():
            time.sleep(SAMPLE_SECONDS)
            with self.lock, self.guarded():
                if self.report["state"] != "recording":
                    return
                if self.torch.cuda.is_initialized():
                    self.outside.sample(turn % self.torch.cuda.device_count())

    def follow(self, until: float) -> None:
        """Writes the beginning of a long run before PyTorch forgets it, and everything when the time is up."""
        while time.time() < until:
            time.sleep(LOOK_SECONDS)
            with self.lock, self.guarded():
                if self.report["state"] != "recording":
                    return
                if self.traced and self.most_at_beginning is None and self.events() > MAX_EVENTS * 3 // 4:
                    self.count_all()
                    self.most_at_beginning = dict(self.most)
                    self.snapshot()
        self.finish("time")

    def events(self) -> int:
        """How many events the busiest device has had: three for each tensor."""
        cuda = self.torch.cuda
        return 3 * max((int(cuda.memory_stats(i).get("allocation.all.allocated", 0)) for i in range(cuda.device_count())), default=0)

    def terminated(self, number: int, _frame: object) -> None:
        """Ends the process as the signal would have, once the snapshot is written."""
        if self.writer == threading.get_ident() and os.getpid() == self.pid:
            self.signal = number  # this very thread writes it
            return
        self.finish("signal")
        self.die(number)

    def die(self, number: int) -> None:
        self.set_signal(number, int(signal.SIG_DFL))
        os.kill(os.getpid(), number)

    def finish(self, how: str = "end") -> None:
        """Writes snapshot and report, once; a forked child has nothing to say of its parent's memory."""
        if os.getpid() != self.pid:
            return
        with self.lock:
            if self.writer or self.report["state"] != "recording":
                return
            self.writer = threading.get_ident()
            self.report["state"] = "writing"
            self.write()
            with self.guarded():
                self.collect()
            self.report["state"] = how
            self.write()
            self.writer = 0
        if self.signal:
            self.die(self.signal)

    def collect(self) -> None:
        # pytest and interactive shells also leave errors here. Only one that reached the outermost frame ended the program.
        error, traceback = getattr(sys, "last_value", None), getattr(sys, "last_traceback", None)
        if error is not None and traceback is not None and traceback.tb_frame is self.outermost_frame:
            self.report["exception"], self.report["message"] = type(error).__name__, str(error)[:16000]
        self.report.update(convolutions=self.convolutions, cold_compile=compiled_cold(), ended=time.time())
        self.report["calls"] = list(self.inputs.calls)
        self.report["optimizers"] = self.optimizers.describe()
        self.count_all()
        self.report["devices"] = [self.device(i) for i in sorted(self.most)]
        if any(most["peak_allocated_bytes"] > self.cap + CAP_SLACK for most in self.most.values()):
            self.report["quota_bytes"] = 0  # the cap came too late for a device
        if self.weights:
            self.weights.finish()
        traces = []
        if self.most == self.most_at_beginning and self.events() > MAX_EVENTS:
            self.report["beginning_only"] = True  # the beginning says more than the end, which is all that PyTorch has left
        elif self.report["backend"] == "native":
            traces = self.snapshot()
        if self.weights:
            for device in self.report["devices"]:
                device["weights_bytes"] = self.weights.read(device["index"], traces)

    def snapshot(self) -> list[list[dict[str, Any]]]:
        """Writes the recording, and returns the events of each device."""
        snapshot = snapshot_allocator(self.torch)
        settings = snapshot.get("allocator_settings") or {}
        self.report["settings"] = {key: value if isinstance(value, str) else json.dumps(value) for key, value in settings.items()}
        if self.traced:
            name = f"{self.pid}.pickle"
            with open(os.path.join(self.folder, name), "wb") as file:
                pickle.dump(snapshot, file, protocol=4)
            self.report["snapshot"] = name
        return list(snapshot.get("device_traces", []))

    def device(self, i: int) -> dict[str, Any]:
        """The allocator's counters, and what the process held beside its memory: context, modules, libraries."""
        properties, most = self.torch.cuda.get_device_properties(i), self.most[i]
        return {"index": i, "gpu": properties.name, "total_bytes": properties.total_memory, **most,
                "raised_ooms": self.raised.count(most["num_ooms"]), **self.outside.describe(i, most["peak_allocated_bytes"])}  # fmt: skip

    def write(self) -> None:
        path = os.path.join(self.folder, f"{self.pid}.json")
        try:
            with open(path + ".new", "w", encoding="utf-8") as file:
                json.dump(self.report, file)
            os.replace(path + ".new", path)
        except OSError:
            pass  # a full disk: who started the program finds no report, and says so


def watch(torch: Any, folder: str, cap: int) -> None:
    """Begins with a torch that was just imported. cap is the limit that sitecustomize.py sets, or 0."""
    with open(os.path.join(folder, "torch"), "w", encoding="utf-8") as file:
        file.write(str(torch.__version__))
    Recorder(torch, folder, cap).prepare()
