"""The runner of OOMFleet: one warm parent, one forked child for each run.

The parent imports torch once and never starts CUDA, so that every child gets
a fresh CUDA context in a second or two. As a job's warm interpreter, it
imports that job's installed packages instead. Requests come as JSON lines on
stdin; events go out as lines on file descriptor 3 (doc.go has the
protocol). Nothing is ever unpickled.

Inline in inline.go joins this file and the modules beside it into one script, so
no two of them may define the same name.
"""

import contextlib
import gc
import json
import os
import select
import signal
import subprocess
import sys
import warnings

from oomfleet_card import check_driver, inspect_torch, open_card
from oomfleet_commands import (
    become_command,
    become_script,
    execute_command,
    spawn_helper,
)
from oomfleet_departures import watch_for_departures
from oomfleet_driver import has_started_driver
from oomfleet_esmfold import (
    esmfold_config,
    fill_buffers,
    load_esmfold,
    load_esmfold2,
    skip_values,
)
from oomfleet_events import EVENTS_FD, MAX_TRACE_ENTRIES, emit, send_trace
from oomfleet_gpu import SHARED_GPU_REPORT
from oomfleet_preload import START_OVER_OPTION, preload
from oomfleet_quotas import Mps, ballast
from oomfleet_run import child, keep_journal
from oomfleet_seeds import unseeded_generators
from oomfleet_warm import WARM_OPTION, CannotFork, SharedImports

# What other scripts take from here, also when the modules have not been joined.
__all__ = [
    "MAX_TRACE_ENTRIES", "ballast", "esmfold_config", "fill_buffers", "load_esmfold", "load_esmfold2", "send_trace",
    "skip_values",
]  # fmt: skip

PROTOCOL = 1
# A launcher uses the low descriptors for itself, and hands on this one.
PASSED_EVENTS_FD = 100
BALLAST_OPTION = "--ballast"


def become_runner(request: dict, *arguments: str) -> None:
    """Replaces this process by another runner, with the launcher, variables and interpreter of a request. Never returns."""
    os.environ["OOMFLEET_EVENTS_FD"] = str(os.dup2(EVENTS_FD, PASSED_EVENTS_FD))
    if request.get("journal"):
        os.environ["OOMFLEET_JOURNAL"] = request["journal"]
    if request.get("command"):
        execute_command(request, os.path.abspath(__file__), *arguments)
    os.environ.update(request.get("env") or {})
    os.set_inheritable(EVENTS_FD, False)
    words = [*request.get("launcher", ()), sys.executable, os.path.abspath(__file__), *arguments]
    os.execv(words[0], words)


