"""Compiles the user's files for a test run, with the probes that the first run has listed and without early exits."""

from __future__ import annotations

import ast
import builtins
import os
import runpy
import sys
from collections.abc import Callable
from importlib.machinery import SourceFileLoader
from pathlib import Path
from types import CodeType, FrameType
from typing import Any

from . import probes
from .reports import is_installed, report
from .sites import SHARED, read_source
from .source import is_exit

FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)


class Rewriter(ast.NodeTransformer):
    def __init__(self, path: str, exits: list[str]) -> None:
        self.path, self.exits = path, exits
        self.parameters: list[ast.arg] = []  # the positional ones of the innermost function

    def visit(self, node: Any) -> Any:
        is_way_out = isinstance(node, ast.Break) or is_exit(node)
        if is_way_out and f"{os.path.basename(self.path)}:{node.lineno}" in self.exits:
            report("left out", f"{self.path}:{node.lineno}")
            return ast.copy_location(ast.Pass(), node)

        outer = self.parameters
        if isinstance(node, FUNCTIONS):
            self.parameters = [*node.args.posonlyargs, *node.args.args]
        if type(node).__name__ != "MatchValue":  # a pattern cannot hold a call
            self.generic_visit(node)
        self.parameters = outer

        return self.add_probe(node) if isinstance(node, ast.expr) else node

    def add_probe(self, node: ast.expr) -> ast.expr:
        name = probes.name_probe(self.path, node)
        if name not in probes.wanted:
            return node
        probes.kinds.setdefault(name, set())
        if not isinstance(getattr(node, "ctx", ast.Load()), ast.Load):
            return node

        self.spell_out_super(node)
        return ast.copy_location(ast.Call(ast.Name("__probe__", ast.Load()), [ast.Constant(name), node], []), node)

    def spell_out_super(self, node: ast.expr) -> None:
        """Gives `super()` its two arguments. Without them, torch.compile follows it only right before a dot."""
        if isinstance(node, ast.Call) and ast.unparse(node) == "super()" and self.parameters:
            node.args = [ast.Name("__class__", ast.Load()), ast.Name(self.parameters[0].arg, ast.Load())]


def compile_for_test(path: str, exits: list[str]) -> CodeType:
    """Compiles a file without its `break` or exit at the lines in exits, and with the wanted probes."""
    builtins.__probe__ = probes.probe  # type: ignore[attr-defined]
    tree = ast.fix_missing_locations(Rewriter(path, exits).visit(ast.parse(read_source(path))))
    return compile(tree, path, "exec", dont_inherit=True)  # type: ignore[no-any-return]


def rewrite_users_files(exits: list[str]) -> None:
    """Makes the user's files run as a test run needs them. Each exit is NAME:LINE."""
    for listed in Path(SHARED).glob("*.probes"):
        probes.wanted.update(listed.read_text(encoding="utf-8").splitlines())
    names = {place.partition(":")[0] for place in (*exits, *probes.wanted)}

    def recompile(path: str) -> CodeType | None:
        is_wanted = os.path.basename(path) in names and not is_installed(path)
        return compile_for_test(path, exits) if is_wanted else None

    def run_script(frame: FrameType, *_: Any) -> None:
        """Is the trace function until the main script begins. Python offers no other hook for that, so it runs the script itself."""
        if frame.f_globals.get("__name__") == "__main__":
            sys.settrace(None)
            if frame.f_back is None and (code := recompile(frame.f_code.co_filename)):
                sys.call_tracing(exec, (code, frame.f_globals))  # or else caught.py could not trace it
                raise SystemExit

    get_code: Callable[..., Any] = SourceFileLoader.get_code
    run_code: Callable[..., Any] = runpy._run_code  # type: ignore[attr-defined]

    def get_test_code(loader: SourceFileLoader, name: str) -> Any:
        return recompile(loader.get_filename(name)) or get_code(loader, name)

    def run_test_code(code: CodeType, *args: Any, **kwargs: Any) -> Any:
        return run_code(recompile(code.co_filename) or code, *args, **kwargs)

    SourceFileLoader.get_code = get_test_code  # type: ignore[method-assign,assignment]
    runpy._run_code = run_test_code  # type: ignore[attr-defined]
    sys.settrace(run_script)
