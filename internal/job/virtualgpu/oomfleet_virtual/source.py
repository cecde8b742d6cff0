"""Reads the job's source, to tell what a running line does with a value that was not computed, or with a full card."""

from __future__ import annotations

import ast
import functools
import linecache
import re
from types import FrameType

# Calls that log or save, and what they are given. None of them allocates on the card.
HARMLESS_CALL = re.compile(r"print\w*|log(_metrics?|_dict)?|add_scalar|info|debug|warn(ing)?|write|format|save\w*|dumps?|makedirs|mkdir|join|copyfile|state_dict|item|str|float|round|m(in|ax)")
# Names under which a script keeps its best score, or the state that it saves.
RECORD = re.compile(r"best|checkpoint|ckpt", re.IGNORECASE)
OUT_OF_MEMORY = re.compile(r"out.?of.?memory|(?<![a-z])oom(?![a-z])|reduce_batch", re.IGNORECASE)


@functools.lru_cache(maxsize=64)
def list_statements(path: str) -> list[ast.stmt]:
    """Returns a file's statements, outer ones first; none if it cannot be read."""
    try:
        return [node for node in ast.walk(ast.parse("".join(linecache.getlines(path)))) if isinstance(node, ast.stmt)]
    except (SyntaxError, ValueError):
        return []


def spans(first: ast.stmt, last: ast.stmt, line: int) -> bool:
    return first.lineno <= line <= (last.end_lineno or 0)


def find_statement(path: str, line: int) -> ast.stmt | None:
    """Returns the innermost statement on a line. Of `if done: break`, that is the `if`."""
    around = [node for node in list_statements(path) if spans(node, node, line)]
    return max(around, key=lambda node: node.lineno, default=None)


def name_calls(node: ast.AST) -> list[str]:
    return [ast.unparse(call.func).rpartition(".")[2] for call in ast.walk(node) if isinstance(call, ast.Call)]


def only_keeps_records(node: ast.stmt) -> bool:
    """Returns whether a statement does no more than to log, to save a checkpoint, or to note the best score."""
    if isinstance(node, ast.If):
        return all(map(only_keeps_records, node.body + node.orelse))
    if isinstance(node, ast.Assign):
        is_record = all(RECORD.search(ast.unparse(target)) for target in node.targets)  # any other name could hold a size
        return is_record and all(map(HARMLESS_CALL.fullmatch, name_calls(node)))
    if isinstance(node, ast.Expr):
        return isinstance(node.value, ast.Call) and all(map(HARMLESS_CALL.fullmatch, name_calls(node)))
    return isinstance(node, ast.Pass)


def keeps_unknown_number(node: ast.stmt, outcome: bool | None) -> bool:
    """Returns whether a statement like `x = max(t.item(), 1e-3)` chose the unknown number, whose later uses are then watched."""
    call = node.value if isinstance(node, (ast.Assign, ast.Return)) else None
    if not (isinstance(call, ast.Call) and ast.unparse(call.func) in ("min", "max") and len(call.args) == 2):
        return False
    # Both functions return their second argument if the comparison is true.
    bound, chosen = call.args if outcome else reversed(call.args)
    decides_more = any(isinstance(part, (ast.Compare, ast.BoolOp, ast.IfExp, ast.Not)) or isinstance(part, ast.Call) and isinstance(part.func, ast.Name) for part in ast.walk(chosen))
    return outcome is not None and isinstance(bound, ast.Constant) and isinstance(bound.value, float) and not decides_more


def ranks_for_log(path: str, node: ast.stmt) -> bool:
    """Returns whether a statement sorts scores, or picks one, under a name that is only ever logged or saved."""
    if not (isinstance(node, ast.Assign) and len(node.targets) == 1 and isinstance(target := node.targets[0], ast.Name)):
        return False
    calls = name_calls(node)
    if not calls or calls[0] not in ("sorted", "min", "max") or not all(name in ("sorted", "get") or HARMLESS_CALL.fullmatch(name) for name in calls):
        return False
    names = (part for statement in list_statements(path) for part in ast.walk(statement) if isinstance(part, ast.Name))
    lines = {name.lineno for name in names if name.id == target.id and isinstance(name.ctx, ast.Load)}
    uses = [find_statement(path, line) for line in lines]
    return bool(uses) and all(isinstance(use, ast.Expr) and only_keeps_records(use) for use in uses)


@functools.lru_cache(maxsize=1024)
def classify_decision(path: str, line: int, outcome: bool | None) -> str:
    """Returns the kind of guess that a line makes when it reads an unknown value; "" if no allocation depends on it.

    outcome is the result of a comparison, or None for any other use.
    """
    node = find_statement(path, line)
    if node is None:
        return "value"
    if keeps_unknown_number(node, outcome) or ranks_for_log(path, node):
        return ""
    if only_keeps_records(node) and (outcome is not None or not isinstance(node, ast.Assign)):
        # A flag like is_best passes the decision on.
        later = [other for other in list_statements(path) if isinstance(other, (ast.If, ast.While)) and "best" in ast.unparse(other.test).lower()]
        if isinstance(node, ast.Expr) or all(map(only_keeps_records, later)):
            return ""
    if isinstance(node, ast.If) and outcome is False and isinstance(node.body[-1], ast.Break) and not node.orelse:
        is_negated = any(isinstance(part, ast.Not) for part in ast.walk(node.test))
        if not is_negated and all(map(only_keeps_records, node.body[:-1])):
            return "limit"
    return "output" if outcome is None and is_decoded(path, node) else "value"


def is_decoded(path: str, node: ast.stmt) -> bool:
    """Returns whether a statement turns tokens into text, or gives them a name that a later one passes to decode()."""
    if isinstance(node, ast.Assign) and name_calls(node) == ["tolist"]:
        use = re.compile(rf"decode\({re.escape(ast.unparse(node.targets[0]))}\b")
        return any(map(use.search, linecache.getlines(path)[node.lineno :]))
    return isinstance(node, (ast.Assign, ast.Expr, ast.Return)) and any(name.endswith("decode") for name in name_calls(node))


@functools.lru_cache(maxsize=1024)
def find_handler(path: str, line: int) -> int:
    """Returns the line of an `except` around a line that seems meant for an out-of-memory error; 0 without one."""
    for node in list_statements(path):
        if isinstance(node, ast.Try) and spans(node.body[0], node.body[-1], line):
            for handler in node.handlers:
                caught = ast.unparse(handler.type) if handler.type else "RuntimeError"
                goes_on = "RuntimeError" in caught and not isinstance(handler.body[-1], ast.Raise)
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
