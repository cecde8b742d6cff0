"""Finds the lines of the user's code where made-up values may steer what happens on the card.

The rule: a value that was read from the card may be computed with, stored and reported on the host. It may not be given to
anything that can use the card, nor decide whether such a thing runs. That covers the code which no run has reached.

The one exception is a `break` from a `for` loop, or an exit. The test runs leave those out, and so bound the job.
"""

from __future__ import annotations

import ast
import time
from typing import Any

from . import names
from .expressions import (
    FLAGS,
    FUNCTIONS,
    ITERATION,
    LAZY,
    LIBRARY,
    MADE_UP,
    ON_CARD,
    STATE,
    Expressions,
    Instance,
    Marks,
    Scope,
    is_collection,
    is_own,
)

MAX_SECONDS = 30


def is_exit(node: ast.AST) -> bool:
    if isinstance(node, ast.Raise):
        return node.exc is not None and ast.unparse(node.exc).startswith("SystemExit")
    return isinstance(node, ast.Expr) and isinstance(node.value, ast.Call) and ast.unparse(node.value.func) in names.EXITS


def list_assigned(node: ast.AST) -> set[str]:
    return {part.id for part in ast.walk(node) if isinstance(part, ast.Name) and not isinstance(part.ctx, ast.Load)}


class Flow(Expressions):
    def __init__(self, trees: dict[str, ast.Module], seen: Any, modules: set[str]) -> None:
        super().__init__(seen)
        self.trees, self.modules = trees, modules - names.HOST_PACKAGES  # the names under which the trees are imported
        self.early_exits: dict[str, None] = {}
        self.loops: list[ast.AST] = []
        self.skips = 0  # how many statements so far may skip the rest of their block because of made-up values

    def follow(self) -> bool:
        """Goes through all files until nothing more is learnt. Returns false if that takes too long."""
        for node in (node for tree in self.trees.values() for node in ast.walk(tree) if isinstance(node, (ast.Global, ast.Nonlocal))):
            for name in node.names:
                self.add((name, "is shared"), {True})
        before, deadline = -1, time.process_time() + MAX_SECONDS
        while before != self.changes:
            before = self.changes
            for path, tree in self.trees.items():
                self.scope = Scope(path, tree)
                self.run_block(tree.body)
                if time.process_time() > deadline:
                    return False
        self.doubts.update((f"{path}:{line}", None) for path, line, *_ in self.unexplained)
        return True

    def run_block(self, block: list[ast.stmt]) -> None:
        scope, before, skips, uses = self.scope, self.scope.is_decided, self.skips, self.uses
        for node in block:
            if is_exit(node) and scope.is_decided:
                self.early_exits[f"{scope.path}:{node.lineno}"] = None
            getattr(self, "run_" + type(node).__name__, self.evaluate_parts)(node)
            scope.is_decided |= self.skips > skips or scope.can_fail and self.uses > uses
        scope.is_decided = before

    def run_branch(self, test: Marks, block: list[ast.stmt]) -> None:
        """Follows a block that may not run, or not to its end."""
        before = dict(self.scope.certain)
        with self.decided_by(test):
            self.run_block(block)
        self.scope.certain = before

    def forget(self, node: ast.AST) -> None:
        for name in list_assigned(node):
            self.scope.certain.pop(name, None)

    def run_Expr(self, node: ast.Expr) -> None:
        marks = self.evaluate_Call(node.value, is_statement=True) if isinstance(node.value, ast.Call) else self.evaluate(node.value)
        self.uses += MADE_UP in marks

    def run_Assign(self, node: Any) -> None:
        for target in getattr(node, "targets", None) or [node.target] * bool(node.value):
            if isinstance(target, ast.Tuple) and isinstance(node.value, ast.Tuple) and len(target.elts) == len(node.value.elts):
                for part, marks in zip(target.elts, [self.evaluate(value) for value in node.value.elts]):
                    self.assign(part, marks)
            else:  # None frees what the variable held
                self.assign(target, self.evaluate(target) & {ON_CARD} if self.scope.is_decided and ast.unparse(node.value) == "None" else self.evaluate(node.value))

    run_AnnAssign = run_Assign

    def run_AugAssign(self, node: ast.AugAssign) -> None:
        old = self.evaluate(node.target)
        marks = self.operate(node, old | self.evaluate(node.value) & FLAGS)
        for mark in old:  # a list or an array changes in place
            if isinstance(mark, (ast.Call, ast.BinOp)) or is_collection(mark):
                self.add(mark, marks & FLAGS | ({MADE_UP} if self.scope.is_decided else set()))
        self.assign(node.target, marks)

    def run_Delete(self, node: ast.Delete) -> None:
        for target in node.targets:
            self.assign(target, self.evaluate(target) & {ON_CARD})

    def run_Import(self, node: Any) -> None:
        for alias in node.names:
            package = (getattr(node, "module", alias.name) or "").partition(".")[0]
            if getattr(node, "level", 0) or package in self.modules:
                marks = {"module"} | self.marks[None, alias.name]
            else:
                marks = set() if package in names.HOST_PACKAGES and alias.name not in names.OPAQUE else {LIBRARY}
                if not marks and (package not in names.STATELESS or names.STATEFUL & {*f"{getattr(node, 'module', '')}.{alias.name}".split(".")}):
                    marks = {STATE}
            self.add(self.name_variable(alias.asname or alias.name.partition(".")[0]), marks)
            if self.scope.is_decided and package not in names.HOST_PACKAGES or alias.name == "*" and marks & {LIBRARY, STATE}:
                self.doubt(node)

    run_ImportFrom = run_Import

    def run_If(self, node: ast.If) -> None:
        test = self.evaluate_test(node.test)
        self.run_branch(test, node.body)
        self.run_branch(test, node.orelse)
        self.forget(node)

    def run_Match(self, node: Any) -> None:
        subject = self.evaluate_test(node.subject)
        for case in node.cases:
            for part in ast.walk(case.pattern):
                if name := getattr(part, "name", None) or getattr(part, "rest", None):
                    self.assign(ast.copy_location(ast.Name(name), part), subject)
            subject = subject | (self.evaluate_test(case.guard) & {MADE_UP} if case.guard else set())
            self.run_branch(subject, case.body)
        self.forget(node)

    def run_For(self, node: Any) -> None:
        scope, skips, uses, ends_early = self.scope, self.skips, self.uses, self.scope.ends_early
        items = set() if isinstance(node, ast.While) else self.read_if_seen(self.find_held(self.evaluate(node.iter)), node.lineno, node.iter)
        if scope.is_decided and {LAZY, ON_CARD} <= items:
            self.doubt(node)
        for instance in [mark for mark in items if isinstance(mark, Instance)]:
            with self.decided_by(items):
                items = items | self.call(instance, [], {}, set(), ITERATION)
        self.forget(node)
        with self.decided_by(items | self.marks[node, "is decided"]):
            scope.ends_early |= bool(self.marks[node, "ends early"])
            if isinstance(node, ast.While):
                items = self.evaluate_test(node.test)
            else:
                self.assign(node.target, items)
            self.add((node, "is decided"), items & {MADE_UP})
            self.loops.append(node)
            self.run_branch(items, node.body)
            self.loops.pop()
        self.add((node, "is decided"), {MADE_UP} if scope.can_fail and self.uses > uses else set())
        scope.ends_early, self.skips = ends_early, skips + bool(self.marks[node, "returns"])
        self.forget(node)
        self.run_branch(self.marks[node, "is decided"] | self.marks[node, "ends early"], node.orelse)
        self.forget(node)

    run_AsyncFor = run_While = run_For

    def run_Break(self, node: ast.Break) -> None:
        loop = self.loops[-1]
        if self.scope.is_decided and not self.marks[loop, "is decided"]:
            is_bounded = isinstance(loop, ast.For) and not any(word in ast.unparse(loop.iter) for word in ("count(", "cycle(", "repeat("))
            self.add((loop, "ends early" if is_bounded else "is decided"), {MADE_UP})
            if is_bounded:
                self.early_exits[f"{self.scope.path}:{node.lineno}"] = None

    def run_Continue(self, _: ast.Continue) -> None:
        self.skips += self.scope.is_decided

    def run_Return(self, node: ast.Return) -> None:
        self.give_back(self.evaluate_parts(node))
        if self.scope.is_decided:
            self.skips += 1
            for loop in self.loops:
                self.add((loop, "is decided"), {MADE_UP})
                self.add((loop, "returns"), {MADE_UP})

    def run_With(self, node: Any) -> None:
        for item in node.items:
            marks = self.evaluate(item.context_expr)
            if {MADE_UP, LIBRARY} <= marks and "open(" not in ast.unparse(item):  # such as autocast
                self.doubt(node)
            if item.optional_vars:
                self.assign(item.optional_vars, marks)
        if any("suppress" in ast.unparse(item) for item in node.items):
            self.run_Try(ast.copy_location(ast.Try(node.body, [ast.ExceptHandler(None, None, [])], [], []), node))
        else:
            self.run_block(node.body)

    run_AsyncWith = run_With

    def run_Try(self, node: Any) -> None:
        scope, before, uses = self.scope, self.scope.can_fail, self.uses
        goes_on = [handler for handler in node.handlers if not (handler.body and isinstance(handler.body[-1], ast.Raise))]
        scope.can_fail |= any(not (handler.type and ast.unparse(handler.type).endswith(names.OUTSIDE_ERRORS)) for handler in goes_on)
        self.run_branch(set(), node.body)
        failure = {MADE_UP} if scope.can_fail and self.uses > uses else set()
        scope.can_fail = before
        for handler in node.handlers:
            self.add(self.name_variable(handler.name), failure)
        self.forget(node)
        for block in (*(handler.body for handler in node.handlers), node.orelse):
            self.run_branch(failure, block)
        self.run_block(node.finalbody)

    run_TryStar = run_Try

    def evaluate_Lambda(self, node: Any) -> Marks:
        """Follows a function's body, with what all of its calls have given it."""
        arguments, outer, before = node.args, self.scope, (self.loops, self.skips, self.uses)
        ordered = [*arguments.posonlyargs, *arguments.args]
        for part, default in (*zip(reversed(ordered), reversed(arguments.defaults)), *zip(arguments.kwonlyargs, arguments.kw_defaults)):
            self.add((node, part.arg), self.evaluate(default) if default else set())
        shared = {name for part in ast.walk(node) if isinstance(part, (ast.Global, ast.Nonlocal)) for name in part.names}
        own = list_assigned(node) - shared | {part.arg for part in ast.walk(arguments) if isinstance(part, ast.arg)}
        self.scope, self.loops = Scope(outer.path, node, outer, own, is_decided=bool(self.marks[node, "is decided"])), []
        if isinstance(node, ast.Lambda):
            self.scope.certain = {name: marks for name, marks in outer.certain.items() if name not in own and MADE_UP in marks}
            self.give_back(self.evaluate(node.body))
        else:
            self.scope.can_fail = bool(self.marks[node, "can fail"])
            self.run_block(node.body)
        self.add((node, "uses values"), {MADE_UP} if self.uses > before[2] else set())
        self.scope, (self.loops, self.skips, self.uses) = outer, before
        return {node}

    def run_FunctionDef(self, node: Any) -> None:
        marks = self.evaluate_Lambda(node) | ({MADE_UP} if self.scope.is_decided else set())
        for decorator in node.decorator_list:  # the user's own may put the function into a table, or wrap it
            for function in [mark for mark in self.evaluate(decorator) if isinstance(mark, FUNCTIONS)]:
                marks |= self.enter(function, [{node}], {}, set())
        self.add(self.name_variable(node.name), marks)
        self.scope.certain.pop(node.name, None)

    run_AsyncFunctionDef = run_FunctionDef

    def run_ClassDef(self, node: ast.ClassDef) -> None:
        bases = set().union(*map(self.evaluate, node.bases))
        self.add(self.name_variable(node.name), {node})
        self.add(Instance(node), bases & FLAGS)
        if not is_own(bases) and any(ast.unparse(base).endswith(("Handler", "Logger", "LoggerAdapter")) for base in node.bases):
            self.check_hook(node, {node})
        if node.decorator_list or node.bases and not bases:  # a data class, or one that extends a list, is used as a whole
            self.add((Instance(node), "is container"), {True})
        for base in [mark for mark in bases if isinstance(mark, ast.ClassDef)]:
            self.add((node, "methods"), self.marks[base, "methods"])
            self.add(Instance(node), self.marks[Instance(base)])
        for part in node.body:
            if isinstance(part, (ast.FunctionDef, ast.AsyncFunctionDef)):
                self.run_method(node, part)
            else:
                self.run_branch(set(), [part])
                for name in list_assigned(part):
                    self.add("." + name, self.marks[self.name_variable(name)])

    def run_method(self, owner: ast.ClassDef, node: Any) -> None:
        instance = Instance(owner)
        self.add("." + node.name, {node})
        self.add((owner, "methods"), {node})
        self.add("attributes", {node})
        if node.args.args and not any(ast.unparse(decorator) == "staticmethod" for decorator in node.decorator_list):
            self.add((node, "is method"), {True})
            self.add((node, node.args.args[0].arg), {instance})
        if node.name.startswith("on_"):  # a trainer's callback is given its results
            self.enter(node, [], {}, {MADE_UP})
        self.evaluate_Lambda(node)
        if node.name in ("__len__", "__iter__", "__next__", "__getitem__", "__bool__", "__contains__", "__int__", "__index__"):  # called without a name
            self.add(instance, self.marks[node, "gives back"] & {MADE_UP})