class Parent:
    def __init__(self):
        # Threads of imported libraries are idle at a fork and gone in the child, which uses none of them.
        warnings.filterwarnings("ignore", message=".*use of fork.*", category=DeprecationWarning)
        self.card, self.mps = open_card(), Mps()
        self.is_warm_interpreter = False
        self.needs_new_interpreters = False
        self.run_id, self.pid, self.ballast_pid = None, None, None
        self.buffer = b""

    def hello(self, earlier_attempt: "dict[str, str] | None") -> None:
        with unseeded_generators.watch():
            libraries = preload(os.path.abspath(__file__), earlier_attempt)
        self.needs_new_interpreters = has_started_driver()  # before any import, as a sitecustomize.py can

        kinds = ["allocator", "device"] + (["process"] if self.mps.present() else [])
        emit("hello", protocol=PROTOCOL, pid=os.getpid(), python=sys.version.split()[0], quota_kinds=kinds, **libraries)
        gc.collect()
        gc.freeze()

    def warm_up(self, arguments: list[str]) -> None:
        """Takes the place of hello in a job's warm interpreter."""
        imports = SharedImports(arguments)
        if not imports.plan["target"]:  # a command's journal is kept by the recorder's hook
            keep_journal(".py")
            keep_journal(".looks.py")
        imports.load()
        self.is_warm_interpreter = True
        torch = sys.modules["torch"]
        emit("hello", protocol=PROTOCOL, pid=os.getpid(), python=sys.version.split()[0], torch=torch.__version__,
             transformers="", cuda=torch.version.cuda or "", quota_kinds=["allocator", "device"])

    def start(self, request):
        self.run_id = request["id"]
        if request.get("command", {}).get("input"):
            self.start_helper(request["command"])
            return
        kind, quota, extra = request.get("quota_kind"), request.get("quota_bytes") or 0, {}
        try:
            if kind == "process" and (quota or self.mps.present()):
                extra = {key: value for key, value in self.mps.env().items() if key.startswith("CUDA_MPS_")}
            # What a process holds outside the allocator depends on who else has a context on the card, so a recording is made in
            # the company that its cell's probes have.
            if kind == "device" or extra and not quota:
                self.start_ballast(quota if kind == "device" else 0, extra)
            if extra and quota:
                extra["CUDA_MPS_PINNED_DEVICE_MEM_LIMIT"] = f"0={quota >> 20}M"
        except (OSError, RuntimeError, subprocess.SubprocessError) as error:
            emit("fault", id=self.run_id, message=f"the {request['quota_kind']} quota could not be set up: {error}")
            self.end_run(code=1)
            return
        before = self.card.used()
        pid = os.fork()
        if pid == 0:
            os.environ.update(extra)
            self.become_run(request, before)
        self.pid = pid

    def start_helper(self, command: dict) -> None:
        try:
            self.pid = spawn_helper(command)
        except OSError as error:
            emit("fault", id=self.run_id, message=f"{command['args'][0]} cannot be started: {error}")
            self.end_run(code=1)
            return
        emit("started", id=self.run_id, pid=self.pid)

    def become_run(self, request: dict, used_before: "int | None") -> None:
        """Never returns."""
        os.setpgid(0, 0)
        self.stop_listening()
        with open(os.devnull, "rb") as nothing:
            os.dup2(nothing.fileno(), 0)
        if request.get("journal"):
            os.environ["OOMFLEET_JOURNAL"] = request["journal"]
        unseeded_generators.draw_new_seeds()
        if self.is_warm_interpreter:
            watch_for_departures()
        if request.get("command", {}).get("is_script"):
            become_script(request)
        if request.get("command"):
            become_command(request)
        if request.get("launcher") or request.get("new_interpreter") or self.needs_new_interpreters:
            become_runner(request, "--once", json.dumps([{**request, "launcher": []}, used_before]))
        child(request, used_before)

    def start_ballast(self, leave, env):
        read_fd, write_fd = os.pipe()
        pid = os.fork()
        if pid == 0:
            os.close(read_fd)
            os.setpgid(0, 0)
            os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
            os.environ.update(env)
            if self.needs_new_interpreters:
                os.set_inheritable(write_fd, True)
                become_runner({}, BALLAST_OPTION, json.dumps([leave, write_fd]))
            ballast(leave, write_fd)
        self.ballast_pid = pid
        os.close(write_fd)
        with os.fdopen(read_fd, "rb") as answer:
            words = answer.read().decode().split()
        if not words or words[0] != "ok":
            raise RuntimeError(" ".join(words) or "the ballast process died")
        if not leave:
            return
        if not leave - (2 << 20) < int(words[1]) <= leave + (2 << 20):
            raise RuntimeError(f"the card has {words[1]} bytes free where {leave} were wanted: another process holds memory")
        emit("phase", id=self.run_id, phase="start",
             meters={"device_free_before_bytes": int(words[1]), "device_total_bytes": int(words[2])})

    def kill(self):
        for pid in (self.pid, self.ballast_pid):
            if pid:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(pid, signal.SIGKILL)

    def reap(self):
        while self.pid or self.ballast_pid:
            try:
                pid, status, usage = os.wait4(-1, os.WNOHANG)
            except ChildProcessError:
                return
            if pid == 0:
                return
            if pid == self.pid:
                self.end_run(status=status, processor_seconds=usage.ru_utime + usage.ru_stime)
            elif pid == self.ballast_pid:
                self.ballast_pid = None

    def end_run(self, status=None, code=None, processor_seconds=0.0):
        self.pid = None
        if self.ballast_pid:
            os.killpg(self.ballast_pid, signal.SIGKILL)
            os.waitpid(self.ballast_pid, 0)
            self.ballast_pid = None
        if SHARED_GPU_REPORT:
            self.mps.stop()
        if status is not None and os.WIFSIGNALED(status):
            ending = {"signal": signal.Signals(os.WTERMSIG(status)).name}
        else:
            ending = {"code": os.WEXITSTATUS(status) if status is not None else code}
        emit("exited", id=self.run_id, processor_seconds=processor_seconds, **ending)
        self.run_id = None

    def stop_listening(self) -> None:
        """Undoes in a child what serve has done about signals."""
        signal.set_wakeup_fd(-1)
        for descriptor in self.wake_pipe:
            os.close(descriptor)
        for number, handler in self.earlier_handlers.items():
            signal.signal(number, signal.SIG_DFL if handler is None else handler)

    def serve(self):
        wake_read, wake_write = self.wake_pipe = os.pipe()
        os.set_blocking(wake_write, False)
        signal.set_wakeup_fd(wake_write)
        self.earlier_handlers = {
            signal.SIGCHLD: signal.signal(signal.SIGCHLD, lambda *_: None),
            signal.SIGTERM: signal.signal(signal.SIGTERM, lambda *_: (self.kill(), self.mps.stop(), os._exit(0))),
        }
        while True:
            ready, _, _ = select.select([0, wake_read], [], [])
            if wake_read in ready:
                os.read(wake_read, 4096)
                self.reap()
            if 0 in ready and not self.read_requests():
                break
        self.kill()
        self.mps.stop()

    def read_requests(self):
        data = os.read(0, 1 << 16)
        if not data:
            return False
        *lines, self.buffer = (self.buffer + data).split(b"\n")
        for line in lines:
            request = json.loads(line)
            if request["op"] == "exit":
                return False
            if request["op"] == "kill" and request.get("id") == self.run_id:
                self.kill()
            if request["op"] == "run":
                if self.run_id is not None:
                    emit("fault", id=request["id"], message="the runner was asked for a second run while one is in progress")
                    continue
                self.start(request)
        return True


