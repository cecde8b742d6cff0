"""Watches the decisions in the user's own code, in the runs that test made-up values.

No made-up value is ever the word "yes", or label 281 of a thousand. So each test and comparison reports its outcome, with
a digest of its operands. If the digests differ between runs and the outcome never does, a further run forces the other one.
A variable inherits the digest of what it was computed from, so `if match:` depends on the text that was searched.
The user's files are compiled with calls to this module for that. No name in them matters.
"""

from __future__ import annotations

import ast
import contextlib
import itertools
import json
import os
import re
import runpy
import sys
import threading
import zlib
from collections.abc import Callable
from importlib.machinery import SourceFileLoader
from types import CodeType, FrameType
from typing import Any

from .reports import is_installed, observe

# The name under which the user's code finds this module.
NAME = "__oomfleet_decisions__"
# So many of a decision's first turns are reported, and so many of a container's items are digested.
MAX_TURNS, MAX_ITEMS = 32, 64
# A decision is forced only so often, so that a loop that it guards comes to an end.
MAX_FORCED = 1000
# Built-in functions whose result says all that a test learns of their arguments.
SUMMARIES = {"len", "isinstance", "issubclass", "hasattr", "callable", "type"}
CONTAINERS = (str, bytes, list, tuple, set, frozenset, dict)


class State(threading.local):
    digest = 0  # the sum over all operands so far


state, is_watching = State(), False
turns: dict[str, int] = {}
later_outcomes: set[tuple[str, bool]] = set()
origins: dict[str, int] = {}  # by variable
forced: dict[str, dict[str, Any]] = {}
has_forced = False


def is_compiling() -> bool:
    return False  # replaced by torch's function: a compiler must see the user's code as it was written


def note_read(run: str) -> None:
    """Starts watching. A decision that reads a made-up value itself gets another digest in each run."""
    global is_watching
    is_watching = True
    state.digest += zlib.crc32(run.encode())


def is_host_array(value: Any) -> bool:
    kind = type(value)
    is_array = str(kind.__module__).partition(".")[0] in ("numpy", "pandas", "torch") and hasattr(kind, "tolist") and hasattr(kind, "dtype")
    return is_array and getattr(value, "is_cpu", True)


