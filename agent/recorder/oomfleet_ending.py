# The part of sitecustomize.py that says how a capped job fared: in one line if it was refused memory, and in a report.
# Nothing here runs during a training step, and nothing that goes wrong here reaches the job.

from __future__ import annotations

import os
from _thread import (  # now, before gevent can replace them
    allocate_lock,
    start_new_thread,
)

from oomfleet_arrival import Arrival
from oomfleet_errors import WrappedErrorWatch
from oomfleet_exits import (
    Dismissal,
    ExitWatch,
    SigtermWatch,
    find_uncaught_error,
    quietly,
)
from oomfleet_firstuse import call_when, find_cuda_starter, list_contexts
from oomfleet_report import Origin, find_driver_version
from oomfleet_share import Share

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

MIB = 1 << 20
# The manual promises that a job waits at most two seconds.
WAIT_SECONDS = 1.7
# PyTorch prints large sizes in GiB with two decimals.
ROUNDING = 6 * MIB
# A job stops at its first refusal, and would have needed more later. So its last line proposes this much more.
HEADROOM = 1.25
# What CUDA and its libraries say when the card has no room for their own memory, which no cap counts.
FULL_CARD_ERRORS = ("CUDA error: out of memory", "CUDA driver error: out of memory", "_STATUS_ALLOC_FAILED")
# What PyTorch says of a convolution if it was refused the workspace of every algorithm.
NO_WORKSPACE_ERRORS = ("was unable to find an engine", "Unable to find a valid cuDNN algorithm")


class Refusal:
    """Why PyTorch did not get memory. cause is "cap", "card", or "script" for a lower limit that the job set itself."""

    def __init__(self, cause: str, device: int, needed: int = 0) -> None:
        self.cause = cause
        self.device = device
        self.needed = needed


class Memory:
    """What PyTorch's allocator has counted, and which of its refusals reached the job as errors."""

    def __init__(self, torch: Any, cap: Any) -> None:
        self.torch = torch
        self.cap = cap
        # By device: the tensors' peak and the refusals, also from before the job reset the counters.
        self.peaks: dict[int, int] = {}
        self.refusals: dict[int, int] = {}
        self.raised: Refusal | None = None
        self.sees_errors = False

    def watch_resets(self) -> None:
        def count_before(reset: Callable[[int], None]) -> Callable[[int], None]:
            def count_and_reset(device: int) -> None:
                quietly(self.count, device)
                reset(device)

            return count_and_reset

        core = self.torch._C
        for prefix, suffix in (("_cuda_reset", "MemoryStats"), ("_accelerator_reset", "Stats")):
            for name in (prefix + "Peak" + suffix, prefix + "Accumulated" + suffix):
                if hasattr(core, name):
                    setattr(core, name, count_before(getattr(core, name)))

    def watch_errors(self, on_error: Callable[[], None]) -> None:
        """Fails before torch 1.13, which raises a plain RuntimeError."""
        kind = self.torch.cuda.OutOfMemoryError
        initialise = kind.__init__

        def note(error: BaseException | None) -> None:
            quietly(self.read_refusal, str(error))
            quietly(on_error)

        def initialise_and_note(error: BaseException, *args: object, **options: object) -> None:
            initialise(error, *args, **options)
            note(error)

        kind.__init__ = initialise_and_note
        self.sees_errors = True
        WrappedErrorWatch(self.torch, note)

    def count(self, device: int) -> int:
        """Takes note of a device's counters, and returns what the allocator holds there now."""
        stats = self.torch.cuda.memory_stats(device)
        self.peaks[device] = max(self.peaks.get(device, 0), stats.get("allocated_bytes.all.peak", 0))
        self.refusals[device] = max(self.refusals.get(device, 0), stats.get("num_ooms", 0))
        return int(stats.get("reserved_bytes.all.current", 0))

    def is_in_use(self) -> bool:
        """Returns whether the process has allocated anything."""
        for device in list_contexts(self.torch):
            self.count(device)
        return any(self.peaks.values())

    def read_refusal(self, text: str) -> None:
        """Reads an error that is known to be about GPU memory. Where its words do not tell, the counters do."""
        self.read_error(text)
        if self.raised is None:
            device = self.find_busiest_device()
            if self.refusals[device]:
                self.raised = self.guess_cause(device)

    def read_error(self, text: str) -> None:
        import re

        # Torch 2.3 prints the GPU's number as a raw byte, which for GPU 0 ends the text.
        request = re.search(r"Tried to allocate ([\d.]+) (\w+)\W+GPU (\d*)", text)
        if request:
            device = int(request[3]) if request[3] else self.find_busiest_device()
            size = int(float(request[1]) * {"KiB": 1 << 10, "MiB": MIB, "GiB": 1 << 30}.get(request[2], 1))
            needed = self.count(device) + size
            rounding = ROUNDING if request[2] == "GiB" else 0
            if self.refusals[device]:  # else it is another process's error, which a DataLoader raises again
                self.raised = self.blame(device, needed + rounding, needed)
        elif text.startswith("Allocation on device"):  # the backend cudaMallocAsync, which counts no refusals
            self.raised = self.guess_cause(self.torch.cuda.current_device())
        elif any(words in text for words in FULL_CARD_ERRORS):
            self.raised = Refusal("card", self.find_busiest_device())
        elif any(words in text for words in NO_WORKSPACE_ERRORS) and any(self.refusals.values()):
            self.raised = self.guess_cause(self.find_busiest_device())

    def blame(self, device: int, reach: int, needed: int = 0) -> Refusal:
        """Blames the limit if the allocator could reach beyond it, and otherwise the card."""
        total = self.torch.cuda.get_device_properties(device).total_memory
        limit = self.cap.limits.get(device, total)
        if reach <= limit or limit >= total:
            return Refusal("card", device, needed)
        return Refusal("script" if limit < self.cap.limit else "cap", device, needed)

    def guess_cause(self, device: int) -> Refusal:
        """Without the size of the refused request, the card is the cause if it has no room for the whole cap."""
        with self.torch.cuda.device(device):
            free = self.torch.cuda.mem_get_info()[0]
        return self.blame(device, self.count(device) + free)

    def find_busiest_device(self) -> int:
        for device in range(self.torch.cuda.device_count()):
            self.count(device)
        return max(self.peaks, key=lambda device: (self.refusals[device] > 0, self.peaks[device]))


