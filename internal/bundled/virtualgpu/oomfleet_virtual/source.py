"""Reads the job's source to find what catches errors, and what ends the job."""

from __future__ import annotations

import ast
import functools
import linecache
import os
import re
from types import CodeType, FrameType

OUT_OF_MEMORY = re.compile(r"out.?of.?memory|(?<![a-z])oom(?![a-z])|reduce_batch", re.IGNORECASE)


@functools.cache
def is_exit(node: ast.AST) -> bool:
    if isinstance(node, ast.Raise):
        return node.exc is not None and ast.unparse(node.exc).startswith("SystemExit")
    if not isinstance(node, ast.Expr) or not isinstance(node.value, ast.Call):
        return False
    return ast.unparse(node.value.func) in ("sys.exit", "exit", "quit", "os._exit")


@functools.lru_cache(maxsize=64)
def list_try_statements(path: str) -> list[ast.Try]:
    """Returns those of a file, outer ones first. A file that cannot be read has none."""
    try:
        return [node for node in ast.walk(ast.parse("".join(linecache.getlines(path)))) if isinstance(node, ast.Try)]
    except (SyntaxError, ValueError):
        return []


@functools.lru_cache(maxsize=4096)
def is_same_line(seen: str, named: str) -> bool:
    """Compares a FILE:LINE of the job with one that the user named. A sandbox may put folders before the first."""
    seen_file, _, seen_line = seen.rpartition(":")
    named_file, _, named_line = named.rpartition(":")
    if seen_line != named_line:
        return False
    return seen_file.endswith(named_file) or os.path.realpath(seen_file).endswith(os.path.realpath(named_file))


def goes_on(handler: ast.ExceptHandler) -> bool:
    """Returns whether the job continues after a handler."""
    last = handler.body[-1]
    return not isinstance(last, ast.Raise) and not is_exit(last)


@functools.cache
def may_end_well(handler: ast.ExceptHandler) -> bool:
    """Returns whether the job may succeed after a handler: it goes on, or exits with a status that may be 0."""
    last = handler.body[-1]
    if not is_exit(last):
        return goes_on(handler)
    arguments = getattr(next(ast.iter_child_nodes(last)), "args", [])
    return not any(isinstance(status, ast.Constant) and status.value for status in arguments)


def name_raised_error(node: ast.Raise) -> str:
    """Returns the last name of the error that a statement raises; "" if it has none."""
    error = node.exc.func if isinstance(node.exc, ast.Call) else node.exc
    return str(getattr(error, "attr", getattr(error, "id", "")))


@functools.cache
def may_leave_loop(node: ast.AST, breaks_leave: bool = True) -> bool:
    """Returns whether a statement in a loop's body has a `return`, or a `break` from that loop."""
    if isinstance(node, (ast.Return, ast.Break)):
        return breaks_leave or isinstance(node, ast.Return)
    if isinstance(node, (ast.FunctionDef, ast.AsyncFunctionDef, ast.expr)):
        return False
    if isinstance(node, (ast.For, ast.AsyncFor, ast.While)):
        returns = any(may_leave_loop(part, False) for part in node.body)
        return returns or any(may_leave_loop(part, breaks_leave) for part in node.orelse)
    return any(may_leave_loop(part, breaks_leave) for part in ast.iter_child_nodes(node))


@functools.lru_cache(maxsize=4096)
def list_forgiven_errors(code: CodeType, line: int | None) -> frozenset[str]:
    """Returns the names of the errors after which a function goes on, if they arise at this line."""
    if not line or not getattr(code, "co_exceptiontable", b""):  # most files then need not be parsed
        return frozenset()
    forgiven: set[str] = set()
    for node in list_try_statements(code.co_filename):
        if code.co_firstlineno <= node.lineno <= line <= (node.body[-1].end_lineno or 0):
            for handler in filter(goes_on, node.handlers):
                forgiven.update(re.findall(r"\w+", ast.unparse(handler.type)) if handler.type else ["Exception"])
    return frozenset(forgiven - {"KeyboardInterrupt", "StopIteration"})


@functools.lru_cache(maxsize=1024)
def find_handler(path: str, line: int) -> int:
    """Returns the line of an `except` around a line that seems meant for an out-of-memory error; 0 without one."""
    for node in list_try_statements(path):
        if node.body[0].lineno <= line <= (node.body[-1].end_lineno or 0):
            for handler in node.handlers:
                caught = ast.unparse(handler.type) if handler.type else "RuntimeError"
                leaves = any(isinstance(part, (ast.Continue, ast.Break, ast.Return)) for part in ast.walk(handler))
                recovers = "RuntimeError" in caught and (leaves or not isinstance(handler.body[-1], ast.Raise))
                if recovers or OUT_OF_MEMORY.search(ast.unparse(handler)):
                    return handler.lineno
    return 0


def find_running_handler(frame: FrameType | None, skipped: tuple[str, ...]) -> str:
    """Returns FILE:LINE of the innermost such `except` on a stack, outside the skipped folders; "" without one."""
    while frame:
        path = frame.f_code.co_filename
        if not path.startswith(skipped) and (line := find_handler(path, frame.f_lineno or 0)):
            return f"{path}:{line}"
        frame = frame.f_back
    return ""
