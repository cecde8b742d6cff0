"""Keeps what is known of each variable and object while flow.py follows made-up values through the user's code."""

from __future__ import annotations

import ast
import contextlib
import functools
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from dataclasses import dataclass, field
from typing import Any

from .probes import ARRAY, OBJECT, SCORE, name_probe
from .source import is_same_line

# What an expression may give is a set of marks; an empty set means that nothing is known. An object is marked by the
# node that made it, and all instances of a class by the class.
# These three flags also apply to whatever holds a flagged object, or is computed from one:
MADE_UP, ON_CARD, FILTERED = "made up", "on the card", "of a made-up size"
# And so does this one, for something that is on the card only for some values.
CHOSEN = "chosen by made-up values"
FLAGS = frozenset((MADE_UP, ON_CARD, FILTERED, CHOSEN))
# Where a function or object is from: see names.py.
PLAIN, DATA, LIBRARY, MODULE = "plain", "of a data package", "of any other package", "a module of the user's"
CLASS, ITERATOR, OPTIMIZER = "the class itself", "an iterator", "an optimizer or a scheduler"
# A library's object that has read made-up values or was given them, and one that may have learnt scores otherwise.
# Neither is made up itself: see Expressions.add_recalled.
HAS_READ, HAS_SCORES = "has read made-up values", "may hold made-up scores"
# Holds ON_CARD if the user's code makes a tensor on the card the key of any dictionary.
KEYS = "the keys of dictionaries"
FUNCTIONS = (ast.FunctionDef, ast.AsyncFunctionDef, ast.Lambda)
OPERATORS = (ast.BinOp, ast.UnaryOp, ast.Compare, ast.AugAssign)
JOINING = (ast.Add, ast.Mult, ast.Sub, ast.BitOr, ast.BitAnd, ast.BitXor)
Marks = set[Any]

# Why a line is doubted, in words that follow its name.
USES_CARD = "uses the GPU"
MAY_USE_CARD = "may use the GPU"
KEEPS_TENSOR = "may keep or free a tensor on the GPU"
CALLS_UNKNOWN = "calls a library that may use the GPU or remember them"
CHANGES_SETTING = "changes a library's settings"
ENDS_PROCESS = "may end the process, whose exit code the program that started it can act on"
CANNOT_FOLLOW = "does something that cannot be followed"


class PlainValue(ast.AST):
    """Marks what a global variable holds, if the run showed that nothing of it is on the card."""


@dataclass(frozen=True)
class Doubt:
    """A line where made-up values may steer the use of the card. Lines are FILE:LINE, or empty if unknown."""

    use: str
    reason: str
    branch: str = ""
    read: str = ""
    # Whether the branch is a loop over something that holds the values.
    is_loop: bool = False


@dataclass
class Observations:
    """What a run has shown of the user's code."""

    # What each expression did: see sites.list_seen.
    seen: dict[Any, set[str]]
    # The full names of the user's modules.
    modules: set[str]
    # The global variables that held only numbers, texts or tensors of the host when the process ended.
    plain_globals: set[str] = field(default_factory=set)
    # Whether another program of the job, such as a shell, gets the exit code. Its source is not followed.
    is_exit_code_seen: bool = False
    # What the probes have shown: see probes.py. The first run has none, and leaves those questions to the test runs.
    probed: dict[str, set[str]] | None = None
    # For each of the user's classes, the names that its base classes in libraries use.
    inherited: dict[str, set[str]] = field(default_factory=dict)
    # The moments at which each FILE:LINE first read made-up values, and at which it last used the card.
    first_reads: dict[str, int] = field(default_factory=dict)
    last_uses: dict[str, int] = field(default_factory=dict)


def select(marks: Marks, kinds: Any = ast.AST) -> Marks:
    return {mark for mark in marks if isinstance(mark, kinds)}


def list_owners(marks: Marks) -> Marks:
    """Returns the keys of these objects' attributes.

    Any object of a library may be, or wrap, one of a class that extends it.
    """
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
    # Why made-up values decide whether the current code runs: an "if" around it, or an earlier "continue", "return"
    # or "break".
    decided: set[str] = field(default_factory=set)
    # What the other variables may hold, if only this scope assigns them: all that they were given up to this point.
    so_far: dict[str, Marks] = field(default_factory=dict)
    # The variables whose current type is certain not to depend on made-up values.
    fixed_types: set[str] = field(default_factory=set)
    # The line of the current statement, and the FILE:LINE of the outermost one that made it decided.
    line: int = 0
    branch: str = ""

    def is_in_function(self) -> bool:
        return isinstance(self.node, FUNCTIONS) or bool(self.outer and self.outer.is_in_function())


