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
import functools
import json
import os
import pickle
import signal
import sys
import threading
import time
from collections.abc import Callable, Iterator
from typing import Any

from oomfleet_gpu import Card, RaisedOOMs, driver_version, list_cards, read_counters  # isort: skip

# An event takes some hundred bytes of the host's memory, and twice as much while
# the snapshot is written. Where a run has more events, PyTorch keeps the newest.
MAX_EVENTS = 2_000_000
LOOK_SECONDS = 0.25
# A cap does not count the last pages of expandable segments.
CAP_SLACK = 40 << 20


def around(owner: Any, name: str, wrapper: Callable[..., Any]) -> None:
    """Has wrapper called in the place of a function, with that function first; nothing where this torch lacks it."""
    inner = getattr(owner, name, None)
    if inner is not None:
        setattr(owner, name, functools.wraps(inner)(lambda *args, **more: wrapper(inner, *args, **more)))


class Recorder:
    """What is recorded of one process. A fork before CUDA's first call begins one of its own."""

    def __init__(self, torch: Any, folder: str, cap: int) -> None:
        self.torch, self.folder, self.cap = torch, folder, cap
        self.traced = os.environ.get("OOMFLEET_RECORD_TRACE") != "0"
        self.history = torch.cuda.memory._record_memory_history
        self.pid, self.convolutions = 0, False
        self.report: dict[str, Any] = {}
        self.raised = RaisedOOMs(torch)
        self.used_before: dict[str, int | None] = {}
        # By device: the most that its counters have shown, and the same when the beginning of a long run was written.
        self.most: dict[int, dict[str, int]] = {}
        self.most_at_beginning: dict[int, dict[str, int]] | None = None
        # Reentrant: a signal may come while its own thread writes the snapshot.
        self.lock, self.writer, self.signal = threading.RLock(), 0, 0

    def prepare(self) -> None:
        """Waits for CUDA, which is initialised at the program's first use of it, and keeps the program from undoing the recording."""
        core = self.torch._C
        around(core, "_cuda_init", self.initialise)
        for name in ("_cuda_resetPeakMemoryStats", "_cuda_resetAccumulatedMemoryStats", "_accelerator_resetPeakStats", "_accelerator_resetAccumulatedStats"):
            around(core, name, self.reset)
        if self.traced:  # switching the history off would clear it, and a smaller buffer lose its beginning
            around(self.torch.cuda.memory, "_record_memory_history", lambda *_, **__: None)
        around(self.torch.nn.modules.conv._ConvNd, "__init__", self.convolution)
        self.torch.cuda._lazy_call(self.start)

    @functools.cached_property
    def cards(self) -> dict[str, Card]:
        """Opened by the process that uses CUDA, not by one that it was forked from."""
        return list_cards()

    def initialise(self, inner: Callable[[], None]) -> None:
        with self.guarded():
            self.used_before = {uuid: card.used() for uuid, card in self.cards.items()}
        inner()

    def convolution(self, build: Callable[..., None], /, *args: Any, **more: Any) -> None:
        self.convolutions = True
        build(*args, **more)

    def reset(self, inner: Callable[[int], None], i: int) -> None:
        """Training loops reset the peaks for their logs."""
        with contextlib.suppress(Exception):  # what is wrong with the call, torch says
            self.count(i)
        inner(i)

    def count(self, i: int) -> None:
        """Takes note of a device's counters."""
        stats = self.torch.cuda.memory_stats(i)
        if stats.get("reserved_bytes.all.peak") or stats.get("num_ooms"):
            self.most[i] = {name: max(n, self.most.get(i, {}).get(name, 0)) for name, n in read_counters(stats).items()}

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
            python=sys.version.split()[0], torch=str(self.torch.__version__), cuda=str(self.torch.version.cuda or ""),
            env={name: os.environ[name] for name in ("PYTORCH_CUDA_ALLOC_CONF", "PYTORCH_ALLOC_CONF") if name in os.environ},
        )  # fmt: skip
        with self.guarded():
            self.report["driver"], self.report["backend"] = driver_version(), self.torch.cuda.get_allocator_backend()
            self.traced = self.traced and self.report["backend"] == "native"  # no other keeps a history
            self.report["quota_bytes"] = self.cap if os.environ.get("OOMFLEET_RECORD_QUOTA") else 0
            if self.traced:
                self.record()
        self.write()
        self.listen()

    def record(self) -> None:
        try:
            self.history(enabled="all", context=None, stacks="python", max_entries=MAX_EVENTS)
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
        if threading.current_thread() is threading.main_thread() and signal.getsignal(signal.SIGTERM) is signal.SIG_DFL:
            signal.signal(signal.SIGTERM, self.terminated)
        threading.Thread(target=self.follow, args=(float(os.environ.get("OOMFLEET_RECORD_UNTIL") or "inf"),), daemon=True).start()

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

    @staticmethod
    def die(number: int) -> None:
        signal.signal(number, signal.SIG_DFL)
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
        error = getattr(sys, "last_value", None)  # what ended the program, if anything did
        if error is not None:
            self.report["exception"], self.report["message"] = type(error).__name__, str(error)[:16000]
        self.report["convolutions"] = self.convolutions
        self.count_all()
        self.report["devices"] = [self.device(i) for i in sorted(self.most)]
        if any(most["peak_allocated_bytes"] > self.cap + CAP_SLACK for most in self.most.values()):
            self.report["quota_bytes"] = 0  # the cap came too late for a device
        if self.most == self.most_at_beginning and self.events() > MAX_EVENTS:
            self.report["beginning_only"] = True  # the beginning says more than the end, which is all that PyTorch has left
        elif self.report["backend"] == "native":
            self.snapshot()

    def snapshot(self) -> None:
        snapshot = self.torch.cuda.memory._snapshot()
        settings = snapshot.get("allocator_settings") or {}
        self.report["settings"] = {key: value if isinstance(value, str) else json.dumps(value) for key, value in settings.items()}
        if self.traced:
            name = f"{self.pid}.pickle"
            with open(os.path.join(self.folder, name), "wb") as file:
                pickle.dump(snapshot, file, protocol=4)
            self.report["snapshot"] = name

    def device(self, i: int) -> dict[str, Any]:
        """The allocator's counters, and what the process held beside its memory: context, modules, libraries."""
        stats, properties = self.torch.cuda.memory_stats(i), self.torch.cuda.get_device_properties(i)
        uuid = f"GPU-{getattr(properties, 'uuid', '')}"
        if uuid not in self.cards and len(self.cards) == 1:
            uuid = next(iter(self.cards))
        found = {"index": i, "gpu": properties.name, "uuid": uuid, "total_bytes": properties.total_memory, **self.most[i]}
        found["raised_ooms"] = self.raised.count(found["num_ooms"])
        if uuid not in self.cards:
            return found
        own, used, before = self.cards[uuid].own(), self.cards[uuid].used(), self.used_before.get(uuid)
        if own is None and used is not None and before is not None:
            own, found["outside_by_difference"] = used - before, True
        if own is not None:
            found["outside_allocator_bytes"] = max(0, own - stats.get("reserved_bytes.all.current", 0))
        return found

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
