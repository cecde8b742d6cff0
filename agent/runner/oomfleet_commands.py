"""Starts the commands of jobs, and the agent's own."""

import os
import signal
import sys

from oomfleet_events import EVENTS_FD, emit
from oomfleet_warm import quick_exit, run_script


def execute_command(request: dict, *more_arguments: str) -> None:
    """Replaces this process by a request's command, or raises OSError or ValueError."""
    command = request["command"]
    program, *args = command["args"]
    env = {**os.environ, **(request.get("env") or {}), **read_entries(command["env"])}
    env["PATH"] = os.path.dirname(sys.executable) + os.pathsep + env.get("PATH", os.defpath)  # as in an activated environment
    os.chdir(command["dir"])
    os.set_inheritable(EVENTS_FD, False)
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them, and exec would hand that on
        signal.signal(number, signal.SIG_DFL)
    words = [*request.get("launcher", ()), sys.executable if program == "python" else program, *args, *more_arguments]
    os.execvpe(words[0], words, env)


def read_entries(entries: "list[str] | None") -> dict[str, str]:
    return dict(entry.split("=", 1) for entry in entries or ())


def become_command(request: dict) -> None:
    """Replaces this process by a command. Never returns."""
    emit("started", id=request["id"], pid=os.getpid())
    command = request["command"]
    try:
        execute_command(request)
    except (OSError, ValueError) as error:
        emit("failed", id=request["id"], phase="start", exception=type(error).__name__,
             message=f"{command['args'][0]} cannot be started in {command['dir']}: {error}")
    os._exit(127)


def spawn_helper(command: dict) -> int:
    """Starts one of the agent's own commands, and returns its id. A fork would first copy all our page tables."""
    files = [
        (os.POSIX_SPAWN_OPEN, 0, command["input"], os.O_RDONLY, 0),
        (os.POSIX_SPAWN_OPEN, 1, command["output"], os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600),
        (os.POSIX_SPAWN_CLOSE, EVENTS_FD),
    ]
    return os.posix_spawnp(command["args"][0], command["args"], os.environ, file_actions=files, setpgroup=0)


def become_script(request: dict) -> None:
    """Turns a fork of a warm interpreter into what its command would be after the same imports. Never returns."""
    emit("started", id=request["id"], pid=os.getpid())
    os.close(EVENTS_FD)
    del os.environ["OOMFLEET_EVENTS_FD"]
    os.environ.update({**(request.get("env") or {}), **read_entries(request["command"]["env"])})
    sys.modules["oomfleet_hook"].watch(sys.modules["torch"])
    with quick_exit.follow():
        run_script(request["command"]["args"])
