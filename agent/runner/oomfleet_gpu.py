# What runner.py and recorder.py share: NVML, the memory fraction and the allocator's counters.
# Inline puts this text in the place of their import of it, so that each ships as one file.

import contextlib
import ctypes
import os
import threading
import time
from collections.abc import Callable
from typing import Any

from oomfleet_errors import WrappedErrorWatch

# The counters that a run reports, and their names in torch.cuda.memory_stats.
COUNTERS = {
    "peak_allocated_bytes": "allocated_bytes.all.peak", "peak_reserved_bytes": "reserved_bytes.all.peak",
    "num_alloc_retries": "num_alloc_retries", "num_ooms": "num_ooms",
}  # fmt: skip


def read_counters(torch: Any, device: int, stats: "dict[str, int]") -> "dict[str, int]":
    """Returns those of a device's allocator, whose statistics are given, and of its cache of cuFFT's plans."""
    return {**{name: stats.get(key, 0) for name, key in COUNTERS.items()}, **read_fft_plans(torch, device)}


def read_fft_plans(torch: Any, device: int) -> "dict[str, int]":
    """The plans lie outside the allocator. An empty cache has no counters."""
    with contextlib.suppress(AttributeError, RuntimeError):  # this torch has no cuFFT
        cache = torch.backends.cuda.cufft_plan_cache[device]
        if cache.size:
            return {"fft_plans": cache.size, "fft_plan_limit": cache.max_size}
    return {}


def cap_fraction(cap: int, total: int) -> float:
    """Returns the fraction of total that PyTorch truncates to exactly cap bytes. NVML shows more memory than torch does, so a
    cap may lie above total: it limits nothing, and torch takes no fraction above 1."""
    return min(1.0, cap / total if int(cap / total * total) == cap else (cap + 0.5) / total)


class _Memory(ctypes.Structure):
    _fields_ = (("total", ctypes.c_ulonglong), ("free", ctypes.c_ulonglong), ("used", ctypes.c_ulonglong))


class _Process(ctypes.Structure):
    _fields_ = (("pid", ctypes.c_uint), ("used", ctypes.c_ulonglong), ("gpu_instance", ctypes.c_uint), ("compute_instance", ctypes.c_uint))


class Card:
    """NVML's view of one GPU, named by its UUID or NVML's index. It makes no CUDA context. Without NVML or that GPU, uuid is
    empty and every reading is None."""

    def __init__(self, which: "str | int") -> None:
        self.lib: Any = load_nvml()
        self.handle, self.uuid = ctypes.c_void_p(), ""
        if self.lib is None:
            return
        if isinstance(which, str):
            status = self.lib.nvmlDeviceGetHandleByUUID(which.encode(), ctypes.byref(self.handle))
        else:
            status = self.lib.nvmlDeviceGetHandleByIndex_v2(which, ctypes.byref(self.handle))
        text = ctypes.create_string_buffer(96)
        if status == 0 and self.lib.nvmlDeviceGetUUID(self.handle, text, len(text)) == 0:
            self.uuid = text.value.decode()

    def used(self) -> "int | None":
        """Returns the bytes in use on the whole GPU."""
        memory = _Memory()
        if not self.uuid or self.lib.nvmlDeviceGetMemoryInfo(self.handle, ctypes.byref(memory)) != 0:
            return None
        return int(memory.used)

    def own(self) -> "int | None":
        """Returns the bytes of this process; None where NVML knows it by another id, as in many containers, or not its size."""
        count, found = ctypes.c_uint(512), (_Process * 512)()
        ask = getattr(self.lib, "nvmlDeviceGetComputeRunningProcesses_v3", None)
        if not self.uuid or ask is None or ask(self.handle, ctypes.byref(count), found) != 0:
            return None
        return next((int(p.used) for p in found[: count.value] if p.pid == os.getpid() and 0 < p.used < 1 << 60), None)


def load_nvml() -> Any:
    try:
        lib = ctypes.CDLL("libnvidia-ml.so.1")
    except OSError:
        return None
    return lib if lib.nvmlInit_v2() == 0 else None


def list_cards() -> "dict[str, Card]":
    """Returns the GPUs by UUID, in NVML's order."""
    lib, count = load_nvml(), ctypes.c_uint()
    if lib is None or lib.nvmlDeviceGetCount_v2(ctypes.byref(count)) != 0:
        return {}
    return {card.uuid: card for card in map(Card, range(count.value)) if card.uuid}


def driver_version() -> str:
    lib, text = load_nvml(), ctypes.create_string_buffer(96)
    return text.value.decode() if lib is not None and lib.nvmlSystemGetDriverVersion(text, len(text)) == 0 else ""


class LargestFall:
    """Follows what a process seems to hold outside its allocator. That hardly ever shrinks, so where it is taken
    from the whole card's use, a fall shows that another process has freed memory."""

    def __init__(self) -> None:
        self.peak = 0
        self.bytes = 0

    def note(self, outside: int) -> None:
        self.peak = max(self.peak, outside)
        self.bytes = max(self.bytes, self.peak - outside)


# Set by an agent that works only while its GPU is idle: the file for report_to_agent.
SHARED_GPU_REPORT = os.environ.get("OOMFLEET_SHARED_GPU", "")


def report_to_agent(cuda: Any, read_used: "Callable[[], int | None]") -> None:
    """Keeps telling an agent that shares its GPU how much of it is in use outside this process's allocator. Where NVML does not
    list our processes, that is how the agent sees another one arrive. Call it only with the native allocator."""

    def read_reserved() -> "list[int]":
        stats = cuda.memory_stats(0) if cuda.is_initialized() else {}
        return [stats.get(key, 0) for key in ("reserved_bytes.all.current", "reserved_bytes.all.allocated")]

    def report() -> None:
        while True:
            time.sleep(0.1)
            with contextlib.suppress(Exception):  # the run must not notice; the agent looks again when it has ended
                before, used, after = read_reserved(), read_used(), read_reserved()
                if used is not None and before == after and after[0] > 0:
                    with open(SHARED_GPU_REPORT + ".new", "w", encoding="ascii") as file:
                        file.write(str(used - after[0]))
                    os.replace(SHARED_GPU_REPORT + ".new", SHARED_GPU_REPORT)

    if SHARED_GPU_REPORT:
        threading.Thread(target=report, daemon=True).start()


class RaisedOOMs:
    """Counts the out-of-memory errors that reach Python code. A run with one is no pass, even if it ends well: the script may
    have skipped an input or shrunk its batch. The allocator's num_ooms also counts the refusals that cuDNN answers with an
    algorithm that needs less workspace, and those change no result."""

    def __init__(self, torch: Any) -> None:
        self.seen: float = 0

        def note(error: BaseException, *args: object) -> None:
            self.seen += 1
            RuntimeError.__init__(error, *args)  # type: ignore[arg-type]

        try:
            torch.cuda.OutOfMemoryError.__init__ = note
        except (AttributeError, TypeError):  # this torch cannot tell, so every refusal counts
            self.seen = float("inf")
        with contextlib.suppress(AttributeError):
            torch.cuda._lazy_call(lambda: self.watch_wrapped_errors(torch))

    def watch_wrapped_errors(self, torch: Any) -> None:
        def note(_error: object) -> None:
            self.seen += 1

        with contextlib.suppress(AttributeError):  # this torch has no observer for refusals
            WrappedErrorWatch(torch, note)

    def count(self, num_ooms: int) -> int:
        return int(min(self.seen, num_ooms))