def serve_job(arguments: list[str]) -> int:
    """The whole of a job's warm interpreter."""
    parent = Parent()
    try:
        parent.warm_up(arguments)
    except CannotFork as error:
        emit("fault", message=str(error))
        return 1
    parent.serve()
    return 0


def main():
    if sys.argv[1:] == ["--inspect"]:
        inspect_torch()
        return 0
    if sys.argv[1:2] == ["--become-warm"]:
        become_runner(json.loads(sys.argv[2]), WARM_OPTION, sys.argv[3])
    if sys.argv[1:2] == [WARM_OPTION]:
        return serve_job(sys.argv[2:])
    if sys.argv[1:2] == [BALLAST_OPTION]:
        ballast(*json.loads(sys.argv[2]))
    keep_journal(".py")
    if len(sys.argv) == 3 and sys.argv[1] == "--once":
        child(*json.loads(sys.argv[2]))
    parent = Parent()
    try:
        check_driver()
        parent.hello(json.loads(sys.argv[2]) if sys.argv[1:2] == [START_OVER_OPTION] else None)
    except ImportError as error:
        cause = str(error).partition("\n")[0].rstrip(":")
        advice = "install it there, or name another interpreter with --python"
        emit("fault", message=f"{sys.executable} cannot import torch ({cause}): {advice}")
        return 1
    except RuntimeError as error:
        emit("fault", message=str(error))
        return 1
    parent.serve()
    return 0


if __name__ == "__main__":
    sys.exit(main())
