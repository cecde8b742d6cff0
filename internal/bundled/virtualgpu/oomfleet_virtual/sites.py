"""Notes where the user's code reads made-up values and uses the card, and has flow.py judge that when the process ends."""

from __future__ import annotations

import ast
import atexit
import dataclasses
import dis
import functools
import itertools
import json
import linecache
import numbers
import os
import sys
import traceback
from collections import defaultdict
from collections.abc import Iterable
from pathlib import Path
from types import CodeType, FrameType
from typing import TYPE_CHECKING, Any

from . import failures, libraries, probes
from .reports import PACKAGE, is_installed, report
from .source import is_same_line

if TYPE_CHECKING:
    from .chains import Verdict
    from .marks import Observations

# What an instruction of the user's did: "read", "use" of the card, "view" of one element, "filter", "size" by a made-up number,
# or a "check" that raises an error for some values. Two more are noted only where it calls torch itself: work on the
# "host" alone, and "elementwise" arithmetic on the card whose result is made up anyway.
# Their order tells when each first ran, and the value is how many there were when it last ran.
instructions: dict[tuple[CodeType, int, int, str], int] = {}
# A folder that all runs of a job share.
SHARED = os.environ.get("OOMFLEET_VIRTUAL_SHARED", "")
IS_TEST_RUN = "OOMFLEET_VIRTUAL_LEFT_OUT" in os.environ
# A file that the job's first read makes. Any file that is newer may hold made-up values.
MARKER = os.path.join(os.environ["OOMFLEET_VIRTUAL_FOLDER"], "first-read")
first_read: int | None = None
# The user's lines at which a library has read values that it may act on, and those at which a Trainer has read some,
# which keeps them. readers.py fills both.
active_reads: set[str] = set()
trainer_reads: set[str] = set()
judged: object = None  # what had been seen at the last verdict; None before the first read
stat = os.stat
# Code whose looks at files are not the job's. is_installed, in reports.py, looks at some while note_file asks it.
OWN_FILE_USERS = (
    *("importlib", "linecache", "/gettext.py", "/logging/", "/shutil.py", "/tempfile.py", "/torch/_", "/triton/"),
    os.path.join(PACKAGE, "reports.py"),
)
# The files in which torch only passes a call on to one of its functions.
TORCH_WRAPPERS = ("/torch/_tensor.py", "/torch/overrides.py", "/torch/functional.py", "/torch/nn/functional.py")


@functools.lru_cache(maxsize=4096)
def is_users(path: str) -> bool:
    is_generated = path.startswith(("<eval_with_key", os.environ["OOMFLEET_VIRTUAL_CACHE"])) or path == "<string>" and not read_source(path)
    return not is_generated and not is_installed(path)


def note(kind: str, frame: FrameType | None = None) -> None:
    """Notes what the user's innermost instruction does. What a library's model reads inside itself stays there."""
    global judged
    frame = frame or sys._getframe(1)
    while frame and not is_users(frame.f_code.co_filename):
        if kind in ("read", "size") and frame.f_code.co_name == "_call_impl":
            kind = "use"
        frame = frame.f_back
    if frame:
        instructions[frame.f_code, frame.f_lasti, frame.f_lineno, kind] = len(instructions)
        if kind in ("read", "filter", "check") and judged is None:
            judged = 0
            probes.has_read = True
            report("following", str(os.getpid()))
            atexit.register(judge)
            os.close(os.open(MARKER, os.O_CREAT))
            watch_files()
            libraries.watch_early_stopping(lambda: note("read"))


def note_direct(kind: str, otherwise: str = "") -> None:
    """Notes one kind if the user's code has called the running torch function itself, and else the other, if any."""
    frame = sys._getframe(1)
    while frame.f_back and is_wrapper(frame.f_code.co_filename):
        frame = frame.f_back
    if is_users(frame.f_code.co_filename):
        note(kind, frame)
    elif otherwise:
        note(otherwise, frame)


@functools.lru_cache(maxsize=4096)
def is_wrapper(path: str) -> bool:
    return path.startswith(PACKAGE) or path.endswith(TORCH_WRAPPERS)


