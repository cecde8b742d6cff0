"""Follows made-up values through the expressions of the user's code. flow.py states the rule, and does the statements."""

from __future__ import annotations

import ast
import contextlib
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from . import names

# What an expression may give is a set of marks: these five, the user's functions and classes, and the objects that it may be.
# An object is named by the node that made it, or by its attribute, and has the five marks of all that it holds.
MADE_UP, ON_CARD, LIBRARY, FILTERED, LAZY = "made up", "on the card", "of a library", "filtered on the card", "a generator"
FLAGS = frozenset((MADE_UP, ON_CARD, LIBRARY, FILTERED, LAZY))
STATE = "state of the host's libraries"  # one object, which holds their random generators and settings
FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)
ITERATION = ("__iter__", "__next__", "__getitem__")
Marks = set[Any]


@dataclass(frozen=True)
class Instance:
    of: ast.ClassDef


@dataclass
class Call:
    """A call, with the marks of the object whose method it is, of what is called, and of its arguments."""

    node: ast.Call
    name: str
    base: Marks
    callee: Marks
    given: Marks
    seen: set[str]
    is_statement: bool


def is_own(marks: Marks) -> bool:
    return any(isinstance(mark, (Instance, ast.ClassDef)) or mark == "module" for mark in marks)


def is_collection(mark: Any) -> bool:
    return isinstance(mark, (ast.List, ast.Dict, ast.Set, ast.ListComp, ast.DictComp)) or isinstance(mark, ast.Call) and ast.unparse(mark.func).endswith(("list", "dict", "set", "deque"))


@dataclass
class Scope:
    """A module or function, while it is followed. The names of all modules share one namespace."""

    path: str
    node: ast.AST
    outer: Scope | None = None
    own: set[str] = field(default_factory=set)
    # The variables whose last assignment is certain. Any other one may hold whatever it is ever given.
    certain: dict[str, Marks] = field(default_factory=dict)
    # Whether made-up values decide if the current code runs, and whether they decide only when its loop ends.
    is_decided: bool = False
    ends_early: bool = False
    # Whether an error in the current code is caught, so that the job goes on.
    can_fail: bool = False


