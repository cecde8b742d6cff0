"""Reads the job's source: which statement is on a line, where a name is used, and what catches an out-of-memory error."""

from __future__ import annotations

import ast
import functools
import linecache
import re
from collections import defaultdict
from types import FrameType

OUT_OF_MEMORY = re.compile(r"out.?of.?memory|(?<![a-z])oom(?![a-z])|reduce_batch", re.IGNORECASE)
LOOPS = (ast.For, ast.AsyncFor, ast.While)
SCOPES = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda, ast.Module)


class Module:
    """A parsed file. It is empty if the file cannot be read."""

    def __init__(self, text: str) -> None:
        try:
            self.tree = ast.parse(text)
        except (SyntaxError, ValueError):
            self.tree = ast.parse("")
        self.statements: list[ast.stmt] = []  # outer ones first
        self.imports: dict[str, str] = {}  # the package that each imported name comes from
        self.names: dict[str, list[ast.Name | ast.arg]] = defaultdict(list)
        self.members: dict[str, list[ast.AST]] = defaultdict(list)  # uses of attributes, and calls of functions
        self.functions: dict[str, list[ast.FunctionDef]] = defaultdict(list)
        self.shared: set[tuple[ast.AST, str]] = set()  # the names that a function declares global or nonlocal
        for node in ast.walk(self.tree):
            for child in ast.iter_child_nodes(node):
                vars(child)["parent"] = node
            if isinstance(node, ast.stmt):
                self.statements.append(node)
            if isinstance(node, (ast.Import, ast.ImportFrom)):
                self.imports.update(((alias.asname or alias.name).partition(".")[0], (getattr(node, "module", "") or alias.name).partition(".")[0]) for alias in node.names)
            elif isinstance(node, (ast.Name, ast.arg)):
                self.names[name_of(node)].append(node)
            elif isinstance(node, ast.Attribute) and isinstance(node.ctx, ast.Load):
                self.members[node.attr].append(node)
            elif isinstance(node, ast.Call) and isinstance(node.func, ast.Name):
                self.members[node.func.id].append(node)
            elif isinstance(node, ast.FunctionDef):
                self.functions[node.name].append(node)
            elif isinstance(node, (ast.Global, ast.Nonlocal)):
                self.shared.update((find_scope(node), name) for name in node.names)

    def find_statement(self, line: int) -> ast.stmt | None:
        """Returns the innermost statement on a line. Of `if done: break`, that is the `if`."""
        around = [node for node in self.statements if spans(node, node, line)]
        return max(around, key=lambda node: (node.lineno, not isinstance(node, ast.With)), default=None)

    def find_uses(self, target: ast.Name | ast.arg, runs_once: bool) -> list[ast.AST]:
        """Returns the reads of a variable that may see what target stores. Of a caller's list that is changed, there are none.

        runs_once leaves out what a later call of the same function reads from a global variable.
        """
        name = name_of(target)
        writes = [other for other in self.names[name] if not is_read(other)]
        scopes = {scope for scope in map(find_scope, writes) if (scope, name) not in self.shared} | {self.tree}

        def find_owner(node: ast.AST) -> ast.AST:
            return next(outer for outer in list_ancestors(node) if outer in scopes)

        def is_past(use: ast.Name | ast.arg) -> bool:
            """Returns whether a read comes before the target, and no loop carries the target's value back to it."""
            if is_read(target) or use.lineno >= target.lineno or find_scope(use) is not scope or scope is not owner and not runs_once:
                return False
            around = list_ancestors(use)
            loop = next((outer for outer in around if isinstance(outer, LOOPS) and outer in list_ancestors(target)), None)
            return loop is None or any(loop.lineno <= write.lineno < use.lineno and replaces_value(write, around) for write in writes)

        scope, owner = find_scope(target), find_owner(target)
        if is_read(target) and any(isinstance(write, ast.arg) and find_scope(write) is owner for write in writes):
            return []
        return [use for use in self.names[name] if is_read(use) and use is not target and find_owner(use) is owner and not is_past(use)]


@functools.lru_cache(maxsize=64)
def read_module(path: str) -> Module:
    return Module("".join(linecache.getlines(path)))


def name_of(node: ast.Name | ast.arg) -> str:
    return node.id if isinstance(node, ast.Name) else node.arg


def name_call(call: ast.Call) -> str:
    return ast.unparse(call.func).rpartition(".")[2]


def is_read(node: ast.Name | ast.arg) -> bool:
    return isinstance(node, ast.Name) and isinstance(node.ctx, ast.Load)


def replaces_value(write: ast.AST, blocks: list[ast.AST]) -> bool:
    """Returns whether a variable is always given a new value, on the way into these blocks."""
    statement = next(outer for outer in list_ancestors(write) if isinstance(outer, (ast.stmt, ast.comprehension)))
    return statement in blocks if isinstance(statement, ast.For) else isinstance(statement, ast.Assign) and list_ancestors(statement)[0] in blocks


def list_ancestors(node: ast.AST) -> list[ast.AST]:
    """Returns the nodes around a node, from its parent to the module."""
    parent = vars(node).get("parent")
    return [parent, *list_ancestors(parent)] if parent else []


def find_scope(node: ast.AST) -> ast.AST:
    return next(outer for outer in list_ancestors(node) if isinstance(outer, SCOPES))


def walk_header(node: ast.stmt) -> list[ast.expr]:
    """Returns a statement's expressions, without those of the statements inside it."""
    parts = (child for child in ast.iter_child_nodes(node) if isinstance(child, (ast.expr, ast.withitem)))
    return [inner for part in parts for inner in ast.walk(part) if isinstance(inner, ast.expr)]


def spans(first: ast.stmt, last: ast.stmt, line: int) -> bool:
    return first.lineno <= line <= (last.end_lineno or 0)


@functools.lru_cache(maxsize=1024)
def find_handler(path: str, line: int) -> int:
    """Returns the line of an `except` around a line that seems meant for an out-of-memory error; 0 without one."""
    for node in read_module(path).statements:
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
