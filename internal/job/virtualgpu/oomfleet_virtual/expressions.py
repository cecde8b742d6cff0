"""Follows made-up values through the expressions of the user's code. flow.py states the rule, and does the statements."""

from __future__ import annotations

import ast
import builtins
import contextlib
from collections import defaultdict
from collections.abc import Iterator
from dataclasses import dataclass, field
from typing import Any

from . import names

# What an expression may give is a set of marks; an empty set means that nothing is known. An object is marked by the node
# that made it, and all instances of a class by the class. These three also apply to whatever holds or is computed from one:
MADE_UP, ON_CARD, FILTERED = "made up", "on the card", "of a made-up size"
FLAGS = frozenset((MADE_UP, ON_CARD, FILTERED))
# Where a function or object is from: see names.py.
PLAIN, DATA, LIBRARY, MODULE = "plain", "of a data package", "of any other package", "a module of the user's"
CLASS, ITERATOR, HAS_READ = "the class itself", "an iterator", "has read made-up values"
FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)
Marks = set[Any]


def select(marks: Marks, kinds: Any = ast.AST) -> Marks:
    return {mark for mark in marks if isinstance(mark, kinds)}


def list_owners(marks: Marks) -> Marks:
    """Returns the keys of these objects' attributes. Any object of a library may be, or wrap, one of a class that extends it."""
    return select(marks) | marks & {LIBRARY, MODULE}


@dataclass
class Scope:
    """A module or function, while it is followed. The names of all modules share one namespace."""

    path: str
    node: Any = MODULE
    outer: Scope | None = None
    own: set[str] = field(default_factory=set)
    # The variables whose last assignment is certain. Any other one may hold whatever it is ever given.
    certain: dict[str, Marks] = field(default_factory=dict)
    # Why made-up values decide whether the current code runs: an "if" around it, or an earlier "continue", "return" or "break".
    decided: set[str] = field(default_factory=set)