def digest_value(value: Any, depth: int = 3) -> int:
    """Returns a number that changes with plain data. It is 0 for flags, and for what cannot be looked into."""
    kind = type(value)
    if kind is bool or depth == 0:
        return 0
    if kind in (int, float, str, bytes):
        return zlib.crc32(ascii(value if kind is not int else hex(value)).encode())
    if isinstance(value, CONTAINERS[2:]):
        items = itertools.islice(value.items() if isinstance(value, dict) else value, MAX_ITEMS)
        return sum(digest_value(item, depth - 1) * place for place, item in enumerate(items, 1)) % (1 << 32)
    if is_host_array(value):
        with contextlib.suppress(Exception):  # such as a sparse tensor
            flat = getattr(value, "to_numpy", lambda: value)().reshape(-1)
            return digest_value(flat[:: len(flat) // MAX_ITEMS + 1].tolist(), 2)
    return 0


def see(site: str, value: Any) -> Any:
    if not is_compiling() and is_watching and turns.get(site, 0) < MAX_TURNS:
        state.digest += digest_value(value)
    return value


def inherit(variable: str, if_empty: bool, value: Any) -> Any:
    if not is_compiling() and is_watching and (not if_empty or value is None or isinstance(value, CONTAINERS) and not value):
        state.digest += origins.get(variable, 0)
    return value


def assign(variable: str, before: int, value: Any) -> Any:
    if not is_compiling() and is_watching:  # a flag is forced where it is computed
        origins[variable] = 0 if type(value) is bool else (state.digest - before) % (1 << 32)
    return value


def begin() -> int:
    return 0 if is_compiling() else state.digest


def decide(site: str, place: str, kind: str, is_test: bool, before: int, value: Any) -> Any:
    """Returns the value of a test, comparison or call, or the one that is forced. A mask is true if any of its elements is."""
    global has_forced
    if is_compiling():
        return value
    outcome = bool(value) if is_test else value
    if not is_watching:
        return outcome
    if is_mask := not is_test and is_host_array(value) and str(value.dtype).endswith("bool"):
        outcome, kind = bool(value.any()), "mask" if value.ndim else kind
    turn = turns[site] = turns.get(site, -1) + 1
    if type(outcome) is not bool:
        return value
    if is_test:
        see(site, len(value) if isinstance(value, CONTAINERS) else value)
    digest, order = (state.digest - before) % (1 << 32), forced.get(site)
    # Until a decision is forced, this run repeats an earlier one. Operands that differ even so are times or temporary names.
    is_noise = bool(order and turn == 0 and not has_forced and digest not in order["digests"])
    if is_noise:
        del forced[site]
    elif order and order["from"] <= turn < (1 if kind == "loop" else MAX_FORCED) and outcome != order["outcome"]:
        has_forced, outcome = True, order["outcome"]
        value = (value | True if outcome else value & False) if is_mask else outcome
    if turn < MAX_TURNS or (site, outcome) not in later_outcomes:
        observe(site=site, place=place, kind=kind, turn=turn, outcome=outcome, digest=digest if turn < MAX_TURNS else 0, noise=is_noise)
    if turn:
        later_outcomes.add((site, outcome))
    return outcome if is_test else value


class Rewriter(ast.NodeTransformer):
    """Wraps tests, comparisons, and calls whose result is kept, in calls of decide."""

    def __init__(self, path: str, text: bytes) -> None:
        self.path, self.sites = path, (f"{zlib.crc32(text):x}-{number}" for number in itertools.count())
        self.exits = ("sys.exit(", *(call for call in ("exit(", "quit(") if f"def {call}".encode() not in text))
        # The module and the functions around the current node, each with the variables that it assigns.
        self.scopes: list[tuple[str, set[str]]] = [(next(self.sites), set())]

    def name_variable(self, name: str) -> str:
        return next((scope for scope, names in reversed(self.scopes) if name in names), self.scopes[0][0]) + name

    def inherit(self, node: ast.expr, if_empty: bool = False) -> ast.expr:
        return self.call(node, "inherit", self.name_variable(node.id), if_empty, node) if isinstance(node, ast.Name) else self.visit(node)

    def ends_job(self, block: list[ast.stmt]) -> bool:
        last = block[-1] if block else None
        return isinstance(last, ast.Raise) or isinstance(last, ast.Expr) and ast.unparse(last).startswith(self.exits)

    def call(self, like: ast.expr, function: str, *arguments: ast.expr | str | bool) -> ast.expr:
        nodes = [argument if isinstance(argument, ast.expr) else ast.Constant(argument) for argument in arguments]
        return ast.copy_location(ast.Call(ast.Attribute(ast.Name(NAME, ast.Load()), function, ast.Load()), nodes, []), like)

    def watch_operands(self, site: str, node: ast.expr) -> ast.expr:
        def watch(operand: ast.expr) -> ast.expr:
            is_plain = isinstance(operand, (ast.Constant, ast.Starred))
            return self.visit(operand) if is_plain else self.call(operand, "see", site, self.watch_operands(site, operand))

        if isinstance(node, ast.Name):
            return self.inherit(node)
        if isinstance(node, ast.Compare) and isinstance(node.ops[0], (ast.Is, ast.IsNot)):
            node.left = self.inherit(node.left, if_empty=True)
        elif isinstance(node, ast.Compare):
            node.left, node.comparators = watch(node.left), list(map(watch, node.comparators))
        elif isinstance(node, ast.Subscript) and not isinstance(node.slice, (ast.Slice, ast.Tuple)):
            node.value, node.slice = self.visit(node.value), watch(node.slice)
        elif isinstance(node, ast.Call) and getattr(node.func, "id", "") in SUMMARIES:
            node.args = [self.inherit(argument, if_empty=True) for argument in node.args]
        elif isinstance(node, ast.BinOp):
            node.left, node.right = watch(node.left), watch(node.right)
        elif isinstance(node, ast.NamedExpr):
            node.value = self.watch_operands(site, node.value)
        elif isinstance(node, ast.Call):
            node.args, node.keywords = list(map(watch, node.args)), list(map(self.visit, node.keywords))
            if isinstance(node.func, ast.Attribute):
                node.func.value = watch(node.func.value)
        else:
            self.generic_visit(node)
        return node

    def wrap(self, node: ast.expr, is_test: bool = False, is_loop: bool = False) -> ast.expr:
        if isinstance(node, ast.BoolOp):
            node.values = [self.wrap(value, is_test, is_loop) for value in node.values]
            return node
        if isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.Not):
            node.operand = self.wrap(node.operand, True, is_loop)
            return node
        if isinstance(node, ast.Constant) or not (is_test or isinstance(node, (ast.Compare, ast.Call, ast.Subscript))):
            return self.visit(node)
        is_ordering = any(isinstance(operator, (ast.Lt, ast.LtE, ast.Gt, ast.GtE)) for operator in getattr(node, "ops", []))
        site, kind = next(self.sites), "loop" if is_loop else "ordering" if is_ordering else "test"
        return self.call(node, "decide", site, f"{self.path}:{node.lineno}", kind, is_test, self.call(node, "begin"), self.watch_operands(site, node))

    def generic_visit(self, node: ast.AST) -> ast.AST:
        if isinstance(node, ast.Assert):  # a job that works never takes the other way
            return node
        is_guard = isinstance(node, ast.If) and (self.ends_job(node.body) or self.ends_job(node.orelse))
        for field, value in ast.iter_fields(node):
            if field == "test":
                value = value if is_guard else self.wrap(value, True, isinstance(node, ast.While))
            elif field == "ifs":
                value = [self.wrap(test, True) for test in value]
            elif value and (field == "elt" or field == "value" and isinstance(node, (ast.Assign, ast.AugAssign, ast.AnnAssign, ast.Return, ast.DictComp))):
                value = self.wrap(value)
            elif isinstance(value, list):
                value = [self.visit(item) if isinstance(item, ast.AST) else item for item in value]
            elif field == "body" and isinstance(node, ast.Lambda):
                value = self.wrap(value)
            elif isinstance(value, ast.AST):
                value = self.visit(value)
            setattr(node, field, value)
        return node

    def visit_Module(self, node: ast.Module) -> ast.Module:
        """Adds the import of this module, after the docstring and the imports from __future__."""
        is_header = [getattr(line, "module", "") == "__future__" or isinstance(line, ast.Expr) and isinstance(line.value, ast.Constant) for line in node.body]
        node.body.insert([*is_header, False].index(False), ast.ImportFrom(__package__, [ast.alias("decisions", NAME)], 0))
        self.generic_visit(node)
        return node

    def visit_FunctionDef(self, node: ast.FunctionDef) -> ast.AST:
        parts = list(ast.walk(node))
        names = {part.id for part in parts if isinstance(part, ast.Name) and isinstance(part.ctx, ast.Store)} | {part.arg for part in parts if isinstance(part, ast.arg)}
        self.scopes.append((next(self.sites), names.difference(*(part.names for part in parts if isinstance(part, (ast.Global, ast.Nonlocal))))))
        self.generic_visit(node)
        self.scopes.pop()
        return node

    def visit_Assign(self, node: ast.Assign) -> ast.AST:
        self.generic_visit(node)
        if isinstance(target := node.targets[0], ast.Name):
            node.value = self.call(node.value, "assign", self.name_variable(target.id), self.call(node.value, "begin"), node.value)
        return node

    def visit_Compare(self, node: ast.Compare) -> ast.expr:
        return self.wrap(node)


def compile_watched(path: str) -> CodeType | None:
    """Returns the code of one of the user's files with its decisions watched; None for any other file."""
    if not os.path.isfile(path) or is_installed(os.path.abspath(path)):
        return None
    with open(path, "rb") as file:
        text = file.read()
    if re.search(rb"(import|from) numba\b", text):  # it compiles bytecode, and cannot call this module
        return None
    try:
        return compile(ast.fix_missing_locations(Rewriter(path, text).visit(ast.parse(text, path))), path, "exec", dont_inherit=True)
    except (SyntaxError, ValueError, RecursionError):
        return None


def run_script(frame: FrameType, *_: Any) -> None:
    """Is the trace function until the main script begins. Python offers no other hook for that, so it runs the script itself."""
    if frame.f_globals.get("__name__") == "__main__":
        sys.settrace(None)
        if frame.f_back is None and (code := compile_watched(frame.f_code.co_filename)):
            exec(code, frame.f_globals)  # noqa: S102
            raise SystemExit


def install(orders: str) -> None:
    """Watches the user's files that are loaded from now on. orders is a list of Forced, as JSON."""
    forced.update((order["site"], order) for order in json.loads(orders) or [])
    get_code: Callable[..., Any] = SourceFileLoader.get_code
    run_code: Callable[..., Any] = runpy._run_code  # type: ignore[attr-defined]
    SourceFileLoader.get_code = lambda loader, name: compile_watched(loader.get_filename(name)) or get_code(loader, name)  # type: ignore[method-assign,assignment,attr-defined]
    runpy._run_code = lambda code, *args, **kwargs: run_code(compile_watched(code.co_filename) or code, *args, **kwargs)  # type: ignore[attr-defined]
    os.register_at_fork(after_in_child=lambda: globals().update(is_watching=False))  # a loader's workers read nothing
    sys.settrace(run_script)
