"""Follows made-up values through the calls in the user's code. flow.py states the rule."""

from __future__ import annotations

import ast

from . import names
from .expressions import Expressions
from .marks import (
    CALLS_UNKNOWN,
    CANNOT_FOLLOW,
    CHANGES_SETTING,
    CLASS,
    DATA,
    FILTERED,
    FLAGS,
    FUNCTIONS,
    HAS_READ,
    ITERATOR,
    KEYS,
    LIBRARY,
    MADE_UP,
    MAY_USE_CARD,
    MODULE,
    ON_CARD,
    PLAIN,
    Marks,
    is_parsing,
    select,
)


def is_move_to_host(call: ast.Call) -> bool:
    """Returns whether a call is `.to("cpu")` or `.to(device="cpu")`."""
    arguments = [*call.args, *(part.value for part in call.keywords)]
    return getattr(call.func, "attr", "") == "to" and [ast.unparse(part) for part in arguments] == ["'cpu'"]


def may_name_device(call: ast.Call, name: str) -> bool:
    """Returns whether the device may be hidden in a call's arguments: in a tensor's type, or behind `**`."""
    if name == "type":
        return isinstance(call.func, ast.Attribute)
    return name in names.TORCH_FUNCTIONS and any(part.arg is None for part in call.keywords)


