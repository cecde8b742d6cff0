"""Reads the job's source to find what catches an out-of-memory error, and what ends the job."""

from __future__ import annotations

import ast
import functools
import linecache
import re
from types import FrameType

OUT_OF_MEMORY = re.compile(r"out.?of.?memory|(?<![a-z])oom(?![a-z])|reduce_batch", re.IGNORECASE)


def is_exit(node: ast.AST) -> bool:
    if isinstance(node, ast.Raise):
        return node.exc is not None and ast.unparse(node.exc).startswith("SystemExit")
    return isinstance(node, ast.Expr) and isinstance(node.value, ast.Call) and ast.unparse(node.value.func) in ("sys.exit", "exit", "quit", "os._exit")


@functools.lru_cache(maxsize=64)
def list_try_statements(path: str) -> list[ast.Try]:
    """Returns those of a file, outer ones first. A file that cannot be read has none."""
    try:
        return [node for node in ast.walk(ast.parse("".join(linecache.getlines(path)))) if isinstance(node, ast.Try)]
    except (SyntaxError, ValueError):
        return []


@functools.lru_cache(maxsize=1024)
def find_handler(path: str, line: int) -> int:
    """Returns the line of an `except` around a line that seems meant for an out-of-memory error; 0 without one."""
    for node in list_try_statements(path):
        if node.body[0].lineno <= line <= (node.body[-1].end_lineno or 0):
            for handler in node.handlers:
                caught = ast.unparse(handler.type) if handler.type else "RuntimeError"
                leaves = any(isinstance(part, (ast.Continue, ast.Break, ast.Return)) for part in ast.walk(handler))
                goes_on = "RuntimeError" in caught and (leaves or not isinstance(handler.body[-1], ast.Raise))
                if goes_on or OUT_OF_MEMORY.search(ast.unparse(handler)):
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
