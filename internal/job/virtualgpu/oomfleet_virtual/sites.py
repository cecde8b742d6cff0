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
import runpy
import sys
from collections import defaultdict
from collections.abc import Callable, Iterable
from importlib.machinery import SourceFileLoader
from types import CodeType, FrameType
from typing import Any

from .reports import PACKAGE, is_installed, report
from .source import is_exit

# What an instruction of the user's did: "read", "use" of the card, "view" of one element, "filter", "size" by a made-up number,
# or a "check" that raises an error for some values. Two more are noted only where it calls torch itself: work on the
# "host" alone, and "elementwise" arithmetic on the card whose result is made up anyway.
instructions: set[tuple[CodeType, int, int, str]] = set()
# A file that the job's first read makes. Any file that is newer may hold made-up values.
MARKER = os.path.join(os.environ["OOMFLEET_VIRTUAL_FOLDER"], "first-read")
first_read: int | None = None
judged: int | None = None  # how many instructions had been judged last; None before the first read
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
        instructions.add((frame.f_code, frame.f_lasti, frame.f_lineno, kind))
        if kind in ("read", "filter", "check") and judged is None:
            judged = 0
            report("following", str(os.getpid()))
            atexit.register(judge)
            os.close(os.open(MARKER, os.O_CREAT))
            watch_files()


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
    frame: FrameType | None = sys._getframe(1)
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


def judge() -> None:
    """Reports the lines that flow.py doubts. If it does not get to its end, the job gets no cap."""
    global judged
    if judged in (None, len(instructions)):
        return
    from .chains import Observations, judge_source

    judged, seen = len(instructions), list_seen()
    files = {name: str(vars(module).get("__file__")) for name, module in list(sys.modules.items()) if type(module) is type(sys)}
    files = {name: path for name, path in files.items() if path.endswith(".py") and os.path.isabs(path) and is_users(path)}
    paths = {key[0] for key in seen} | set(files.values())
    sources = {path: read_source(path) for path in sorted(paths)}
    if any(not sources[key[0]] and "read" in kinds for key, kinds in seen.items()):
        return
    trees = {path: ast.parse(text) for path, text in sources.items()}
    vouched = [line for line in os.environ.get("OOMFLEET_VIRTUAL_VOUCHED", "").split("\n") if line]
    plain_globals = list_plain_globals({*files, "__main__"})  # a script that has ended has lost its __file__
    observations = Observations(seen, set(files), plain_globals, is_exit_code_seen())
    verdict = judge_source(trees, observations, vouched)
    if not verdict:
        report("too slow", str(os.getpid()))
        return
    for doubt in verdict.doubts:
        report("steers", json.dumps(dataclasses.asdict(doubt)))
    for place in verdict.early_exits:
        report("early exit", place)
    for place in verdict.to_vouch:
        report("to vouch", place)
    for place in verdict.relied_on:
        report("relied on", str(vouched.index(place)))
    report("followed", str(os.getpid()))


def leave_out_exits(lines: list[str]) -> None:
    """Makes the user's files run without their `break` or exit at these lines, each of which is NAME:LINE."""

    def compile_without(path: str) -> CodeType | None:
        numbers = {int(number) for name, _, number in (line.rpartition(":") for line in lines) if name == os.path.basename(path)}
        if not numbers or is_installed(path):
            return None

        class Remover(ast.NodeTransformer):
            def visit(self, node: Any) -> Any:
                if (isinstance(node, ast.Break) or is_exit(node)) and node.lineno in numbers:
                    report("left out", f"{path}:{node.lineno}")
                    return ast.copy_location(ast.Pass(), node)
                return self.generic_visit(node)

        return compile(Remover().visit(ast.parse(read_source(path))), path, "exec", dont_inherit=True)  # type: ignore[no-any-return]

    def run_script(frame: FrameType, *_: Any) -> None:
        """Is the trace function until the main script begins. Python offers no other hook for that, so it runs the script itself."""
        if frame.f_globals.get("__name__") == "__main__":
            sys.settrace(None)
            if frame.f_back is None and (code := compile_without(frame.f_code.co_filename)):
                exec(code, frame.f_globals)  # noqa: S102
                raise SystemExit

    get_code: Callable[..., Any] = SourceFileLoader.get_code
    run_code: Callable[..., Any] = runpy._run_code  # type: ignore[attr-defined]
    SourceFileLoader.get_code = lambda loader, name: compile_without(loader.get_filename(name)) or get_code(loader, name)  # type: ignore[method-assign,assignment,attr-defined]
    runpy._run_code = lambda code, *args, **kwargs: run_code(compile_without(code.co_filename) or code, *args, **kwargs)  # type: ignore[attr-defined]
    sys.settrace(run_script)