class Ending:
    """Explains and reports the end of one process."""

    def __init__(self) -> None:
        self.origin = Origin()
        self.arrival = Arrival()
        self.share = Share()
        self.share_lock = allocate_lock()
        self.has_entered = False
        self.exits = ExitWatch(self.finish)
        self.sigterm: SigtermWatch | None = None
        self.pid = 0
        self.deadline = 0.0
        self.failed = False
        if self.origin.text:
            self.exits.make_exits_visible()
            Dismissal.announce_kills()

    def prepare(self, torch: Any, cap: Any) -> None:
        """Waits for CUDA. A process that never starts it is left alone."""
        self.memory = Memory(torch, cap)
        torch.cuda._lazy_call(lambda: quietly(self.start))

    def start(self) -> None:
        # The thread starts now, because Python 3.12 starts none at exit. threading does not list it.
        self.ended = allocate_lock()
        self.done = allocate_lock()
        self.ended.acquire()
        self.done.acquire()
        start_new_thread(self.work, ())
        self.pid = os.getpid()
        self.origin.read(self.memory.cap.limit)
        quietly(self.check_arrival)
        quietly(self.await_memory)
        self.exits.watch_os_exit()
        self.memory.watch_resets()
        quietly(self.memory.watch_errors, self.watch_sigterm)
        if self.origin.wants_report():
            quietly(self.exits.watch_exit_code)
            self.watch_sigterm()

    def check_arrival(self) -> None:
        torch = self.memory.torch
        line = self.arrival.check(self.origin.job, torch.cuda.get_device_properties(0).name, str(torch.__version__))
        if line:
            self.say(line)

    def await_memory(self) -> None:
        """Enters the share at the first allocation. A launcher that only asks about the card never makes one."""
        module, _ = find_cuda_starter()
        if module.startswith(("torch.cuda", "torch.accelerator")):
            call_when(lambda: self.has_entered or self.memory.is_in_use(), self.check_share)
        else:  # CUDA is being started for a tensor
            self.check_share()

    def check_share(self) -> None:
        with self.share_lock:
            if self.has_entered:
                return
            self.has_entered = True
            self.share.enter(self.memory.torch.cuda.device_count())
        if self.share.is_second:
            self.say(
                f"process {self.pid} is not the only one of this job on the GPU. The job's reserve is for one, "
                f"but each may take the cap of {self.memory.cap.limit // MIB} MiB, so jobs on this GPU may run out of "
                "memory. Run them one after another, or as separate jobs."
            )

    def watch_sigterm(self) -> None:
        """Is called once there is something to say. The first process of a container does not end on that signal."""
        if self.sigterm is None and os.getpid() == self.pid and self.pid != 1:
            self.sigterm = SigtermWatch(self.finish)

    def finish(self, failed: bool) -> None:
        """Leaves the work to the thread, so that neither DNS nor a full pipe can hold the job up."""
        if os.getpid() != self.pid:  # CUDA has not started, or this is a forked child
            return
        try:
            import time

            if not self.deadline:
                self.deadline = time.monotonic() + WAIT_SECONDS
                self.failed = failed
                quietly(self.ended.release)
            if self.done.acquire(timeout=max(0, self.deadline - time.monotonic())):
                self.done.release()
            else:
                self.origin.give_up()
        except BaseException:  # noqa: BLE001, S110  Ctrl-C ends the wait, and the job ends as it was going to
            pass

    def work(self) -> None:
        import signal

        signal.pthread_sigmask(signal.SIG_BLOCK, range(1, signal.SIGSYS))  # so a broken pipe is only an error
        self.ended.acquire()
        quietly(self.conclude)
        self.done.release()

    def conclude(self) -> None:
        memory = self.memory
        device = memory.find_busiest_device()
        if memory.peaks[device] > 0:  # the process may end before its allocation was noticed
            quietly(self.check_share)
        had_company = self.share.leave()
        error = find_uncaught_error()
        if error is not None and memory.raised is None:
            quietly(lambda: memory.read_error(str(error)))
        refusal = memory.raised
        if refusal is None and memory.refusals[device]:
            refusal = memory.guess_cause(device)
        has_used_memory = refusal is not None or memory.peaks[device] > 0
        if not (has_used_memory or had_company):
            return

        outcome = "failed" if self.failed else "passed"
        if refusal is not None:
            device = refusal.device
            # cuDNN asks for more workspace than it needs, and the fleet's own runs pass with such refusals.
            is_harmless = memory.raised is None and memory.sees_errors
            quietly(self.say, self.explain(refusal, is_harmless))
            if not is_harmless:
                outcome = {"cap": "out_of_memory", "card": "card_full"}.get(refusal.cause, outcome)
        if self.origin.wants_report():
            card = memory.torch.cuda.get_device_properties(device)
            result = {
                "outcome": outcome,
                "peak_allocated_bytes": memory.peaks[device],
                "gpu": card.name,
                "card_bytes": card.total_memory,
                "driver": find_driver_version(),
                "torch": str(memory.torch.__version__),
            }
            if had_company:
                result["several_processes"] = True
            self.origin.send(result, self.deadline)

    def explain(self, refusal: Refusal, is_harmless: bool) -> str:
        job = self.origin.job.get("description")
        cap = f"its cap of {self.memory.cap.limit // MIB} MiB" + (f" for {job}" if job else "")
        if refusal.cause == "card":
            cause = f"because the card was full (GPU {refusal.device} of {self.origin.host}), and not at {cap}"
            advice = "See with nvidia-smi what else uses the card, or run the job on another."
        elif refusal.cause == "script":
            cause = f"at a limit that it set itself, below {cap}"
            advice = "Raise the fraction that it gives torch.cuda.set_per_process_memory_fraction."
        else:
            cause = f"at {cap}" + (f", when it needed {refusal.needed // MIB} MiB or more" if refusal.needed else "")
            advice = self.advise_on_cap(refusal.needed)
            if self.origin.job.get("assumes"):
                advice += f" The cap assumes {self.origin.job['assumes']}"
            if self.origin.job.get("alternatives"):
                advice = f"{advice.rstrip('.')}. If your job differs, use {self.origin.job['alternatives']}."
        if is_harmless:
            return f"PyTorch was refused memory {cause}, and made do with less. More may make the job faster."
        return f"this job ran out of GPU memory {cause}. {advice}"

    def advise_on_cap(self, needed: int) -> str:
        if not self.origin.job.get("description"):
            return "Raise the cap: fleetctl measure finds the right one."
        check_size = "Ask for the size that you really run; if you did,"
        margin = self.origin.job.get("margin")
        if not margin:
            # Only Slurm's tables have no margin to choose.
            return f"{check_size} name a longer length in --comment or --wckey, or leave that out to get a whole GPU."
        cap = self.memory.cap.limit
        needed = max(needed, cap + MIB)
        proposed = margin["now_bytes"] + int(needed * HEADROOM) - cap
        proposed = min(proposed, margin.get("most_bytes", proposed))
        if proposed - margin["now_bytes"] < needed - cap:
            return f"{check_size} it needs a larger card."
        return f"{check_size} give {margin['setting']} {proposed // MIB}MiB, or more if that fails too."

    @staticmethod
    def say(line: str) -> None:
        """Writes past sys.stderr, where a failure would change the exit code."""
        # If standard error was closed, its number may now be that of one of the job's files, which are not inheritable.
        if os.get_inheritable(2):
            printable = "".join(letter if letter.isprintable() else " " for letter in line)
            os.write(2, f"oomfleet: {printable}\n".encode())
