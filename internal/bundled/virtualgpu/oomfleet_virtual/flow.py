"""Finds the lines of the user's code where made-up values may steer what happens on the card.

The rule: code that gets a made-up value, or that runs only for some values, may just compute, store and report on the
host, with the packages of names.py. That covers the code which no run has reached. Anything else there is
doubted, except that elementwise arithmetic on the card may take a made-up number, which changes no size.

What a library does with the values is left to the test runs, if it gets them in every run and they are no size or
setting: see Calls.is_left_to_tests. What it gives back is followed again: see Expressions.add_recalled.

A job that neither does that nor branches on the values needs no test runs: see sites.report_lines_to_test.

The one exception to the rule is an exit, or a `break` from a `for` loop. The test runs leave those out, and so bound the
job up to that point. All that comes after such a loop falls under the rule.
"""

from __future__ import annotations

import ast
import functools
import time
from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import Any

from . import names
from .calls import Calls
from .marks import (
    CALLS_UNKNOWN,
    CANNOT_FOLLOW,
    CHANGES_SETTING,
    CLASS,
    DATA,
    ENDS_PROCESS,
    FUNCTIONS,
    HAS_SCORES,
    ITERATOR,
    KEEPS_TENSOR,
    KEYS,
    LIBRARY,
    MADE_UP,
    MAY_USE_CARD,
    MODULE,
    ON_CARD,
    PLAIN,
    USES_CARD,
    Doubt,
    Marks,
    Observations,
    Scope,
    list_owners,
    select,
)
from .probes import RESULT
from .source import is_exit, may_end_well, may_leave_loop, name_raised_error


@functools.cache
def list_assigned(node: ast.AST) -> set[str]:
    """Returns the variables that a node assigns, without those of the functions and comprehensions in it."""
    if isinstance(node, ast.Name) and not isinstance(node.ctx, ast.Load):
        return {node.id}
    parts = [part for part in ast.iter_child_nodes(node) if not isinstance(part, (*FUNCTIONS, ast.comprehension))]
    return set().union(*map(list_assigned, parts))


@functools.cache
def takes_self(method: Any) -> bool:
    return bool(method.args.args) and "staticmethod" not in map(ast.unparse, method.decorator_list)


@functools.cache
def is_setter(method: ast.FunctionDef) -> bool:
    return any(getattr(decorator, "attr", "") == "setter" for decorator in method.decorator_list)


def has_same_positions(value: ast.Tuple, target: Any) -> bool:
    parts = getattr(target, "elts", [])
    is_spread = any(isinstance(part, ast.Starred) for part in (*value.elts, *parts))
    return len(value.elts) == len(parts) and not is_spread