def watch_files() -> None:
    """Counts a look at the files as a read from now on, if the job may have stored made-up values in them."""
    global first_read
    if first_read is None and os.path.exists(MARKER):
        first_read = stat(MARKER).st_mtime_ns
        sys.addaudithook(note_file)
        os.stat = note_stat
        for functions in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks):
            functions.add(note_stat)


def note_stat(*args: Any, **kwargs: Any) -> os.stat_result:
    note_file("stat", args)
    return stat(*args, **kwargs)


def note_file(event: str, args: tuple[Any, ...]) -> None:
    if event not in ("open", "stat", "os.listdir", "os.scandir", "sqlite3.connect") or not args or not isinstance(args[0], (str, os.PathLike)):
        return
    if event == "open" and args[2] & os.O_ACCMODE == os.O_WRONLY or str(args[0]).startswith(("/proc/", "/sys/", "/dev/", os.path.dirname(MARKER))):
        return
    frame = sys._getframe().f_back  # there is none while Python prints a traceback
    is_direct = True  # whether only Python's own library lies between
    while frame and not is_users(path := frame.f_code.co_filename):
        if any(part in path for part in OWN_FILE_USERS):
            return
        is_direct, frame = is_direct and (path.startswith(PACKAGE) or "-packages/" not in path), frame.f_back
    try:
        info = stat(args[0])
        may_differ = max(info.st_mtime_ns, info.st_ctime_ns) >= (first_read or 0) or is_direct and event in ("os.listdir", "os.scandir")
    except (OSError, ValueError):
        may_differ = is_direct  # other values might have made it
    if frame and may_differ and (is_direct or event != "stat"):
        note("read", frame)