def is_parsing(mark: Any) -> bool:
    """Returns whether a mark is the namespace that argparse returns."""
    return isinstance(mark, ast.Call) and getattr(mark.func, "attr", "") == "parse_args"


@functools.cache
def list_operands(node: Any) -> set[str]:
    """Returns the variables that may hold the tensors of an expression, like x and y in `torch.cat([x[i], y])`."""
    if isinstance(node, ast.Name):
        return {node.id}
    parts = [node.value] if isinstance(node, ast.Subscript) else ast.iter_child_nodes(node)
    return set().union(*map(list_operands, parts))


class Tracker:
    def __init__(self, observations: Observations, vouched: Sequence[str], only_source: str) -> None:
        self.observations = observations
        self.modules = observations.modules
        self.seen = observations.seen
        self.unexplained = {key for key, kinds in self.seen.items() if kinds & {"read", "size"}}
        self.vouched = vouched
        # The lines where made-up values start, and whether each was seen to read them. All count, unless one is chosen.
        self.sources: dict[str, bool] = {}
        self.only_source = only_source
        # The branch that first decided whether a function runs, or whether a loop or function ends early.
        self.branches: dict[Any, str] = {}
        # The lines of the `for` loops over something that holds made-up values.
        self.value_loops: set[str] = set()
        # What an object holds, a function returns, or a variable or attribute may be.
        # The last two have the key (owner, name).
        self.marks: defaultdict[Any, Marks] = defaultdict(set)
        # The objects that directly hold each mark, and all that hold each flag at any depth.
        self.holders: defaultdict[Any, Marks] = defaultdict(set)
        self.flagged = {flag: {flag} for flag in FLAGS}
        # An object for each option on the command line, so that a change of one leaves the others alone.
        self.options: defaultdict[str, ast.AST] = defaultdict(ast.Pass)
        self.plain_values = {name: PlainValue() for name in observations.plain_globals}
        # The expressions that were seen to leave their result on the card.
        self.card_results: Marks = set()
        # The calls whose result has the same type for all made-up values, and the names under which NumPy is imported.
        self.fixed_results: Marks = set()
        self.numpy_names: set[str] = set()
        # One object for the settings of all optimizers.
        self.param_groups = ast.Pass()
        # The expressions that need a probe, and the FILE:LINE at which libraries get or keep made-up values.
        self.probes: set[str] = set()
        self.shared_at: set[str] = set()
        # The FILE:LINE that branch on made-up values, or that leave it to test runs what a library does with them.
        self.to_test: set[str] = set()
        # The objects of libraries whose methods have read values, and the FILE:LINE that take something from them.
        self.readers: Marks = set()
        self.recalled_at: set[str] = set()
        # The FILE:LINE of the statements that get made-up values or sizes, or that run only for some.
        self.reached: set[str] = set()
        # The names of variables and attributes in the code that has been followed.
        self.mentioned: set[str] = set()
        # The names of the user's functions, methods and classes.
        self.defined: set[str] = set()
        self.methods: set[ast.AST] = set()
        # The variables that may get a value without an assignment.
        self.imported: set[str] = set()
        self.changes = self.uses = 0
        self.doubts: dict[str, Doubt] = {}  # by their use, in the order in which they arose
        self.scope = Scope("")
        # The loops around the current statement, within its function.
        self.loops: list[ast.AST] = []

    def add(self, key: Any, marks: Marks) -> None:
        if isinstance(key, PlainValue):
            marks = self.find_flags(marks) & {MADE_UP}
        new = marks - self.marks[key]
        if not new:
            return
        self.changes += 1
        self.marks[key] |= new
        if isinstance(key, tuple):  # a variable or an attribute, which is no object
            return
        for mark in new:
            self.holders[mark].add(key)
        for flagged in self.flagged.values():
            if key not in flagged and not flagged.isdisjoint(new):
                self.spread_flag(flagged, key)

    def mention(self, name: str) -> None:
        self.changes += name not in self.mentioned
        self.mentioned.add(name)

    def spread_flag(self, flagged: Marks, first: Any) -> None:
        waiting = [first]
        while waiting:
            mark = waiting.pop()
            if mark not in flagged:
                flagged.add(mark)
                waiting.extend(self.holders[mark])

    def name_line(self, line: int) -> str:
        return f"{self.scope.path}:{line}"

    def is_vouched(self, place: str) -> bool:
        return any(is_same_line(place, line) for line in self.vouched)

    def doubt(self, node: Any, reason: str) -> None:
        branch = self.scope.branch if self.scope.decided else ""
        if self.scope.decided or not self.ended_before_read(node):
            self.add_doubt(Doubt(self.name_line(node.lineno), reason, branch, is_loop=branch in self.value_loops))

    def ended_before_read(self, node: Any) -> bool:
        """Returns whether a node has used the card, but only before the values that are followed were read."""
        reads, uses = self.observations.first_reads, self.observations.last_uses
        last_use = max(uses.get(self.name_line(line), 0) for line in range(node.lineno, node.end_lineno + 1))
        return node in self.card_results and 0 < last_use <= reads.get(self.only_source, min(reads.values(), default=0))

    def probe(self, node: ast.AST, ending: str = "") -> set[str]:
        """Returns what the test runs have shown of an expression. That is nothing if it never ran."""
        name = name_probe(self.scope.path, node)
        self.probes |= {name, name + ending}
        probed = self.observations.probed
        return set() if probed is None else probed.get(name, {SCORE, ARRAY, OBJECT})

    def add_doubt(self, doubt: Doubt) -> None:
        earlier = self.doubts.get(doubt.use)
        is_plainer = not earlier or (doubt.reason == USES_CARD and earlier.reason != USES_CARD)
        if is_plainer and not self.is_vouched(doubt.use):
            self.doubts[doubt.use] = doubt

    def start_values(self, line: int, is_read: bool = True) -> Marks:
        """Returns MADE_UP for a line where such values start, unless its values are not to be followed."""
        place = self.name_line(line)
        self.sources[place] = self.sources.get(place, False) or is_read
        is_followed = self.only_source in ("", place) and not self.is_vouched(place)
        return {MADE_UP} if is_followed else set()

    def decide(self, kinds: set[str], branch: str = "") -> None:
        """Notes that made-up values decide whether the following code runs, at a branch or the current statement."""
        if kinds and not self.scope.decided:
            self.scope.branch = branch or self.name_line(self.scope.line)
        self.scope.decided |= kinds

    def remember_decision(self, key: Any, kinds: set[str]) -> None:
        self.add(key, kinds)
        if kinds:
            self.branches.setdefault(key, self.scope.branch)

    def recall_decision(self, key: Any) -> None:
        self.decide(self.marks[key], self.branches.get(key, ""))

    def ran_on_host(self, node: Any) -> bool:
        """Returns whether a call of a torch function has run, and only ever on tensors of the host."""
        return self.seen.get((self.scope.path, node.end_lineno, node.end_col_offset, True)) == {"host"}

    def find_seen(self, node: Any) -> set[str]:
        """Returns what sites.py saw a node do. Before Python 3.11, it knows only lines."""
        path = self.scope.path
        is_call = isinstance(node, ast.Call)
        keys = {(path, line, None, is_call) for line in range(node.lineno, node.end_lineno + 1)}
        keys.add((path, node.end_lineno, node.end_col_offset, is_call))
        self.unexplained -= keys
        seen = set().union(*(self.seen.get(key, ()) for key in keys)) - {"host"}
        self.add((self.scope.node, "uses the card"), {ON_CARD} if seen else set())
        if seen & {"read", "check"} and self.start_values(node.lineno):
            self.uses += 1
        if seen and "read" not in seen and node not in self.card_results:
            self.card_results.add(node)
            self.changes += 1
        for name in list_operands(node) & self.plain_values.keys() if seen else ():
            del self.plain_values[name]
            self.changes += 1
        if "size" in seen:
            place = self.name_line(node.lineno)
            self.add_doubt(Doubt(place, USES_CARD, read=place))
        return seen

    def read_if_seen(self, marks: Marks, first: int, node: Any) -> Marks:
        """Returns what comes of a test, a loop or an unpacking, which can read a tensor or run a lazy pipeline."""
        keys = {(self.scope.path, line, None, None) for line in range(first, node.end_lineno + 1)}
        has_read = any("read" in self.seen.get(key, ()) for key in keys)
        if not has_read or not self.find_all_held(marks) & {ON_CARD, LIBRARY}:
            return marks
        self.unexplained -= keys
        return marks - {ON_CARD, LIBRARY} | self.start_values(node.lineno)

    def add_seen(self, node: Any, flags: Marks, seen: set[str]) -> Marks:
        """Returns the flags of a result, given those of its operands and what the operation was seen to do."""
        if "read" in seen:
            return flags & {MADE_UP} | self.start_values(node.lineno)
        is_filtered = "filter" in seen and self.start_values(node.lineno)
        return flags | ({ON_CARD} if seen else set()) | ({FILTERED} if is_filtered else set())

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
        flags = {flag for flag, flagged in self.flagged.items() if not flagged.isdisjoint(marks)}
        self.uses += MADE_UP in flags
        if flags - {ON_CARD}:
            self.reached.add(self.name_line(self.scope.line))
        return flags

    def may_vary(self, marks: Marks) -> bool:
        """Returns whether something may depend on made-up values. Unlike find_flags, it counts no use of them."""
        return any(not self.flagged[flag].isdisjoint(marks) for flag in FLAGS - {ON_CARD})

    def is_touched(self, marks: Marks) -> bool:
        """Returns whether an operation gets made-up values, or runs only for some."""
        return MADE_UP in self.find_flags(marks) or bool(self.scope.decided)

    @contextlib.contextmanager
    def decided_by(self, marks: Marks) -> Iterator[None]:
        is_branch = MADE_UP in marks and not self.is_vouched(self.name_line(self.scope.line))
        added = {"if"} - self.scope.decided if is_branch else set()
        self.decide(added)
        yield
        self.scope.decided -= added

    def take_methods(self, marks: Marks) -> None:
        """Notes that these methods are used as values. Any other one is only called by its name, or by a library."""
        for function in select(marks, FUNCTIONS):
            if getattr(function, "name", "") != "__init__":
                self.add((function, "is taken"), {True})

    def call_operators(self, marks: Marks, arguments: Marks) -> None:
        """Lets Python call the special methods, such as __add__ or __iter__, of the instances among the marks."""
        classes = select(marks, ast.ClassDef)
        self.hand_over(set().union(*(self.marks[owner, "its operators"] for owner in classes)), arguments)

    def hand_over(self, marks: Marks, arguments: Marks) -> None:
        """Lets a library call the user's functions and methods among the marks, at any time, with these arguments."""
        with self.decided_by(arguments):
            for function in select(marks | self.find_held(select(marks, ast.ClassDef)), FUNCTIONS):
                tensors = self.marks[function, "uses the card"] if LIBRARY in arguments else set()
                self.add((function, "is called by a library"), arguments & {LIBRARY})
                self.enter(function, arguments | tensors)

    def give_argument(self, function: Any, name: str, marks: Marks, has_fixed_type: bool = False) -> None:
        self.add((function, name), marks)
        if not has_fixed_type and self.may_vary(marks):
            self.add((function, name, "may vary in type"), {True})

    def enter(
        self, function: Any, anywhere: Marks, positional: Any = (), named: Any = None, fixed: Collection[Any] = ()
    ) -> Marks:
        """Gives a function its arguments, and returns its result. Any parameter may get the marks `anywhere`.

        fixed has the positions and the names of the arguments whose type does not depend on made-up values.
        """
        arguments = function.args
        named = named or {}
        ordered = [part.arg for part in (*arguments.posonlyargs, *arguments.args)]
        if self.marks[function, "is a method"]:
            ordered = ordered[1:]
        known = {*ordered, *(part.arg for part in arguments.kwonlyargs)}
        other_named = [marks for name, marks in named.items() if name not in known]
        rest = anywhere.union(*positional[len(ordered) :], *other_named)
        for position, (name, marks) in enumerate(zip(ordered, positional)):
            self.give_argument(function, name, marks, position in fixed)
        for name, marks in named.items():
            self.give_argument(function, name, marks, name in fixed)
        for name in known:
            self.give_argument(function, name, anywhere)
        for part in filter(None, (arguments.vararg, arguments.kwarg)):
            self.add((function, part.arg), rest | self.find_held(select(rest, ast.Tuple)))
        self.add((function, "is called"), {True})
        self.remember_decision((function, "is decided"), {"if"} if self.scope.decided else set())
        self.recall_decision((function, "ends early"))
        self.uses += bool(self.marks[function, "uses values"])
        return self.marks[function]

    def change(self, objects: Marks, marks: Marks) -> None:
        """Puts something into objects. Any attribute of an instance may then be that."""
        for mark in select(objects) - select(objects, FUNCTIONS):
            self.add(mark, marks)
            if isinstance(mark, ast.Dict):
                self.add((mark, "any item"), marks)
            if isinstance(mark, (ast.ClassDef, ast.Tuple)) or is_parsing(mark):
                self.add((mark, "*"), marks)