class Flow(Calls):
    def __init__(
        self,
        trees: dict[str, ast.Module],
        observations: Observations,
        vouched: Sequence[str] = (),
        only_source: str = "",
    ) -> None:
        super().__init__(observations, vouched, only_source)
        self.trees = trees
        self.early_exits: dict[str, None] = {}
        # The imports of a log or a stream. Values start there, since it may give back whatever was reported.
        self.log_imports: set[str] = set()
        self.seen_lines: defaultdict[str, set[int]] = defaultdict(set)
        for path, line, *_ in self.seen:
            self.seen_lines[path].add(line)
        nodes = [node for tree in trees.values() for node in ast.walk(tree)]
        self.shared = {name for node in nodes if isinstance(node, (ast.Global, ast.Nonlocal)) for name in node.names}
        self.shared |= {node.target.id for node in nodes if isinstance(node, ast.NamedExpr)}
        for node in select(set(nodes), ast.ClassDef):
            self.declare_attributes(node)
        self.defined = {node.name for node in nodes if isinstance(node, (ast.FunctionDef, ast.ClassDef))}
        aliases = [alias for node in nodes if isinstance(node, ast.Import) for alias in node.names]
        self.numpy_names = {alias.asname or alias.name for alias in aliases if alias.name == "numpy"}
        # The errors that no value can cause, since the user's code does not raise them itself.
        raised = {name_raised_error(node) for node in nodes if isinstance(node, ast.Raise)}
        self.outside_errors = tuple(name for name in names.OUTSIDE_ERRORS if name not in raised)
        self.imported = {node.asname or node.name.partition(".")[0] for node in nodes if isinstance(node, ast.alias)}
        self.imported |= {node.name for node in nodes if isinstance(node, ast.ExceptHandler) and node.name}
        if "*" in self.imported:
            self.imported.update(*map(list_assigned, trees.values()))

    def declare_attributes(self, node: ast.ClassDef) -> None:
        """Notes the attributes that a class gives itself. Until it knows them, a pass takes each for any other one."""
        for method in select(set(node.body), FUNCTIONS):
            self.add((node, method.name, "is defined"), {True})
            self.add((node, method.name, "is a method"), {method})
            self.methods.add(method)
            self.add((method, "is a method"), {True} if takes_self(method) else set())
            for part in select(set(ast.walk(method)), ast.Attribute):
                if isinstance(part.ctx, ast.Store) and getattr(part.value, "id", "") == "self":
                    self.add((node, part.attr, "is defined"), {True})

    def follow(self, deadline: float) -> bool:
        """Goes through all files until nothing more is learnt. Returns false at the deadline, a processor time."""
        before = -1
        earliest: dict[str, Doubt] = {}
        while before != self.changes:
            before = self.changes
            self.doubts = {}  # an early pass also doubts what it does not know yet
            self.early_exits = {}
            for path, tree in self.trees.items():
                self.scope, self.uses = Scope(path), 0
                self.run_block(tree.body)
                self.remember_decision((Path(path).stem, "ends early"), self.scope.decided & {"break"})
                if time.process_time() > deadline:
                    return False
            # What arises early is near its cause, and a line that was seen to use the card is the plainest reason.
            for doubt in sorted(self.doubts.values(), key=lambda doubt: doubt.reason != USES_CARD):
                earliest.setdefault(doubt.use, doubt)
        self.doubts = {use: doubt for use, doubt in earliest.items() if use in self.doubts}
        for place in sorted(f"{path}:{line}" for path, line, *_ in self.unexplained):
            self.add_doubt(Doubt(place, CANNOT_FOLLOW, read=place))
        return True

    def run_block(self, block: list[ast.stmt]) -> None:
        outer_line = self.scope.line
        for node in block:
            self.scope.line = node.lineno
            if self.scope.decided:
                self.reached.add(self.name_line(node.lineno))
            if not is_exit(node):
                getattr(self, "run_" + type(node).__name__, self.evaluate_parts)(node)
            elif self.scope.decided - {"break"}:
                self.early_exits[f"{self.scope.path}:{node.lineno}"] = None
                self.check_exit_code(node, set())
            else:  # as in sys.exit(main())
                self.check_exit_code(node, self.evaluate_parts(next(ast.iter_child_nodes(node))))
        self.scope.line = outer_line

    def check_exit_code(self, node: ast.stmt, status: Marks) -> None:
        """Doubts a statement by which values may choose how the process ends, as for `check.py || retrain.py`."""
        if self.observations.is_exit_code_seen and (self.scope.decided - {"break"} or self.may_vary(status)):
            self.doubt(node, ENDS_PROCESS)

    def run_Assert(self, node: ast.Assert) -> None:
        self.evaluate_parts(node)
        if self.observations.is_exit_code_seen:
            with self.decided_by(self.evaluate_test(node.test)):
                self.check_exit_code(node, set())

    def run_branch(self, test: Marks, block: list[ast.stmt]) -> None:
        """Follows a block that may not run, or not to its end."""
        before = dict(self.scope.certain)
        fixed_before = set(self.scope.fixed_types)
        with self.decided_by(test):
            self.run_block(block)
        self.scope.fixed_types &= fixed_before - set().union(*map(list_assigned, block))
        self.scope.certain = {name: marks for name, marks in before.items() if self.scope.certain.get(name) is marks}

    def bind(self, name: str, marks: Marks) -> None:
        marks = marks | ({MADE_UP} if self.scope.decided else set())
        self.add(self.name_variable(name), marks)
        self.scope.fixed_types.discard(name)
        if not self.scope.outer:
            self.add(MODULE, marks)
        if name not in self.shared:
            self.scope.certain[name] = marks
        if name not in self.shared and name not in self.imported:
            self.scope.so_far[name] = self.scope.so_far.get(name, set()) | marks
        for loop in self.loops:
            self.add((loop, name, "is assigned"), marks)

    def forget(self, variables: set[str]) -> None:
        """Lets variables hold whatever they are ever given, as a loop's next turn may find them."""
        self.scope.fixed_types -= variables
        for name in variables:
            self.scope.certain.pop(name, None)
            if name not in self.shared and name not in self.imported:
                self.scope.so_far[name] = self.marks[self.name_variable(name)]

    def fix_types(self, variables: set[str]) -> None:
        """Notes that variables now have a fixed type, unless they can change without an assignment in this scope."""
        self.scope.fixed_types |= variables - self.shared - self.imported

    def assign(self, target: Any, marks: Marks) -> None:
        if isinstance(target, ast.Name):
            if self.is_touched(marks & {MADE_UP}) and ON_CARD in self.find_flags(marks):  # values decide what is kept
                self.doubt(target, KEEPS_TENSOR)
            self.bind(target.id, marks)
        elif isinstance(target, (ast.Attribute, ast.Subscript)):
            self.store(target, marks)
        else:
            self.unpack(target, marks)

    def unpack(self, target: Any, marks: Marks) -> None:
        """Assigns to several targets. The items of a tuple that the source spells out are kept apart."""
        parts = target.elts if hasattr(target, "elts") else [target.value]
        tuples = {node for node in select(marks, ast.Tuple) if has_same_positions(node, target)}
        if ITERATOR in marks or any(self.marks[node] & tuples for node in tuples):  # they may be the items themselves
            tuples = set()
        for position, part in enumerate(parts):
            items = self.find_held(marks - tuples)
            for node in tuples:
                items |= self.marks[node, position] | self.marks[node, "*"]
            self.assign(part, self.read_if_seen(items, target.lineno, target))

    def assign_turn(self, loop: Any, items: Marks) -> None:
        """Assigns the variables of a `for`. In `for key, value in table.items()`, the key is not on the card."""
        is_pair = isinstance(loop.target, ast.Tuple) and len(loop.target.elts) == 2
        is_table = isinstance(loop.iter, ast.Call) and getattr(loop.iter.func, "attr", "") == "items"
        if not (is_pair and is_table) or self.marks[KEYS]:
            self.assign(loop.target, items)
            return
        key, value = loop.target.elts
        held = self.find_held(items)
        self.assign(key, {PLAIN} | held & {MADE_UP} | select(held, (ast.ClassDef, *FUNCTIONS)))
        self.assign(value, self.read_if_seen(held, loop.target.lineno, loop.target))

    def store(self, target: Any, marks: Marks) -> None:
        """Assigns to an attribute or an item."""
        owner, seen = self.evaluate(target.value), self.find_seen(target)
        key = self.find_flags(self.evaluate(target.slice)) if isinstance(target, ast.Subscript) else set()
        is_chosen = self.is_touched(key | owner & {MADE_UP})
        if "read" in seen:
            marks = self.add_seen(target, self.find_flags(marks), seen)
        marks = marks | ({MADE_UP} if is_chosen else set())
        self.add(KEYS, set() if seen else key & {ON_CARD})
        classes = select(owner, ast.ClassDef)
        is_item = isinstance(target, ast.Subscript)
        # The learning rate changes no size, but an optimizer's other settings do: momentum adds state.
        is_rate = is_item and self.param_groups in owner and getattr(target.slice, "value", "") == "lr"
        if is_item:
            is_setting = self.param_groups in owner and not is_rate
        else:
            is_setting = LIBRARY in owner and not classes
        # A hook may add to the scores that it is given. Whether they are scores, the test runs will show.
        may_be_scores = self.is_parameter(target.value) and HAS_SCORES in owner and self.observations.probed is None
        is_setting = is_setting or not (list_owners(owner) - {LIBRARY} or may_be_scores)
        if self.is_touched(marks):
            if seen and "read" not in seen:
                self.doubt(target, USES_CARD)
            elif ON_CARD in self.find_flags(marks):
                self.doubt(target, KEEPS_TENSOR)
            elif is_setting:
                self.doubt(target, CHANGES_SETTING)
        if is_item:
            self.change(owner, self.find_flags(marks) & {MADE_UP} if is_rate else marks)
            self.call_operators(classes, marks)
            return
        self.call_setters(classes, target.attr, marks)
        for mark in list_owners(owner):
            self.add((mark, target.attr), marks)
            self.add((mark, target.attr, "is defined"), {True})
        for mark in select(owner):
            self.add(mark, marks)
        if not classes and (MADE_UP in owner or target.attr in names.STREAMS):  # such as a new sys.stdout
            self.hand_over(marks, owner & {MADE_UP} or self.start_values(target.lineno, is_read=False))

    def call_setters(self, classes: Marks, name: str, marks: Marks) -> None:
        """Gives what is assigned to an attribute to the user's methods that Python calls for that."""
        for owner in classes:
            for method in filter(is_setter, select(self.marks[owner, name], ast.FunctionDef)):
                self.enter(method, set(), [marks])
            for method in select(self.marks[owner, "__setattr__"], FUNCTIONS):
                self.enter(method, set(), [{PLAIN}, marks])

    def run_Expr(self, node: ast.Expr) -> None:
        if isinstance(node.value, ast.Call):
            marks = self.evaluate_Call(node.value, is_statement=True)
        else:
            marks = self.evaluate(node.value)
        self.find_flags(marks)  # counts a use of made-up values

    def run_Assign(self, node: Any) -> None:
        for target in getattr(node, "targets", None) or [node.target] * bool(node.value):
            are_tuples = isinstance(target, ast.Tuple) and isinstance(node.value, ast.Tuple)
            is_paired = are_tuples and len(target.elts) == len(node.value.elts)
            pairs = zip(target.elts, node.value.elts) if is_paired else [(target, node.value)]
            for part, marks in [(part, self.evaluate(value)) for part, value in pairs]:
                if self.scope.decided and ON_CARD in self.find_flags(self.evaluate(part)):
                    self.doubt(part, KEEPS_TENSOR)  # values decide what is freed
                self.assign(part, marks)
            if isinstance(target, ast.Name) and self.has_fixed_type(node.value):
                self.fix_types({target.id})

    run_AnnAssign = run_Assign

    def run_AugAssign(self, node: ast.AugAssign) -> None:
        old, value = self.evaluate(node.target), self.evaluate(node.value)
        flags = self.operate(node, [old, value])
        # A list or an array changes in place. An option of the command line can only be a list.
        changed = old if isinstance(node.op, ast.Add) else old.difference(self.options.values())
        self.change(changed, flags | self.find_held(value) - value | ({MADE_UP} if self.scope.decided else set()))
        self.assign(node.target, old | flags | {node} & self.card_results)

    def run_Delete(self, node: ast.Delete) -> None:
        for target in node.targets:
            self.assign(target, self.find_flags(self.evaluate(target)) & {ON_CARD} if self.scope.decided else set())

    def evaluate_NamedExpr(self, node: ast.NamedExpr) -> Marks:
        self.assign(node.target, marks := self.evaluate(node.value))
        return marks

    def run_Import(self, node: Any) -> None:
        for alias in node.names:
            if alias.asname:
                self.mention(alias.name)
            path = ".".join(filter(None, (getattr(node, "module", None), alias.name))).split(".")
            if getattr(node, "level", 0) or any(module.partition(".")[0] == path[0] for module in self.modules):
                marks = self.mark_module(".".join(path)) or self.marks[MODULE, alias.name]
                for part in path:
                    self.recall_decision((part, "ends early"))
            elif path[0] in names.PLAIN_PACKAGES | names.DATA_PACKAGES and not any(map(names.STATEFUL.fullmatch, path)):
                marks = {DATA if path[0] in names.DATA_PACKAGES else PLAIN}
                if path[0] in names.LOGS or path[-1] in names.STREAMS:
                    marks |= self.start_values(node.lineno, is_read=False)
                    self.log_imports.add(self.name_line(node.lineno))
            else:
                marks = {LIBRARY}
            self.add(self.name_variable(alias.asname or alias.name.partition(".")[0]), marks)
            if self.scope.decided and not marks & {PLAIN, DATA}:
                self.doubt(node, CALLS_UNKNOWN)

    run_ImportFrom = run_Import

    def run_If(self, node: ast.If) -> None:
        test = self.evaluate_test(node.test)
        self.run_branch(test, node.body)
        self.run_branch(test, node.orelse)

    def run_Match(self, node: Any) -> None:
        subject = self.evaluate_test(node.subject)
        for case in node.cases:
            is_simple = isinstance(case.pattern, (ast.MatchValue, ast.MatchOr)) or ast.unparse(case.pattern) == "_"
            if case.guard or not is_simple:
                self.doubt(node, CANNOT_FOLLOW)
            self.run_branch(subject | self.find_flags(self.evaluate_parts(case.pattern)), case.body)

    def list_items(self, loop: Any, source: Marks, line: int) -> Marks:
        """Returns what the variable of a `for` may be. That includes MADE_UP if the number of turns is."""
        items = self.read_if_seen(self.find_held(source), line, loop.iter)
        if self.scope.decided:
            self.call_operators(source, {MADE_UP})
            self.stop_generators(source)
            if ITERATOR in source or ON_CARD in self.find_flags(source):
                self.doubt(loop.iter, MAY_USE_CARD)
        return items - {ITERATOR} | self.find_flags(items) & {MADE_UP}

    def stop_source(self, loop: Any, source: Marks, line: int) -> None:
        """Notes that values may end a `for` before its source has made all items, which can be work on the card."""
        self.stop_generators(source)
        self.call_operators(source, {MADE_UP})
        is_lazy_library = "use" in self.seen.get((self.scope.path, line, None, None), ())
        if self.scope.decided and (ITERATOR in source or is_lazy_library):
            self.doubt(loop.iter, MAY_USE_CARD)

    def run_For(self, node: Any) -> None:
        scope, before = self.scope, set(self.scope.decided)
        is_while = isinstance(node, ast.While)
        source = set() if is_while else self.evaluate(node.iter)
        items = set() if is_while else self.list_items(node, source, node.lineno)
        if MADE_UP in items and not before:
            self.value_loops.add(self.name_line(node.lineno))
        certain = {name: scope.certain[name] for name in list_assigned(node) & scope.certain.keys()}
        self.forget(list_assigned(node))
        for name in certain.keys() - self.imported:  # what they held even earlier is gone
            scope.so_far[name] = certain[name] | self.marks[node, name, "is assigned"]
        self.add((node, "is decided"), {MADE_UP} if before or MADE_UP in items else set())
        with self.decided_by(self.marks[node, "is decided"]):
            if is_while:
                self.add((node, "is decided"), self.evaluate_test(node.test) & {MADE_UP})
            else:
                self.assign_turn(node, items)
                if scope.decided and any(map(may_leave_loop, node.body)):
                    self.stop_source(node, source, node.lineno)
            self.loops.append(node)
            self.run_branch(set(), node.body)
            self.loops.pop()
        self.forget(list_assigned(node))
        scope.decided -= {"continue"} - before
        self.add((node, "is decided"), {MADE_UP} if scope.decided else set())
        self.recall_decision((node, "ends early"))
        self.run_branch(self.marks[node, "is decided"], node.orelse)

    run_AsyncFor = run_While = run_For

    def run_Break(self, node: ast.Break) -> None:
        loop = self.loops[-1]
        if not self.scope.decided or self.marks[loop, "is decided"]:
            return
        if isinstance(loop, ast.For) and ITERATOR not in self.evaluate(loop.iter):  # an iterator may never end
            self.remember_decision((loop, "ends early"), {"break"})
            self.early_exits[f"{self.scope.path}:{node.lineno}"] = None
        else:
            self.add((loop, "is decided"), {MADE_UP})

    def run_Continue(self, _: ast.Continue) -> None:
        self.scope.decided |= {"continue"} if self.scope.decided else set()

    def run_Return(self, node: ast.Return) -> None:
        self.give_back(self.evaluate_parts(node))
        function = self.scope.node
        if node.value and self.marks[function, "is called by a library"]:
            shown = self.probe(node.value, RESULT if self.is_callback(function) else "")
            self.add((function, "returns"), {PLAIN} | shown)
        self.scope.decided |= {"return"} if self.scope.decided else set()

    def run_Raise(self, node: ast.Raise) -> None:
        self.evaluate_parts(node)
        if name_raised_error(node) != "StopIteration":
            self.check_exit_code(node, set())
        elif self.scope.decided:  # it ends the loop over an iterator
            self.give_back(set())

    def evaluate_Yield(self, node: ast.AST) -> Marks:
        self.give_back(self.evaluate_parts(node) | {ITERATOR})
        return set()

    evaluate_YieldFrom = evaluate_Yield

    def give_back(self, marks: Marks) -> None:
        self.add(self.scope.node, self.mark_choice(marks | {MADE_UP}) if self.scope.decided else marks)

    def run_With(self, node: Any) -> None:
        can_catch = False
        for item in node.items:
            marks = self.evaluate(item.context_expr)
            if {MADE_UP, LIBRARY} <= marks:  # such as autocast
                self.doubt(node, CHANGES_SETTING)
            if self.scope.decided:
                self.call_context(select(marks, ast.ClassDef))
            can_catch |= "suppress" in ast.unparse(item) or bool(select(marks, ast.ClassDef)) or ITERATOR in marks
            if item.optional_vars:
                self.assign(item.optional_vars, marks)
        if can_catch:
            self.run_attempt(node)
        else:
            self.run_block(node.body)

    run_AsyncWith = run_With

    def call_context(self, classes: Marks) -> None:
        for owner in classes:
            for method in select(self.marks[owner, "__enter__"] | self.marks[owner, "__exit__"], FUNCTIONS):
                self.enter(method, set())

    def run_attempt(self, node: Any) -> None:
        """Follows a block whose errors are caught. If it uses made-up values, they decide how far it gets."""
        uses = self.uses
        self.run_branch(self.marks[node, "can fail"], node.body)
        self.add((node, "can fail"), {MADE_UP} if self.uses > uses else set())

    def run_Try(self, node: Any) -> None:
        caught = [ast.unparse(handler.type) if handler.type else "" for handler in filter(may_end_well, node.handlers)]
        if not all(error.endswith(self.outside_errors) for error in caught):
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
        scope.so_far = {name: marks for name, marks in outer.so_far.items() if name not in own}
        scope.line = outer.line
        scope.branch = outer.branch
        for loop in node.generators:
            source = self.evaluate(loop.iter)
            items = self.list_items(loop, source, node.lineno)
            if self.marks[node, "is decided"]:  # values stop this generator early
                self.recall_decision((node, "is decided"))
                self.stop_source(loop, source, node.lineno)
            self.decide({"if"} if MADE_UP in items else set())
            self.assign_turn(loop, items)
            for test in loop.ifs:
                self.decide({"if"} if MADE_UP in self.evaluate_test(test) else set())
        if isinstance(node, ast.DictComp):
            self.add(KEYS, self.find_flags(self.evaluate(node.key)) & {ON_CARD})
        self.give_back(self.evaluate_parts(node))
        if scope.decided and ON_CARD in self.find_flags({node}) or "break" in scope.decided - outer.decided:
            self.doubt(node, KEEPS_TENSOR)
        self.scope = outer
        return {node}

    evaluate_SetComp = evaluate_DictComp = evaluate_GeneratorExp = evaluate_ListComp

    def evaluate_Lambda(self, node: Any) -> Marks:
        """Follows a function's body, with what all of its calls have given it."""
        arguments, outer, before = node.args, self.scope, (self.loops, self.uses)
        ordered = [*arguments.posonlyargs, *arguments.args]
        defaults = list(zip(reversed(ordered), reversed(arguments.defaults)))
        defaults += zip(arguments.kwonlyargs, arguments.kw_defaults)
        for part, default in defaults:
            self.give_argument(node, part.arg, self.evaluate(default) if default else set())
        parameters = {part.arg for part in ast.walk(arguments) if isinstance(part, ast.arg)}
        own = list_assigned(node) - self.shared | parameters
        self.scope, self.loops = Scope(outer.path, node, outer, own, line=node.lineno), []
        self.recall_decision((node, "is decided"))
        self.forget(parameters)
        given = [*ordered[bool(self.marks[node, "is a method"]) :], *arguments.kwonlyargs]
        self.fix_types({part.arg for part in given if not self.marks[node, part.arg, "may vary in type"]})
        if isinstance(node, ast.Lambda):
            self.run_Return(ast.Return(node.body))
        else:
            self.run_block(node.body)
        self.remember_decision((node, "ends early"), self.scope.decided & {"break"})
        self.add((node, "uses values"), {True} if self.uses > before[1] else set())
        if self.marks[node, "uses values"] and self.marks[node, "uses the card"] and not self.marks[node, "is called"]:
            self.doubt(node, CANNOT_FOLLOW)  # it has run, and its results go to an unknown place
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

    def is_reached(self, node: Any) -> bool:
        """Returns false for a function or class that was not seen to run, and that no followed code names or calls."""
        if node.name in self.mentioned or node.decorator_list or self.marks[node, "is called"]:
            return True
        return not self.seen_lines[self.scope.path].isdisjoint(range(node.lineno, node.end_lineno + 1))

    def run_FunctionDef(self, node: Any) -> None:
        if self.is_reached(node):
            self.evaluate_Lambda(node)
        self.bind(node.name, self.decorate(node, {node}))

    run_AsyncFunctionDef = run_FunctionDef

    def run_ClassDef(self, node: ast.ClassDef) -> None:
        parents = [parent for parent in node.bases if getattr(parent, "id", "") != "object"]
        instance = {node}.union(*map(self.evaluate, parents)) - {CLASS}
        methods = select(set(node.body), FUNCTIONS)
        self.run_branch(set(), [part for part in node.body if part not in methods])
        attributes = [(name, self.marks[self.name_variable(name)]) for name in list_assigned(node)]
        for name, marks in attributes + [(method.name, self.decorate(method, {method})) for method in methods]:
            # Whoever has an instance can reach all of it. For what a library reaches, see Expressions.list_shown.
            is_held = LIBRARY not in instance or name.startswith("__") or name == "forward"
            self.add(node, marks if is_held else set())
            if name.startswith("__") and name not in ("__init__", "__post_init__", "__call__"):
                self.add((node, "its operators"), select(marks, FUNCTIONS))
            for owner in list_owners(instance):
                self.add((owner, name), marks)
                self.add((owner, name, "is defined"), {True})
        inherited = self.observations.inherited.get(node.name, ())
        hooks = {method for method in methods - self.marks[node] if method.name in inherited}
        # A framework may make a class that only its configuration names.
        is_reached = self.is_reached(node) or hooks or any(self.marks[method, "is called"] for method in methods)
        for method in sorted(methods, key=lambda method: method.lineno) if is_reached else ():
            if takes_self(method):
                first = method.args.args[0].arg
                self.add((method, first), instance | ({CLASS} if first == "cls" else set()))
            if method in hooks:  # a trainer gives it its results
                self.add((method, "is a hook"), {HAS_SCORES})
            given = instance & {LIBRARY, MADE_UP}
            if given:
                self.hand_over({method}, given | self.marks[method, "is a hook"])
            self.evaluate_Lambda(method)
        self.bind(node.name, self.decorate(node, instance | {CLASS}))