class Calls(Expressions):
    def evaluate_Call(self, node: ast.Call, is_statement: bool = False) -> Marks:
        func = node.func
        base = self.evaluate(func.value) if isinstance(func, ast.Attribute) else set()
        stored, other = self.find_attribute(base, func.attr) if isinstance(func, ast.Attribute) else (self.evaluate(func), set())
        positional, named = [self.evaluate(part) for part in node.args], {part.arg: self.evaluate(part.value) for part in node.keywords}
        if getattr(func, "id", "") == "super":
            positional = [self.marks[self.name_variable("self")]]
        if getattr(func, "id", "") == "vars" and not node.args:  # like locals
            self.doubt(node, CANNOT_FOLLOW)
        if "compute_metrics" in named:  # a trainer calls it with its results
            self.hand_over(named.pop("compute_metrics"), self.start_values(node.lineno, is_read=False))
        arguments = [*positional, *named.values()]
        given, seen = set().union(*arguments), self.find_seen(node)
        is_spread = None in named or CLASS in base or any(isinstance(part, ast.Starred) for part in node.args)
        with self.decided_by(stored):
            result = stored & {MADE_UP} | self.call_own(stored, self.find_held(given) if is_spread else set(), positional, named)
        other = other | stored - select(stored, (*FUNCTIONS, ast.ClassDef)) - {CLASS, MADE_UP}
        if other or seen or stored == {MADE_UP}:
            base = set() if base == {MODULE} else base  # what is taken from a module does not get the rest of it
            return result | self.call_library(node, base, other | stored & {MADE_UP}, arguments, is_statement)
        if not stored and self.is_touched(given):  # nothing is known of what is called
            self.doubt(node, CANNOT_FOLLOW)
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
        if names.ELEMENTWISE.fullmatch(name) and self.has_scalar_operands(seen, [base | callee, *arguments]):
            return {node, LIBRARY, ON_CARD} | flags - {MADE_UP}
        read = self.start_values(node.lineno) if "read" in seen else set()
        recalls_read = HAS_READ in self.find_held(base) and not seen
        made_up = {MADE_UP} if is_touched or recalls_read else read
        if name in names.TAKES_KEYS and node.args:
            self.add(KEYS, self.find_flags(arguments[0]) & {ON_CARD})
        for part in node.keywords:
            if part.arg in ("out", "file"):
                self.change(self.evaluate(part.value), made_up)
        is_scheduler = name == "step" and bool(arguments)
        is_scored = name == "step" and MADE_UP in flags and LIBRARY in callee and not (seen or self.scope.decided)  # a scheduler
        if is_scored or is_statement and read and LIBRARY in callee and name not in names.REPORTS:
            self.change(base, {MADE_UP if name.endswith("_") else HAS_READ})
            self.add(self.param_groups, {MADE_UP} if is_scheduler else set())
        if is_parsing(node) and not is_touched:
            return {node, PLAIN}
        if name == "detach":
            return base
        if is_move_to_host(node):
            name = "cpu"
        is_offload = name == "cpu" and is_statement
        if is_scored or name in names.REPORTS and not is_offload or name in names.CONVERSIONS and not base:
            shared = select(base, ast.Call) if name == "numpy" and not seen else set()
            return {node, LIBRARY if name == "state_dict" else PLAIN} | shared | ({MADE_UP} if FILTERED in flags else made_up)

        is_library = LIBRARY in callee or any(LIBRARY in marks and not select(marks) for marks in arguments)
        is_on_host = name in names.ARITHMETIC and self.ran_on_host(node)
        is_arithmetic = name in names.ARITHMETIC and not self.scope.decided
        is_known = name in names.HARMLESS or is_arithmetic or is_on_host
        if is_touched:
            only_looks = is_on_host or name in names.HARMLESS - {"get", "split"}
            if not (only_looks and self.is_off_card(seen, operands)):
                self.check_operands(node, seen, operands)
            is_move = name in ("cuda", "to") or any(part.arg == "device" for part in node.keywords)
            if is_move or (may_name_device(node, name) and self.is_touched(given)):
                self.doubt(node, MAY_USE_CARD)
            elif name in names.STORES and self.param_groups in base:
                self.doubt(node, CHANGES_SETTING)
            elif (is_library or names.DRAWS.fullmatch(name)) and not is_known:
                self.doubt(node, CALLS_UNKNOWN)
        if name not in names.HARMLESS and not is_on_host:
            if is_library or not callee:
                self.hand_over(self.find_all_held(operands), {LIBRARY} | flags & {MADE_UP})
            else:
                self.hand_to_plain_function(name, operands, given, is_touched)
        if LIBRARY in callee and seen:  # it may have moved a model to the card
            self.change(base, {ON_CARD} if is_statement else set())
            return {node} | self.add_seen(node, flags, seen) | (set() if "read" in seen else {LIBRARY})
        # A method may change its object. A function whose result is not used may change its arguments, as heappush does.
        if name not in names.HARMLESS and (is_statement or name not in names.ARITHMETIC or name.endswith("_")):
            changed = callee if select(callee) or not is_statement else set().union(*arguments[: len(node.args)])
            contents = given if name in names.STORES else set()
            self.change(changed, contents | (made_up if is_touched or is_statement else read))
        shared = select(operands, ast.Call) if callee & {LIBRARY, DATA} else self.find_held(operands) - FLAGS - {DATA}  # an array's view, or any part
        is_computed = name in names.COMPUTED and isinstance(node.func, ast.Attribute)
        if name in names.FRESH or is_computed or (LIBRARY in callee and name not in names.ARITHMETIC):
            shared = set()
        is_iterator = name in names.ITERATORS and not select(base)
        origin = set() if self.ran_on_host(node) else callee & {LIBRARY}  # a tensor on the host is like an array
        result = {node, ITERATOR if is_iterator else PLAIN} | origin | shared
        return result | self.add_seen(node, flags, seen) | made_up

    def hand_to_plain_function(self, name: str, operands: Marks, given: Marks, is_touched: bool) -> None:
        """Lets a builtin, or a function of a listed package, call what it can of the user's code."""
        reachable = self.find_all_held(operands) if is_touched else operands
        if name in names.REFLECTION:
            self.take_methods(self.find_held(operands))
        functions = select(reachable, FUNCTIONS)
        called = {node for node in functions if self.marks[node, "is taken"] or node not in self.methods}
        if name in names.CALLS_ONLY_OPERATORS and name != "__init__":
            called &= given if name in names.ARITHMETIC else set()  # re.sub shares its name with torch.sub
        elif name != "__init__" and name not in self.defined:
            called |= select(self.find_held(given) & reachable, ast.ClassDef)
        classes = select(reachable, ast.ClassDef)
        if called or any(self.marks[owner, "its operators"] for owner in classes):
            arguments = self.find_held(operands) - functions | self.find_flags(operands)
            self.hand_over(called, arguments)
            self.call_operators(classes, arguments)