class Expressions:
    def __init__(self, seen: dict[Any, set[str]], modules: set[str]) -> None:
        self.modules = modules  # the full names of the user's
        self.seen, self.unexplained = seen, {key for key, kinds in seen.items() if kinds & {"read", "size"}}
        # What an object holds, a function returns, or a variable or attribute may be. The last two have the key (owner, name).
        self.marks: defaultdict[Any, Marks] = defaultdict(set)
        self.changes = self.uses = 0
        self.doubts: dict[str, None] = {}
        self.scope = Scope("")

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
        seen = set().union(*(self.seen.get(key, ()) for key in keys))
        self.add((self.scope.node, "uses the card"), {ON_CARD} if seen else set())
        self.uses += bool(seen & {"read", "check"})
        if "size" in seen:
            self.doubt(node)
        return seen

    def read_if_seen(self, marks: Marks, first: int, node: Any) -> Marks:
        """Returns what comes of a test, a loop or an unpacking, which can read a tensor or run a lazy pipeline."""
        keys = {(self.scope.path, line, None, None) for line in range(first, node.end_lineno + 1)}
        if not self.find_all_held(marks) & {ON_CARD, LIBRARY} or not any("read" in self.seen.get(key, ()) for key in keys):
            return marks
        self.unexplained -= keys
        return marks - {ON_CARD, LIBRARY} | {MADE_UP}

    def name_variable(self, name: str) -> tuple[Any, str]:
        scope = self.scope
        while scope.outer and name not in scope.own:
            scope = scope.outer
        return scope.node, name

    def mark_module(self, name: str) -> Marks:
        """Returns MODULE if a name, or the end of a longer one, is that of a module of the user's."""
        return {MODULE} if any(f".{name}." in f".{module}." for module in self.modules) else set()

    def find_held(self, marks: Marks) -> Marks:
        """Returns what an item or a slice of these objects may be."""
        return marks.union(*(self.marks[mark] for mark in marks))

    def find_all_held(self, marks: Marks) -> Marks:
        new = marks
        while new := self.find_held(new) - marks:
            marks = marks | new
        return marks

    def find_flags(self, marks: Marks) -> Marks:
        flags = self.find_all_held(marks) & FLAGS
        self.uses += MADE_UP in flags
        return flags

    def is_touched(self, marks: Marks) -> bool:
        """Returns whether an operation gets made-up values, or runs only for some."""
        return MADE_UP in self.find_flags(marks) or bool(self.scope.decided)

    @contextlib.contextmanager
    def decided_by(self, marks: Marks) -> Iterator[None]:
        added = {"if"} - self.scope.decided if MADE_UP in marks else set()
        self.scope.decided |= added
        yield
        self.scope.decided -= added

    def evaluate(self, node: Any) -> Marks:
        return set(getattr(self, "evaluate_" + type(node).__name__, self.evaluate_parts)(node))

    def evaluate_parts(self, node: ast.AST) -> Marks:
        marks = set().union(*(self.evaluate(part) for part in ast.iter_child_nodes(node) if isinstance(part, ast.expr)))
        return self.find_held(marks) if isinstance(node, ast.Starred) else marks or {PLAIN}

    def evaluate_List(self, node: ast.AST) -> Marks:
        self.add(node, self.evaluate_parts(node))
        return {node}

    evaluate_Tuple = evaluate_Set = evaluate_Dict = evaluate_List

    def evaluate_test(self, node: Any) -> Marks:
        """Returns a test's marks, which include MADE_UP if its outcome is."""
        marks = self.read_if_seen(self.evaluate(node), node.lineno - 1, node)  # the line may be that of `if (`
        return marks | {MADE_UP} if self.find_flags(marks) - {ON_CARD} else marks

    def evaluate_Name(self, node: ast.Name) -> Marks:
        marks = self.scope.certain.get(node.id, self.marks[self.name_variable(node.id)])
        if marks or not hasattr(builtins, node.id):
            return marks
        if node.id in names.OPAQUE and (self.uses or self.scope.outer):  # the start of a script may load its settings so
            self.doubt(node)
        return {LIBRARY if names.STATEFUL.fullmatch(node.id) else PLAIN}

    def find_attribute(self, base: Marks, name: str) -> tuple[Marks, Marks]:
        """Returns what the user's code stores under a name, and what else the attribute may be."""
        stored = set().union(*(self.marks[owner, name] | self.marks[owner, "*"] for owner in list_owners(base)))
        for function in select(stored, ast.FunctionDef):
            if "property" in "".join(map(ast.unparse, function.decorator_list)):
                stored = stored - {function} | self.enter(function, set())
        own = select(base, ast.ClassDef) | base & {MODULE, CLASS}
        if MODULE in base:
            stored |= self.mark_module(name)
        if base <= {MODULE} or any(self.marks[owner, name, "is defined"] for owner in own):
            return stored | base & {MADE_UP}, select(base) - own
        other = base if base - own or name == "__dict__" else set()
        return stored, other | ({LIBRARY} if other and names.STATEFUL.fullmatch(name) else set()) | ({MADE_UP} if other and name in names.RESULTS else set())

    def evaluate_Attribute(self, node: ast.Attribute) -> Marks:
        base = self.evaluate(node.value)
        stored, other = self.find_attribute(base, node.attr)
        if other and node.attr in names.HOST_ATTRIBUTES:
            other = {MADE_UP} if self.find_flags(base) & ({MADE_UP, FILTERED} if node.attr in names.SIZES else {MADE_UP}) else {PLAIN}
        elif other and node.attr in names.STORES:  # a method that is handed on is not followed
            other = {LIBRARY}
        elif other and (node.attr in names.RESULTS or HAS_READ in self.find_held(base)):
            other = {node, MADE_UP}
        return stored | other | ({MADE_UP} if "read" in self.find_seen(node) else set())

    def operate(self, node: Any, operands: Marks) -> Marks:
        """Checks an operator, and returns the flags of its result."""
        seen, flags = self.find_seen(node), self.find_flags(operands)
        if seen == {"view"}:  # whichever element is chosen, it is made up and has the same size
            return flags - {MADE_UP}
        if self.is_touched(flags):
            self.hand_over(select(operands, ast.ClassDef), flags)
            if seen - {"read"} or ON_CARD in flags or ITERATOR in operands:
                self.doubt(node)
        return add_seen(flags, seen)

    def evaluate_BinOp(self, node: ast.AST) -> Marks:
        operands = self.evaluate_parts(node)
        self.add(node, self.find_held(operands) - operands)  # as when lists are joined
        return self.operate(node, operands) | {node}

    def evaluate_Subscript(self, node: ast.Subscript) -> Marks:
        items, key = self.find_held(self.evaluate(node.value)), self.evaluate(node.slice)
        if self.is_touched(key):  # such a table grows when it is read
            self.change({call for call in select(items, ast.Call) if ast.unparse(call.func).endswith("defaultdict")}, {MADE_UP})
        return self.operate(node, items | key) | items - FLAGS

    def evaluate_Compare(self, node: ast.Compare) -> Marks:
        if len(node.ops) > 1:  # a chain ends at its first false part
            self.evaluate_BoolOp(ast.BoolOp(ast.And(), [node.left, *node.comparators]))
        return self.evaluate_parts(node) & {MADE_UP} | {PLAIN} if isinstance(node.ops[0], (ast.Is, ast.IsNot)) else self.evaluate_BinOp(node)

    def evaluate_UnaryOp(self, node: ast.UnaryOp) -> Marks:
        return self.evaluate_test(node.operand) & {MADE_UP} | {PLAIN} if isinstance(node.op, ast.Not) else self.evaluate_BinOp(node)

    def evaluate_FormattedValue(self, node: ast.FormattedValue) -> Marks:
        return {MADE_UP} if self.find_flags(self.read_if_seen(self.evaluate_parts(node), node.lineno - 1, node)) else {PLAIN}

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

    def evaluate_Call(self, node: ast.Call, is_statement: bool = False) -> Marks:
        func = node.func
        base = self.evaluate(func.value) if isinstance(func, ast.Attribute) else set()
        stored, other = self.find_attribute(base, func.attr) if isinstance(func, ast.Attribute) else (self.evaluate(func), set())
        positional, named = [self.evaluate(part) for part in node.args], {part.arg: self.evaluate(part.value) for part in node.keywords}
        if ast.unparse(func) == "super":
            positional = [self.marks[self.name_variable("self")]]
        self.hand_over(named.pop("compute_metrics", set()), {MADE_UP})  # a trainer calls it with its results
        arguments = [*positional, *named.values()]
        given, seen = set().union(*arguments), self.find_seen(node)
        is_spread = None in named or CLASS in base or any(isinstance(part, ast.Starred) for part in node.args)
        with self.decided_by(stored):
            result = stored & {MADE_UP} | self.call_own(stored, self.find_held(given) if is_spread else set(), positional, named)
        other = other | stored - select(stored, (*FUNCTIONS, ast.ClassDef)) - {CLASS, MADE_UP}
        if other or seen or stored == {MADE_UP}:
            return result | self.call_library(node, base, other | stored & {MADE_UP}, arguments, is_statement)
        if not stored and self.is_touched(given):  # nothing is known of what is called
            self.doubt(node)
        return result

    def call_own(self, callee: Marks, anywhere: Marks, positional: list[Marks], named: dict[str | None, Marks]) -> Marks:
        """Calls those of the marks that are the user's functions, classes or instances."""
        functions, classes = select(callee, FUNCTIONS), select(callee, ast.ClassDef)
        for owner in classes:
            for name in ("__init__", "__post_init__") if CLASS in callee else ("__call__", "forward"):
                functions |= select(self.marks[owner, name], FUNCTIONS)
            if CLASS in callee and not self.marks[owner, "__init__"]:  # such as a data class
                self.change({owner}, anywhere.union(*positional, *named.values()))
        result = set().union(*(self.enter(function, anywhere, positional, named) for function in functions))
        return classes | callee & {LIBRARY} if CLASS in callee else result

    def call_library(self, node: ast.Call, base: Marks, callee: Marks, arguments: list[Marks], is_statement: bool) -> Marks:
        """Checks a call of a function that is not the user's, and returns what it may give."""
        name, seen = getattr(node.func, "attr", getattr(node.func, "id", "")), self.find_seen(node)
        given = set().union(*arguments)
        operands = base | callee | given
        flags, is_touched = self.find_flags(operands), self.is_touched(operands)
        made_up = {MADE_UP} if is_touched or "read" in seen or HAS_READ in self.find_held(base) and not seen else set()
        for part in node.keywords:
            if part.arg in ("out", "file"):
                self.change(self.evaluate(part.value), made_up)
        is_scored = name == "step" and MADE_UP in flags and LIBRARY in callee and not (seen or self.scope.decided)  # a scheduler
        if is_scored or is_statement and "read" in seen and LIBRARY in callee and name not in names.REPORTS:
            self.change(base, {MADE_UP if name.endswith("_") else HAS_READ})
        if name == "detach":
            return base
        is_offload = name == "cpu" and is_statement
        if is_scored or name in names.REPORTS and not is_offload or name in names.CONVERSIONS and not base:
            shared = select(base, ast.Call) if name == "numpy" and not seen else set()
            return {node, LIBRARY if name == "state_dict" else PLAIN} | shared | ({MADE_UP} if FILTERED in flags else made_up)

        is_library = LIBRARY in callee or any(LIBRARY in marks and not select(marks) for marks in arguments)
        is_known = name in names.HARMLESS or name in names.ARITHMETIC and not self.scope.decided
        is_move = name in ("cuda", "to") or any(part.arg == "device" for part in node.keywords)
        if is_touched and (seen - {"read"} or ON_CARD in flags or ITERATOR in operands or is_move or is_library and not is_known):
            self.doubt(node)
        if name not in names.HARMLESS:
            reachable = self.find_all_held(operands) if is_touched or is_library else operands
            self.hand_over(reachable, {LIBRARY} | flags & {MADE_UP} if is_library else self.find_held(operands) - select(operands, FUNCTIONS) | flags)
        if LIBRARY in callee and seen:  # it may have moved a model to the card
            self.change(base, {ON_CARD} if is_statement else set())
            return {node} | add_seen(flags, seen) | (set() if "read" in seen else {LIBRARY})
        # A method may change its object. A function whose result is not used may change its arguments, as heappush does.
        if name not in names.HARMLESS and (is_statement or name not in names.ARITHMETIC or name.endswith("_")):
            changed = callee if select(callee) or not is_statement else set().union(*arguments[: len(node.args)])
            self.change(changed, (made_up if is_touched or is_statement else set()) | (given if name in names.STORES else set()))
        shared = select(operands, ast.Call) if callee & {LIBRARY, DATA} else self.find_held(operands) - FLAGS - {DATA}  # an array's view, or any part
        if name in names.FRESH or LIBRARY in callee and name not in names.ARITHMETIC:
            shared = set()
        is_iterator = name in names.ITERATORS and not select(base)
        return {node, ITERATOR if is_iterator else PLAIN} | callee & {LIBRARY} | shared | add_seen(flags, seen) | made_up

    def hand_over(self, marks: Marks, arguments: Marks) -> None:
        """Lets a library call the user's functions and methods among the marks, at any time and with any of these arguments."""
        with self.decided_by(arguments):
            for function in select(marks | self.find_held(select(marks, ast.ClassDef)), FUNCTIONS):
                self.enter(function, arguments | (self.marks[function, "uses the card"] if LIBRARY in arguments else set()))

    def enter(self, function: Any, anywhere: Marks, positional: Any = (), named: Any = None) -> Marks:
        """Gives a function its arguments, and returns its result. Any parameter may get the marks `anywhere`."""
        arguments, named = function.args, named or {}
        ordered = [part.arg for part in (*arguments.posonlyargs, *arguments.args)][bool(self.marks[function, "is a method"]) :]
        known = {*ordered, *(part.arg for part in arguments.kwonlyargs)}
        rest = anywhere.union(*positional[len(ordered) :], *(marks for name, marks in named.items() if name not in known))
        for name, marks in (*zip(ordered, positional), *named.items(), *((name, anywhere) for name in known)):
            self.add((function, name), marks)
        for part in filter(None, (arguments.vararg, arguments.kwarg)):
            self.add((function, part.arg), rest)
        self.add((function, "is called"), {True})
        self.add((function, "is decided"), {"if"} if self.scope.decided else set())
        self.scope.decided |= self.marks[function, "ends early"]
        self.uses += bool(self.marks[function, "uses values"])
        return set(self.marks[function])

    def change(self, objects: Marks, marks: Marks) -> None:
        """Puts something into objects. Any attribute of an instance may then be that."""
        for mark in select(objects) - select(objects, FUNCTIONS):
            self.add(mark, marks)
            if isinstance(mark, ast.ClassDef):
                self.add((mark, "*"), marks)


def add_seen(flags: Marks, seen: set[str]) -> Marks:
    """Returns the flags of a result, given those of its operands and what the operation was seen to do."""
    if "read" in seen:
        return {MADE_UP}
    return flags | ({ON_CARD} if seen else set()) | ({FILTERED} if "filter" in seen else set())