def list_seen() -> dict[Any, set[str]]:
    """Returns what happened, by file, line and column of an expression's end, and by whether it is a call."""
    seen: dict[Any, set[str]] = defaultdict(set)
    for code, offset, line, kind in list(instructions):
        while dis.opname[code.co_code[offset]] == "CACHE":
            offset -= 2
        operation, end, column = dis.opname[code.co_code[offset]], line, None
        if any(word in operation for word in ("JUMP", "ITER", "UNPACK", "FORMAT", "NOT", "BOOL")):  # these are no expression of their own
            seen[code.co_filename, line, None, None].add(kind)
            continue
        if hasattr(code, "co_positions"):
            _, end, _, column = next(itertools.islice(code.co_positions(), offset // 2, None))
        seen[code.co_filename, end if column is not None else line, column, "CALL" in operation].add(kind)
    return seen


def read_source(path: str) -> str:
    words = getattr(sys, "orig_argv", [])
    if path == "<string>" and "-c" in words:
        return str(words[words.index("-c") + 1])
    return "".join(linecache.getlines(path))


def read_line(place: str) -> str:
    path, _, line = place.rpartition(":")
    return "".join(read_source(path).split("\n")[int(line) - 1 : int(line)])


def is_plain(value: Any, may_be_container: bool = True) -> bool:
    """Returns whether a value is a number, a text or a tensor of the host, or a flat list or dictionary of such."""
    if may_be_container and type(value) in (list, dict):
        items = [*value, *value.values()] if isinstance(value, dict) else value
        return bool(items) and all(item is None or is_plain(item, may_be_container=False) for item in items)
    if type(value) is sys.modules["torch"].Tensor:
        return bool(value.is_cpu and value.grad_fn is None)
    return isinstance(value, (numbers.Number, str))


def list_plain_globals(modules: Iterable[str]) -> set[str]:
    """Returns the names that are plain in each of these modules that has them."""
    verdicts: dict[str, bool] = {}
    for module in modules:
        for name, value in list(vars(sys.modules[module]).items()):
            verdicts[name] = verdicts.get(name, True) and is_plain(value)
    return {name for name, verdict in verdicts.items() if verdict}


def is_exit_code_seen() -> bool:
    """Returns whether a program of the job may act on how this process ends. torchrun only passes a failure on."""
    parent = str(os.getppid())
    if "TORCHELASTIC_RUN_ID" in os.environ and parent == os.environ.get("OOMFLEET_VIRTUAL_FIRST_PROCESS"):
        return False
    return parent != os.environ.get("OOMFLEET_VIRTUAL_STARTED_BY")


def observe(seen: dict[Any, set[str]], modules: set[str]) -> Observations:
    from .marks import Observations

    observations = Observations(seen, modules, is_exit_code_seen=is_exit_code_seen())
    if IS_TEST_RUN:
        observations.probed = probes.compare_runs(os.path.join(SHARED, "rank" + os.environ.get("RANK", "")))
    for first, ((code, _, line, kind), last) in enumerate(list(instructions.items())):
        place = f"{code.co_filename}:{line}"
        observations.last_uses[place] = max(last, observations.last_uses.get(place, 0))
        if kind in ("read", "filter", "check"):
            observations.first_reads.setdefault(place, first)
    return observations


def judge() -> None:
    """Reports the lines that flow.py doubts. If it does not get to its end, the job gets no cap."""
    global judged
    failure = list(traceback.walk_tb(getattr(sys, "last_traceback", None)))
    progress = (len(instructions), sum(probes.turns.values()), len(failure), len(active_reads))
    if judged in (None, progress):
        return
    from .chains import judge_source

    judged, seen = progress, list_seen()
    files = {name: str(vars(module).get("__file__")) for name, module in list(sys.modules.items()) if type(module) is type(sys)}
    files = {name: path for name, path in files.items() if path.endswith(".py") and os.path.isabs(path) and is_users(path)}
    paths = {key[0] for key in seen} | set(files.values())
    sources = {path: read_source(path) for path in sorted(paths)}
    if any(not sources[key[0]] and "read" in kinds for key, kinds in seen.items()):
        return
    trees = {path: ast.parse(text) for path, text in sources.items()}
    vouched = [line for line in os.environ.get("OOMFLEET_VIRTUAL_VOUCHED", "").split("\n") if line]
    observations = observe(seen, set(files))
    modules = {*files, "__main__"}  # a script that has ended has lost its __file__
    observations.plain_globals = list_plain_globals(modules)
    observations.inherited = libraries.list_inherited(modules)
    verdict = judge_source(trees, observations, vouched)
    if not verdict:
        report("too slow", str(os.getpid()))
        return
    for doubt in verdict.doubts:
        code = {place: read_line(place) for place in (doubt.read, doubt.branch, doubt.use) if place}
        report("steers", json.dumps({**dataclasses.asdict(doubt), "code": code}))
    for place in verdict.early_exits:
        report("early exit", place)
    for place in verdict.to_vouch:
        report("to vouch", place)
    for place in verdict.relied_on:
        report("relied on", str(vouched.index(place)))
    report_lines_to_test(verdict, vouched)
    if verdict.flow.shared_at:  # that can be tested, even if the values were read only as a text or a file
        report("number", min(verdict.flow.shared_at))
    if SHARED and not IS_TEST_RUN:
        Path(SHARED, f"{os.getpid()}.probes").write_text("\n".join(verdict.flow.probes), encoding="utf-8")
    report_reached_error(failure, trees, verdict.flow.reached)
    report("followed", str(os.getpid()))


def report_lines_to_test(verdict: Verdict, vouched: list[str]) -> None:
    """Reports the lines that need test runs. The user's word spares them, unless it is needed against a doubt too."""
    places = active_reads | verdict.flow.to_test
    if trainer_reads:
        places |= verdict.flow.recalled_at
    if is_exit_code_seen():  # a shell can also act on what the job prints
        places |= {place for place, is_read in verdict.flow.sources.items() if is_read}

    unvouched = {place for place in places if not any(is_same_line(place, line) for line in vouched)}
    to_test = unvouched | set(verdict.relied_on)
    for place in sorted(to_test):
        report("to test", place)
    for index, line in enumerate(vouched):
        if not to_test and any(is_same_line(place, line) for place in places):
            report("relied on", str(index))


def report_reached_error(failure: list[tuple[FrameType, int]], trees: dict[str, ast.Module], reached: set[str]) -> None:
    """Reports the user's innermost statement in a traceback, if made-up values reach it."""
    users_lines = [(frame.f_code.co_filename, line) for frame, line in failure if frame.f_code.co_filename in trees]
    for path, line in users_lines[-1:]:
        statements = [node for node in ast.walk(trees[path]) if isinstance(node, ast.stmt)]
        start = max((node.lineno for node in statements if node.lineno <= line <= (node.end_lineno or 0)), default=line)
        if f"{path}:{start}" in reached and not failures.checks_true_copies(*failure[-1]):
            report("reached error", f"{path}:{line}")