class Expressions:
    def __init__(self, seen: dict[Any, set[str]]) -> None:
        self.seen, self.unexplained = seen, {key for key, kinds in seen.items() if kinds & {"read", "size"}}
        self.marks: defaultdict[Any, Marks] = defaultdict(set)  # by variable, object, or property of a function
        self.changes = self.uses = 0
        self.doubts: dict[str, None] = {}
        self.scope = Scope("", ast.Pass())

    def add(self, key: Any, marks: Marks) -> None:
        self.changes += not marks <= self.marks[key]
        self.marks[key] |= marks

    def doubt(self, node: Any) -> None:
        self.doubts[f"{self.scope.path}:{node.lineno}"] = None

    def find_seen(self, node: Any) -> set[str]:
        """Returns what sites.py saw a node do. Before Python 3.11, it knows only lines."""
        path, is_call = self.scope.path, isinstance(node, ast.Call)
        keys = {(path, node.end_lineno, node.end_col_offset, is_call), *((path, line, None, is_call) for line in range(node.lineno, node.end_lineno + 1))}
        self.unexplained -= keys
        return set().union(*(self.seen.get(key, ()) for key in keys))

    def read_if_seen(self, marks: Marks, first: int, node: Any) -> Marks:
        """Returns what comes of a test, a loop or an unpacking, which can read a tensor or run a lazy pipeline."""
        keys = {(self.scope.path, line, None, None) for line in range(first, node.end_lineno + 1)}
        if not marks & {ON_CARD, LIBRARY} or not any("read" in self.seen.get(key, ()) for key in keys):
            return marks
        self.unexplained -= keys
        return {MADE_UP}

    def name_variable(self, name: str) -> tuple[ast.AST | None, str]:
        scope: Scope | None = self.scope
        while scope and name not in scope.own:
            scope = scope.outer
        return scope.node if scope else None, name

    @contextlib.contextmanager
    def decided_by(self, marks: Marks) -> Iterator[None]:
        scope, before = self.scope, self.scope.is_decided
        scope.is_decided |= MADE_UP in marks
        yield
        scope.is_decided = before

    def evaluate(self, node: Any) -> Marks:
        marks: Marks = getattr(self, "evaluate_" + type(node).__name__, self.evaluate_parts)(node)
        marks = marks | self.find_all_held(marks) & FLAGS
        self.uses += MADE_UP in marks
        return marks

    def find_held(self, marks: Marks) -> Marks:
        """Returns what an item or a slice of these objects may be."""
        return marks.union(*(self.marks.get(mark, ()) for mark in marks))

    def find_all_held(self, marks: Marks) -> Marks:
        new = marks
        while new := self.find_held(new) - marks:
            marks = marks | new
        return marks

    def evaluate_parts(self, node: ast.AST) -> Marks:
        marks = set().union(*(self.evaluate(part) for part in ast.iter_child_nodes(node) if isinstance(part, ast.expr)))
        return self.find_held(marks) if isinstance(node, ast.Starred) else marks

    def evaluate_List(self, node: ast.AST) -> Marks:
        self.add(node, self.evaluate_parts(node))
        return {node}

    evaluate_Tuple = evaluate_Set = evaluate_Dict = evaluate_List

    def evaluate_test(self, node: Any) -> Marks:
        return self.read_if_seen(self.evaluate(node), node.lineno - 1, node)  # the line may be that of `if (`

    def evaluate_Name(self, node: ast.Name) -> Marks:
        if node.id in self.scope.certain:
            return set(self.scope.certain[node.id])
        return self.marks[self.name_variable(node.id)] | ({LIBRARY} if node.id in names.OPAQUE and not self.marks[self.name_variable(node.id)] else set())

    def evaluate_Attribute(self, node: ast.Attribute, base: Marks | None = None) -> Marks:
        marks: Marks = {LIBRARY} if base is None and node.attr in names.STORES else {MADE_UP} if "read" in self.find_seen(node) else set()
        base = self.evaluate(node.value) if base is None else base
        marks |= base & {*FLAGS, STATE} | ({STATE} if node.attr in names.STATEFUL and not is_own(base) else set())
        if node.attr in names.HOST_ATTRIBUTES:
            marks = {MADE_UP} if MADE_UP in base or FILTERED in base and node.attr in names.SIZES else set()
        if not base & {ON_CARD, LIBRARY} or is_own(base) or any(map(is_collection, base)):
            marks |= {"." + node.attr} | self.marks["." + node.attr]
        elif node.attr in names.RESULTS and ON_CARD not in base:
            marks.add(MADE_UP)
        if "module" in base:
            marks |= self.marks[None, node.attr]
        for function in [mark for mark in marks if any("property" in ast.unparse(d) for d in getattr(mark, "decorator_list", ()))]:
            marks |= self.enter(function, [], {}, set())
        return marks | ({LIBRARY} if node.attr in names.OPAQUE and isinstance(node.value, (ast.Name, ast.Attribute)) and not base else set())

    def operate(self, node: Any, marks: Marks) -> Marks:
        """Returns the result of an operator whose operands have these marks."""
        seen = self.find_seen(node)
        if "size" in seen:
            self.doubt(node)
        if "read" in seen:
            return marks - {ON_CARD} | {MADE_UP}
        if seen == {"view"}:  # whichever element is chosen, it has the same size
            return marks & {FILTERED} | {ON_CARD}
        is_lookup = isinstance(node, ast.Subscript) and not seen and not self.scope.is_decided  # it has run, and not on a tensor
        if (seen or ON_CARD in marks and not is_lookup) and (MADE_UP in marks or self.scope.is_decided):
            self.doubt(node)
        return marks | ({ON_CARD} if seen else set()) | ({FILTERED} if "filter" in seen else set())

    def evaluate_BinOp(self, node: ast.AST) -> Marks:
        marks = self.operate(node, self.evaluate_parts(node))
        self.add(node, self.find_held(marks) - marks)  # as when lists are joined
        return marks & FLAGS | {node}

    def evaluate_Subscript(self, node: ast.Subscript) -> Marks:
        return self.operate(node, self.find_held(self.evaluate(node.value)) | self.evaluate(node.slice) & FLAGS)

    def evaluate_Compare(self, node: ast.Compare) -> Marks:
        marks = self.evaluate_parts(node)
        return marks & {MADE_UP} if isinstance(node.ops[0], (ast.Is, ast.IsNot)) else self.operate(node, marks) & FLAGS | {node}

    def evaluate_UnaryOp(self, node: ast.UnaryOp) -> Marks:
        return self.evaluate_test(node.operand) & {MADE_UP} if isinstance(node.op, ast.Not) else self.evaluate_BinOp(node)

    def evaluate_FormattedValue(self, node: ast.FormattedValue) -> Marks:
        return {MADE_UP} if self.read_if_seen(self.evaluate_parts(node), node.lineno - 1, node) & {MADE_UP, ON_CARD} else set()

    def evaluate_BoolOp(self, node: ast.BoolOp) -> Marks:
        marks: Marks = set()
        for value in node.values:
            with self.decided_by(marks):
                marks |= self.evaluate_test(value)
        return marks

    def evaluate_IfExp(self, node: ast.IfExp) -> Marks:
        test = self.evaluate_test(node.test) & {MADE_UP}
        with self.decided_by(test):
            return test | self.evaluate(node.body) | self.evaluate(node.orelse)

    def evaluate_NamedExpr(self, node: ast.NamedExpr) -> Marks:
        self.assign(node.target, marks := self.evaluate(node.value))
        self.scope.certain.pop(node.target.id, None)
        return marks

    def evaluate_Yield(self, node: ast.AST) -> Marks:
        self.give_back(self.evaluate_parts(node) | {LAZY})
        return set()

    evaluate_YieldFrom = evaluate_Yield

    def evaluate_ListComp(self, node: Any) -> Marks:
        scope = self.scope
        before = dict(scope.certain), scope.is_decided
        for loop in node.generators:
            items = self.read_if_seen(self.find_all_held(self.evaluate(loop.iter)), node.lineno, loop.iter)
            scope.is_decided |= MADE_UP in items
            scope.certain.update((part.id, items) for part in ast.walk(loop.target) if isinstance(part, ast.Name))
            for test in loop.ifs:
                scope.is_decided |= MADE_UP in self.evaluate_test(test)
        marks = self.evaluate_parts(node) | ({MADE_UP} if scope.is_decided else set())
        self.add(node, marks)
        if scope.is_decided and ON_CARD in marks:
            self.doubt(node)
        scope.certain, scope.is_decided = before
        return {node, LAZY} if isinstance(node, ast.GeneratorExp) and ON_CARD in marks else {node}

    evaluate_SetComp = evaluate_DictComp = evaluate_GeneratorExp = evaluate_ListComp

    def evaluate_Call(self, node: ast.Call, is_statement: bool = False) -> Marks:
        func, seen = node.func, self.find_seen(node)
        base = self.evaluate(func.value) if isinstance(func, ast.Attribute) else set()
        callee = self.evaluate_Attribute(func, base) if isinstance(func, ast.Attribute) else self.evaluate(func)
        positional, named = [self.evaluate(part) for part in node.args], {part.arg: self.evaluate(part.value) for part in node.keywords}
        given = set().union(*positional, *named.values())
        is_spread = None in named or any(isinstance(part, ast.Starred) for part in node.args)
        own = [mark for mark in callee if isinstance(mark, (*FUNCTIONS, ast.ClassDef, Instance))]
        with self.decided_by(callee):
            result = set().union(*(self.call(function, positional, named, self.find_held(given) if is_spread else set()) for function in own))
        if own and not (callee & {LIBRARY, ON_CARD} or seen) and (not isinstance(func, ast.Attribute) or is_own(base)):
            return result | callee & {MADE_UP}
        if STATE in callee | given:
            self.add(STATE, (callee | given) & {MADE_UP})
            if self.scope.is_decided:  # a library may draw a size from the same generator
                self.doubt(node)
        if names.HOOKS & set(ast.unparse(func).split(".")):
            self.check_hook(node, given)
        call = Call(node, getattr(func, "attr", getattr(func, "id", "")), base - {STATE}, callee & FLAGS | base & FLAGS, given, seen, is_statement)
        return self.call_library(call, result | (self.marks[STATE] if STATE in callee else set()))

    def check_hook(self, node: ast.AST, marks: Marks) -> None:
        """Doubts a job that sends reports to its own code or to a buffer. Any report could then change what it does."""
        for mark in self.find_all_held(marks):
            if isinstance(mark, (*FUNCTIONS, ast.ClassDef, Instance)) or isinstance(mark, ast.Call) and ast.unparse(mark.func).endswith(names.BUFFERS):
                self.doubt(node)

    def call_library(self, call: Call, result: Marks) -> Marks:
        """Returns what a function that is not the user's may give, or one of the user's with the same name."""
        node, name, seen, operands = call.node, call.name, call.seen, call.given & FLAGS | call.callee
        functions = {mark for mark in self.find_all_held(call.given) if isinstance(mark, (*FUNCTIONS, Instance))}
        is_report = self.is_report(call)
        if not is_report:
            with self.decided_by(operands):  # it may call what it is given, with whatever else it is given
                for function in functions:
                    result |= self.call(function, [], {}, self.find_held(call.given | call.base) - functions | operands)
            call.given = call.given | (result & {MADE_UP} if functions and LIBRARY in call.callee else set())
            self.check_call(call)
            self.change_operands(call, operands | result & FLAGS)
        for part in node.keywords:
            if part.arg == "file" and is_own(self.evaluate(part.value)) or part.arg == "record" and name == "catch_warnings":
                self.doubt(node)
            if part.arg in ("out", "file"):
                self.change(part.value, operands & {MADE_UP})
        made = set() if name in names.IMMUTABLE else {node}
        if "read" in seen or name in names.TO_HOST and is_report:
            is_unseen_read = self.scope.is_decided and ON_CARD in operands and name not in names.SIZES
            return made | ({MADE_UP} if "read" in seen or is_unseen_read or (operands | result) & {MADE_UP, FILTERED} else set())
        if name == "state_dict":
            return operands - {ON_CARD} | {LIBRARY, node}
        if name == "getattr":
            attribute = getattr(node.args[1], "value", None) if node.args[1:] else None
            result |= {f".{attribute}"} | self.marks[f".{attribute}"] if isinstance(attribute, str) else {LIBRARY, *self.marks["attributes"]}
        if name in names.PARTS or made and isinstance(node.func, ast.Name) and LIBRARY not in call.callee:  # such as zip or max
            result |= self.find_held(call.given | call.base)
        self.add(node, functions)  # as a DataLoader goes on using its data set
        return result | operands | made | ({ON_CARD} if seen else set()) | ({FILTERED} if "filter" in seen else set())

    def is_report(self, call: Call) -> bool:
        if call.name == "step":  # of a scheduler that is given a score
            return bool(call.node.args) and not call.seen and not self.scope.is_decided and not is_own(call.base)
        if call.name in names.AMBIGUOUS and call.callee & {LIBRARY, ON_CARD}:
            return call.seen == {"read"} or not (call.seen or ON_CARD in call.callee | call.given or self.scope.is_decided and LIBRARY in call.given)
        return call.name in names.REPORTS

    def check_call(self, call: Call) -> None:
        """Doubts a call that made-up values steer, unless it cannot use the card."""
        node, operands = call.node, call.callee | call.given
        is_move = call.name in ("cuda", "to") and "cpu" not in ast.unparse(node) or any(part.arg == "device" for part in node.keywords)
        uses_card = call.seen - {"read"} or ON_CARD in operands or is_move or call.given & {LIBRARY, LAZY} and call.name in names.DRIVERS
        # Given an empty list, a library does nothing. With torch's functions and the methods of tensors, any use of the card is seen.
        is_tensors = not call.is_statement and ast.unparse(node.func).startswith(("torch.", "F.")) and "rand" not in call.name or MADE_UP in call.callee and call.base
        is_seen = is_tensors and not self.scope.is_decided or call.name in ("append", "add", "extend") and any(map(is_collection, call.base))
        if "size" in call.seen or (self.scope.is_decided or MADE_UP in operands) and (uses_card or LIBRARY in call.callee and not is_seen):
            self.doubt(node)

    def change_operands(self, call: Call, flags: Marks) -> None:
        """A method may keep its arguments. A function whose result is not used changes its first one, as heappush does."""
        node, made_up = call.node, flags & {MADE_UP} | ({MADE_UP} if "read" in call.seen and call.name.endswith("_") else set())
        if isinstance(node.func, ast.Attribute) and (call.is_statement or MADE_UP in call.given or self.scope.is_decided or call.name in names.PARTS):
            is_kept = call.is_statement or call.name == "setdefault"
            self.change(node.func.value, made_up | (call.given if is_kept and (LIBRARY not in call.base or any(map(is_collection, call.base))) else set()))
        is_function = all(isinstance(mark, str) for mark in call.base)
        if node.args and (call.is_statement and is_function or call.name == "next" or "heap" in call.name):
            self.change(node.args[0], flags - {LIBRARY})
        if call.name == "dump" and node.args:
            self.change(node.args[-1], made_up)

    def call(self, callee: Any, positional: list[Marks], named: dict[str | None, Marks], anywhere: Marks, wanted: tuple[str, ...] = ("__call__", "forward", *ITERATION)) -> Marks:
        """Calls one of the user's functions, classes or instances. Any parameter may get the marks `anywhere`."""
        if isinstance(callee, FUNCTIONS):
            return self.enter(callee, positional, named, anywhere)
        is_class = isinstance(callee, ast.ClassDef)
        methods = self.marks[callee if is_class else callee.of, "methods"]
        wanted = ("__init__", "__post_init__") if is_class else wanted
        result = set().union(*(self.enter(method, positional, named, anywhere) for method in list(methods) if method.name in wanted))
        if is_class and not any(method.name == "__init__" for method in methods):  # such as a dataclass
            result = result.union(anywhere, *positional, *named.values())
        return result | {Instance(callee)} if is_class else result

    def enter(self, function: Any, positional: list[Marks], named: dict[str | None, Marks], anywhere: Marks) -> Marks:
        arguments = function.args
        ordered = [part.arg for part in (*arguments.posonlyargs, *arguments.args)][bool(self.marks[function, "is method"]) :]
        known = {*ordered, *(part.arg for part in arguments.kwonlyargs)}
        rest = anywhere.union(*positional[len(ordered) :], *(marks for name, marks in named.items() if name not in known))
        for name, marks in (*zip(ordered, positional), *named.items(), *((name, anywhere) for name in known)):
            self.add((function, name), marks)
        for part in filter(None, (arguments.vararg, arguments.kwarg)):
            self.add((function, part.arg), rest)
        if self.scope.is_decided:
            self.add((function, "is decided"), {MADE_UP})
        if self.scope.can_fail:
            self.add((function, "can fail"), {True})
        self.uses += bool(self.marks[function, "uses values"])
        return set(self.marks[function, "gives back"])

    def give_back(self, marks: Marks) -> None:
        self.add((self.scope.node, "gives back"), marks | ({MADE_UP} if self.scope.is_decided or self.scope.ends_early else set()))

    def change(self, node: ast.expr, marks: Marks) -> None:
        """Puts something into the objects that an expression may give, and into those that hold them."""
        objects = self.evaluate(node)
        if self.scope.is_decided or self.scope.ends_early and not objects & {LIBRARY, ON_CARD}:
            marks = marks | {MADE_UP}
        for mark in objects - FLAGS - {"module"}:
            if not isinstance(mark, (*FUNCTIONS, ast.ClassDef, Instance)) or self.marks[mark, "is container"]:
                self.add(mark, marks | objects & {MADE_UP})  # a made-up key may have chosen which part changes
        if isinstance(node, ast.Attribute):
            self.change(node.value, marks & {MADE_UP})

    def assign(self, target: Any, marks: Marks) -> None:
        scope = self.scope
        if scope.is_decided:
            marks = marks | {MADE_UP}
        if isinstance(target, ast.Name):
            variable = self.name_variable(target.id)
            if scope.is_decided and ON_CARD in marks:  # values decide what is kept
                self.doubt(target)
            self.add(variable, marks | ({MADE_UP} if scope.ends_early and not marks & {LIBRARY, ON_CARD} else set()))
            if not self.marks[target.id, "is shared"]:
                scope.certain[target.id] = marks
        elif isinstance(target, (ast.Attribute, ast.Subscript)):
            seen = self.find_seen(target)
            key = self.evaluate(target.slice) & FLAGS if isinstance(target, ast.Subscript) else set()
            marks = marks - {ON_CARD} | {MADE_UP} if "read" in seen else marks
            owner = self.evaluate(target.value)
            is_setting = LIBRARY in owner and all(isinstance(mark, str) for mark in owner) and MADE_UP not in owner
            if (scope.is_decided or MADE_UP in key) and (ON_CARD in marks or seen - {"read"}) or is_setting and MADE_UP in marks | key:
                self.doubt(target)
            if isinstance(target, ast.Attribute):
                if target.attr in names.HOOKS | names.REPORTS | {"write"} and not is_own(owner):
                    self.check_hook(target, marks)
                self.add("." + target.attr, marks | ({MADE_UP} if scope.ends_early and not marks & {LIBRARY, ON_CARD} else set()))
                self.add((None, target.attr), marks if "module" in owner else set())
                self.add("attributes", marks & {MADE_UP})
            self.change(target.value, marks & {MADE_UP} if isinstance(target, ast.Attribute) else marks | key & {MADE_UP})
        else:
            for part in getattr(target, "elts", None) or [target.value]:
                self.assign(part, self.read_if_seen(self.find_held(marks), target.lineno, target))
