"""Finds the lines of the user's code where made-up values may steer what happens on the card.

The rule: code that gets a made-up value, or that runs only for some values, may just compute, store and report on the host,
with the packages of names.py. That covers the code which no run has reached. Anything else there is doubted.

The one exception is an exit, or a `break` from a `for` loop. The test runs leave those out, and so bound the job up to that
point. All that comes after such a loop falls under the rule.
"""

from __future__ import annotations

import ast
import time
from pathlib import Path
from typing import Any

from . import names
from .expressions import (
    CLASS,
    DATA,
    FUNCTIONS,
    ITERATOR,
    LIBRARY,
    MADE_UP,
    MODULE,
    ON_CARD,
    PLAIN,
    Expressions,
    Marks,
    Scope,
    list_owners,
    select,
)
from .source import is_exit

MAX_SECONDS = 30


def list_assigned(node: ast.AST) -> set[str]:
    """Returns the variables that a node assigns, without those of the functions and comprehensions in it."""
    if isinstance(node, ast.Name) and not isinstance(node.ctx, ast.Load):
        return {node.id}
    return set().union(*(list_assigned(part) for part in ast.iter_child_nodes(node) if not isinstance(part, (*FUNCTIONS, ast.comprehension))))


class Flow(Expressions):
    def __init__(self, trees: dict[str, ast.Module], seen: Any, modules: set[str]) -> None:
        super().__init__(seen, modules)
        self.trees = trees
        self.early_exits: dict[str, None] = {}
        self.loops: list[ast.AST] = []
        nodes = [node for tree in trees.values() for node in ast.walk(tree)]
        self.shared = {name for node in nodes if isinstance(node, (ast.Global, ast.Nonlocal)) for name in node.names}
        self.shared |= {node.target.id for node in nodes if isinstance(node, ast.NamedExpr)}

    def follow(self) -> bool:
        """Goes through all files until nothing more is learnt. Returns false if that takes too long."""
        before, deadline = -1, time.process_time() + MAX_SECONDS
        while before != self.changes:
            before, self.doubts, self.early_exits = self.changes, {}, {}
            for path, tree in self.trees.items():
                self.scope, self.uses = Scope(path), 0
                self.run_block(tree.body)
                self.add((Path(path).stem, "ends early"), self.scope.decided & {"break"})
                if time.process_time() > deadline:
                    return False
        self.doubts.update((f"{path}:{line}", None) for path, line, *_ in self.unexplained)
        return True

    def run_block(self, block: list[ast.stmt]) -> None:
        for node in block:
            if not is_exit(node):
                getattr(self, "run_" + type(node).__name__, self.evaluate_parts)(node)
            elif self.scope.decided - {"break"}:
                self.early_exits[f"{self.scope.path}:{node.lineno}"] = None
            else:  # as in sys.exit(main())
                self.evaluate_parts(next(ast.iter_child_nodes(node)))

    def run_branch(self, test: Marks, block: list[ast.stmt]) -> None:
        """Follows a block that may not run, or not to its end."""
        before = dict(self.scope.certain)
        with self.decided_by(test):
            self.run_block(block)
        self.scope.certain = {name: marks for name, marks in before.items() if self.scope.certain.get(name) is marks}

    def bind(self, name: str, marks: Marks) -> None:
        marks = marks | ({MADE_UP} if self.scope.decided else set())
        self.add(self.name_variable(name), marks)
        if not self.scope.outer:
            self.add(MODULE, marks)
        if name not in self.shared:
            self.scope.certain[name] = marks

    def assign(self, target: Any, marks: Marks) -> None:
        if isinstance(target, ast.Name):
            if self.is_touched(marks & {MADE_UP}) and ON_CARD in self.find_flags(marks):  # values decide what is kept
                self.doubt(target)
            self.bind(target.id, marks)
        elif isinstance(target, (ast.Attribute, ast.Subscript)):
            self.store(target, marks)
        else:
            for part in target.elts if hasattr(target, "elts") else [target.value]:
                self.assign(part, self.read_if_seen(self.find_held(marks), target.lineno, target))

    def store(self, target: Any, marks: Marks) -> None:
        """Assigns to an attribute or an item."""
        owner, seen = self.evaluate(target.value), self.find_seen(target)
        key = self.find_flags(self.evaluate(target.slice)) if isinstance(target, ast.Subscript) else set()
        is_chosen = self.is_touched(key | owner & {MADE_UP})
        marks = {MADE_UP} if "read" in seen else marks | ({MADE_UP} if is_chosen else set())
        classes = select(owner, ast.ClassDef)
        is_setting = not list_owners(owner) - {LIBRARY} or isinstance(target, ast.Attribute) and LIBRARY in owner and not classes
        if self.is_touched(marks) and (ON_CARD in self.find_flags(marks) or is_setting or seen and "read" not in seen):
            self.doubt(target)
        if isinstance(target, ast.Subscript):
            self.change(owner, marks)
            self.hand_over(classes, marks)
            return
        for mark in list_owners(owner):
            self.add((mark, target.attr), marks)
            self.add((mark, target.attr, "is defined"), {True})
        for mark in select(owner):
            self.add(mark, marks)
        if not classes and (MADE_UP in owner or target.attr in names.RESULTS):  # such as a new sys.stdout
            self.hand_over(marks, {MADE_UP})

    def run_Expr(self, node: ast.Expr) -> None:
        self.find_flags(self.evaluate_Call(node.value, is_statement=True) if isinstance(node.value, ast.Call) else self.evaluate(node.value))

    def run_Assign(self, node: Any) -> None:
        for target in getattr(node, "targets", None) or [node.target] * bool(node.value):
            is_paired = isinstance(target, ast.Tuple) and isinstance(node.value, ast.Tuple) and len(target.elts) == len(node.value.elts)
            pairs = zip(target.elts, node.value.elts) if is_paired else [(target, node.value)]
            for part, marks in [(part, self.evaluate(value)) for part, value in pairs]:
                if self.scope.decided and ON_CARD in self.find_flags(self.evaluate(part)):  # values decide what is freed
                    self.doubt(part)
                self.assign(part, marks)

    run_AnnAssign = run_Assign

    def run_AugAssign(self, node: ast.AugAssign) -> None:
        old, value = self.evaluate(node.target), self.evaluate(node.value)
        flags = self.operate(node, old | value)
        self.change(old, flags | self.find_held(value) - value | ({MADE_UP} if self.scope.decided else set()))  # a list or an array changes in place
        self.assign(node.target, old | flags)

    def run_Delete(self, node: ast.Delete) -> None:
        for target in node.targets:
            self.assign(target, self.find_flags(self.evaluate(target)) & {ON_CARD} if self.scope.decided else set())

    def evaluate_NamedExpr(self, node: ast.NamedExpr) -> Marks:
        self.assign(node.target, marks := self.evaluate(node.value))
        return marks

    def run_Import(self, node: Any) -> None:
        for alias in node.names:
            path = ".".join(filter(None, (getattr(node, "module", None), alias.name))).split(".")
            if getattr(node, "level", 0) or any(module.partition(".")[0] == path[0] for module in self.modules):
                marks = self.mark_module(".".join(path)) or self.marks[MODULE, alias.name]
                self.scope.decided.update(*(self.marks[part, "ends early"] for part in path))
            elif path[0] in names.PLAIN_PACKAGES | names.DATA_PACKAGES and not any(map(names.STATEFUL.fullmatch, path)):
                marks = {DATA if path[0] in names.DATA_PACKAGES else PLAIN} | ({MADE_UP} if path[0] in names.LOGS or path[-1] in names.RESULTS else set())
            else:
                marks = {LIBRARY}
            self.add(self.name_variable(alias.asname or alias.name.partition(".")[0]), marks)
            if self.scope.decided and not marks & {PLAIN, DATA}:
                self.doubt(node)

    run_ImportFrom = run_Import

    def run_If(self, node: ast.If) -> None:
        test = self.evaluate_test(node.test)
        self.run_branch(test, node.body)
        self.run_branch(test, node.orelse)

    def run_Match(self, node: Any) -> None:
        subject = self.evaluate_test(node.subject)
        for case in node.cases:
            if case.guard or not isinstance(case.pattern, (ast.MatchValue, ast.MatchOr)) and ast.unparse(case.pattern) != "_":
                self.doubt(node)
            self.run_branch(subject | self.find_flags(self.evaluate_parts(case.pattern)), case.body)

    def list_items(self, loop: Any, line: int) -> Marks:
        """Returns what the variable of a `for` may be. That includes MADE_UP if the number of turns is."""
        source = self.evaluate(loop.iter)
        items = self.read_if_seen(self.find_held(source), line, loop.iter)
        if self.scope.decided:
            self.hand_over(select(source, ast.ClassDef), {MADE_UP})
            if ITERATOR in source or ON_CARD in self.find_flags(source):
                self.doubt(loop.iter)
        return items - {ITERATOR} | self.find_flags(items) & {MADE_UP}

    def run_For(self, node: Any) -> None:
        scope, before = self.scope, set(self.scope.decided)
        items = set() if isinstance(node, ast.While) else self.list_items(node, node.lineno)
        for name in list_assigned(node):
            scope.certain.pop(name, None)
        self.add((node, "is decided"), {MADE_UP} if before or MADE_UP in items else set())
        with self.decided_by(self.marks[node, "is decided"]):
            if isinstance(node, ast.While):
                self.add((node, "is decided"), self.evaluate_test(node.test) & {MADE_UP})
            else:
                self.assign(node.target, items)
            self.loops.append(node)
            self.run_branch(set(), node.body)
            self.loops.pop()
        for name in list_assigned(node):
            scope.certain.pop(name, None)
        scope.decided -= {"continue"} - before
        self.add((node, "is decided"), {MADE_UP} if scope.decided else set())
        scope.decided |= self.marks[node, "ends early"]
        self.run_branch(self.marks[node, "is decided"], node.orelse)

    run_AsyncFor = run_While = run_For

    def run_Break(self, node: ast.Break) -> None:
        loop = self.loops[-1]
        if not self.scope.decided or self.marks[loop, "is decided"]:
            return
        if isinstance(loop, ast.For) and ITERATOR not in self.evaluate(loop.iter):  # an iterator may never end
            self.add((loop, "ends early"), {"break"})
            self.early_exits[f"{self.scope.path}:{node.lineno}"] = None
        else:
            self.add((loop, "is decided"), {MADE_UP})

    def run_Continue(self, _: ast.Continue) -> None:
        self.scope.decided |= {"continue"} if self.scope.decided else set()

    def run_Return(self, node: ast.Return) -> None:
        self.give_back(self.evaluate_parts(node))
        self.scope.decided |= {"return"} if self.scope.decided else set()

    def evaluate_Yield(self, node: ast.AST) -> Marks:
        self.give_back(self.evaluate_parts(node) | {ITERATOR})
        return set()

    evaluate_YieldFrom = evaluate_Yield

    def give_back(self, marks: Marks) -> None:
        self.add(self.scope.node, marks | ({MADE_UP} if self.scope.decided else set()))

    def run_With(self, node: Any) -> None:
        can_catch = False
        for item in node.items:
            marks = self.evaluate(item.context_expr)
            if {MADE_UP, LIBRARY} <= marks:  # such as autocast
                self.doubt(node)
            can_catch |= "suppress" in ast.unparse(item) or bool(select(marks, ast.ClassDef)) or ITERATOR in marks
            if item.optional_vars:
                self.assign(item.optional_vars, marks)
        if can_catch:
            self.run_attempt(node)
        else:
            self.run_block(node.body)

    run_AsyncWith = run_With

    def run_attempt(self, node: Any) -> None:
        """Follows a block whose errors are caught. If it uses made-up values, they decide how far it gets."""
        uses = self.uses
        self.run_branch(self.marks[node, "can fail"], node.body)
        self.add((node, "can fail"), {MADE_UP} if self.uses > uses else set())

    def run_Try(self, node: Any) -> None:
        going_on = [handler for handler in node.handlers if not isinstance(handler.body[-1], ast.Raise) and not is_exit(handler.body[-1])]
        if any(not (handler.type and ast.unparse(handler.type).endswith(names.OUTSIDE_ERRORS)) for handler in going_on):
            self.run_attempt(node)
        else:
            self.run_branch(set(), node.body)
        for handler in node.handlers:
            self.add(self.name_variable(handler.name), {PLAIN} | self.marks[node, "can fail"])
        for block in (*(handler.body for handler in node.handlers), node.orelse):
            self.run_branch(self.marks[node, "can fail"], block)
        self.run_block(node.finalbody)

    run_TryStar = run_Try

    def evaluate_ListComp(self, node: Any) -> Marks:
        outer = self.scope
        own = set().union(*(list_assigned(loop.target) for loop in node.generators))
        scope = self.scope = Scope(outer.path, node, outer, own, dict(outer.certain), set(outer.decided))
        for loop in node.generators:
            items = self.list_items(loop, node.lineno)
            scope.decided |= {"if"} if MADE_UP in items else set()
            self.assign(loop.target, items)
            for test in loop.ifs:
                scope.decided |= {"if"} if MADE_UP in self.evaluate_test(test) else set()
        self.give_back(self.evaluate_parts(node))
        if scope.decided and ON_CARD in self.find_flags({node}) or "break" in scope.decided - outer.decided:
            self.doubt(node)
        self.scope = outer
        return {node}

    evaluate_SetComp = evaluate_DictComp = evaluate_GeneratorExp = evaluate_ListComp

    def evaluate_Lambda(self, node: Any) -> Marks:
        """Follows a function's body, with what all of its calls have given it."""
        arguments, outer, before = node.args, self.scope, (self.loops, self.uses)
        ordered = [*arguments.posonlyargs, *arguments.args]
        for part, default in (*zip(reversed(ordered), reversed(arguments.defaults)), *zip(arguments.kwonlyargs, arguments.kw_defaults)):
            self.add((node, part.arg), self.evaluate(default) if default else set())
        own = list_assigned(node) - self.shared | {part.arg for part in ast.walk(arguments) if isinstance(part, ast.arg)}
        self.scope, self.loops = Scope(outer.path, node, outer, own, decided=set(self.marks[node, "is decided"])), []
        if isinstance(node, ast.Lambda):
            self.give_back(self.evaluate(node.body))
        else:
            self.run_block(node.body)
        self.add((node, "ends early"), self.scope.decided & {"break"})
        self.add((node, "uses values"), {True} if self.uses > before[1] else set())
        if self.marks[node, "uses values"] and self.marks[node, "uses the card"] and not self.marks[node, "is called"]:
            self.doubt(node)  # it has run, and its results go to an unknown place
        self.scope, (self.loops, self.uses) = outer, before
        return {node}

    def decorate(self, node: Any, marks: Marks) -> Marks:
        """A decorator may put a function into a table, wrap it, or keep its results."""
        for decorator in node.decorator_list:
            callee = self.evaluate(decorator)
            marks = marks | self.call_own(callee, set(), [marks], {})
            if LIBRARY in callee and not ast.unparse(decorator).startswith("torch."):
                self.hand_over(marks, {LIBRARY})
                marks |= {LIBRARY}
        return marks

    def run_FunctionDef(self, node: Any) -> None:
        self.bind(node.name, self.decorate(node, self.evaluate_Lambda(node)))

    run_AsyncFunctionDef = run_FunctionDef

    def run_ClassDef(self, node: ast.ClassDef) -> None:
        instance = {node}.union(*map(self.evaluate, node.bases)) - {CLASS}
        methods = select(set(node.body), FUNCTIONS)
        self.run_branch(set(), [part for part in node.body if part not in methods])
        attributes = [(name, self.marks[self.name_variable(name)]) for name in list_assigned(node)]
        for name, marks in attributes + [(method.name, self.decorate(method, {method})) for method in methods]:
            # Whoever has an instance can reach all of it. A library calls only the methods that it knows.
            is_reached = LIBRARY not in instance or name.startswith("__") or name == "forward"
            self.add(node, marks if is_reached else set())
            for owner in list_owners(instance):
                self.add((owner, name), marks)
                self.add((owner, name, "is defined"), {True})
        for method in sorted(methods, key=lambda method: method.lineno):
            if method.args.args and "staticmethod" not in map(ast.unparse, method.decorator_list):
                self.add((method, "is a method"), {True})
                self.add((method, method.args.args[0].arg), instance | ({CLASS} if method.args.args[0].arg == "cls" else set()))
            if instance & {LIBRARY, MADE_UP}:  # a trainer's callback is given its results
                self.hand_over({method}, {MADE_UP} if method.name.startswith("on_") else instance & {LIBRARY, MADE_UP})
            self.evaluate_Lambda(method)
        self.bind(node.name, self.decorate(node, instance | {CLASS}))
