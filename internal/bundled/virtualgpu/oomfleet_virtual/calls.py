"""Follows made-up values through the calls in the user's code. flow.py states the rule."""

from __future__ import annotations

import ast
import functools
import re
import sys
from collections.abc import Collection
from dataclasses import dataclass
from typing import Any

from . import names
from .fixed_types import FixedTypes
from .marks import (
    CALLS_UNKNOWN,
    CANNOT_FOLLOW,
    CHANGES_SETTING,
    CHOSEN,
    CLASS,
    DATA,
    FILTERED,
    FLAGS,
    FUNCTIONS,
    HAS_READ,
    HAS_SCORES,
    ITERATOR,
    KEYS,
    LIBRARY,
    MADE_UP,
    MAY_USE_CARD,
    MODULE,
    ON_CARD,
    OPTIMIZER,
    PLAIN,
    Marks,
    is_parsing,
    select,
)
from .probes import ARGUMENT, ARRAY, CONSTANT, EARLY, OBJECT, SCORE, SETTING, TENSORS


def is_move_to_host(call: ast.Call) -> bool:
    """Returns whether a call is `.to("cpu")` or `.to(device="cpu")`."""
    arguments = [*call.args, *(part.value for part in call.keywords)]
    return getattr(call.func, "attr", "") == "to" and [ast.unparse(part) for part in arguments] == ["'cpu'"]


def is_super(node: ast.expr) -> bool:
    return isinstance(node, ast.Call) and getattr(node.func, "id", "") == "super"


def may_name_device(call: ast.Call, name: str) -> bool:
    """Returns whether the device may be hidden in a call's arguments: in a tensor's type, or behind `**`."""
    if name == "type":
        return isinstance(call.func, ast.Attribute)
    return name in names.TORCH_FUNCTIONS and any(part.arg is None for part in call.keywords)


def name_function(call: ast.Call) -> str:
    """Returns the last name of what is called; "" without one."""
    return "cpu" if is_move_to_host(call) else getattr(call.func, "attr", getattr(call.func, "id", ""))


def may_be_setting(kinds: set[str]) -> bool:
    """Returns whether a probe has shown something other than scores, or arrays that differ between the test runs."""
    was_never_looked_at = kinds == {EARLY}
    is_constant_array = {ARRAY, CONSTANT} <= kinds
    return bool(kinds & {SETTING, OBJECT}) or was_never_looked_at or is_constant_array


@functools.cache
def find_output_position(name: str, is_method: bool) -> int:
    """Returns from which position on an argument may be `out`, the array that a function of NumPy's writes to."""
    packages = [vars(sys.modules[package]) for package in ("numpy", "scipy.special") if package in sys.modules]
    function: Any = next((functions[name] for functions in packages if name in functions), None)
    if hasattr(function, "nin"):  # a ufunc
        return int(function.nin)
    has_output = re.search(r"\bout : ", str(function.__doc__)) or name in ("reduce", "accumulate", "reduceat")
    return 2 - is_method if has_output else sys.maxsize


@dataclass
class LibraryCall:
    """A call of a function that is not the user's."""

    node: ast.Call
    name: str
    # The marks of the object whose method it is, of the function, and of each argument.
    base: Marks
    callee: Marks
    arguments: list[Marks]
    # Whether its result is dropped.
    is_statement: bool
    # What the run saw it do.
    seen: set[str]

    @functools.cached_property
    def given(self) -> Marks:
        return set().union(*self.arguments)

    @functools.cached_property
    def operands(self) -> Marks:
        return self.base | self.callee | self.given

    @property
    def receiver(self) -> ast.expr:
        """Returns the object whose method is called, or else the function."""
        return getattr(self.node.func, "value", self.node.func)

    def list_arguments(self) -> list[tuple[ast.expr, Marks]]:
        """Returns each argument's expression, without its `*` or its name, and its marks."""
        positional = [part.value if isinstance(part, ast.Starred) else part for part in self.node.args]
        return list(zip([*positional, *(part.value for part in self.node.keywords)], self.arguments))

    def reaches_unlisted_package(self) -> bool:
        return LIBRARY in self.callee or any(LIBRARY in marks and not select(marks) for marks in self.arguments)

    def is_on_library_config(self) -> bool:
        """Returns whether it is a method of something like `model.config`, whose contents are not followed."""
        return getattr(self.receiver, "attr", "") == "config" and not select(self.base)

    def only_reports(self) -> bool:
        if self.name == "cpu" and self.is_statement:  # it takes a model off the card
            return False
        return self.name in names.REPORTS or (self.name in names.CONVERSIONS and not self.base)


class Calls(FixedTypes):
    def evaluate_Call(self, node: ast.Call, is_statement: bool = False) -> Marks:
        func = node.func
        base: Marks = set()
        other: Marks = set()
        if isinstance(func, ast.Attribute):
            base = self.evaluate(func.value)
            stored, other = self.find_attribute(base, func.attr)
            other |= base if LIBRARY in base and is_super(func.value) else set()
        elif is_super(node) and LIBRARY in self.marks[self.name_variable("self")]:
            return self.marks[self.name_variable("self")]
        else:
            stored = self.evaluate(func)
        positional, keywords = self.evaluate_arguments(node)
        named = dict(zip((part.arg for part in node.keywords), keywords))  # None stands for `**`
        positional = self.hide_tested_value(node, stored, positional)
        self.note_result_type(node, base, stored)
        arguments = [*positional, *keywords]
        given = set().union(*arguments)
        seen = self.find_seen(node)
        is_spread = None in named or CLASS in base or any(isinstance(part, ast.Starred) for part in node.args)
        with self.decided_by(stored):
            anywhere = self.find_held(given) if is_spread else set()
            fixed = self.list_fixed_arguments(node)
            result = stored & {MADE_UP} | self.call_own(stored, anywhere, positional, named, fixed)
        objects = stored - select(stored, (*FUNCTIONS, ast.ClassDef)) - {CLASS, MADE_UP}
        # What is only kept in a module or an instance, like the model in `self.model(x)`, does not get the rest of it.
        is_only_kept = bool(objects) and not other and not select(stored, FUNCTIONS)
        other = other | objects
        if other or seen or stored == {MADE_UP}:
            base = set() if base == {MODULE} or is_only_kept else base
            callee = other | stored & {MADE_UP}
            call = LibraryCall(node, name_function(node), base, callee, arguments, is_statement, seen)
            return result | self.call_library(call)
        if not stored and self.is_touched(given):  # nothing is known of what is called
            self.doubt(node, CANNOT_FOLLOW)
        return result

    def evaluate_arguments(self, node: ast.Call) -> tuple[list[Marks], list[Marks]]:
        """Returns the positional arguments and the keywords."""
        positional = [self.evaluate(part) for part in node.args]
        keywords = [self.evaluate(part.value) for part in node.keywords]
        if is_super(node):
            positional = [self.marks[self.name_variable("self")]]
        if getattr(node.func, "id", "") == "vars" and not node.args:  # like locals
            self.doubt(node, CANNOT_FOLLOW)
        return positional, keywords

    def call_own(
        self,
        callee: Marks,
        anywhere: Marks,
        positional: list[Marks],
        named: dict[str | None, Marks],
        fixed: Collection[Any] = (),
    ) -> Marks:
        """Calls those of the marks that are the user's functions, classes or instances."""
        functions = select(callee, FUNCTIONS)
        classes = select(callee, ast.ClassDef)
        for owner in classes:
            for name in ("__init__", "__post_init__") if CLASS in callee else ("__call__", "forward"):
                functions |= select(self.marks[owner, name], FUNCTIONS)
            if CLASS in callee and not self.marks[owner, "__init__"]:  # such as a data class
                self.change({owner}, anywhere.union(*positional, *named.values()))
        result = set().union(*(self.enter(function, anywhere, positional, named, fixed) for function in functions))
        return classes | callee & {LIBRARY} if CLASS in callee else result

    def call_library(self, call: LibraryCall) -> Marks:
        """Checks a call, and returns what it may give."""
        node = call.node
        flags = self.find_flags(call.operands)
        if MADE_UP in flags and (LIBRARY in call.callee or not call.callee):
            self.shared_at.add(self.name_line(node.lineno))
            flags = self.find_shown_flags(call.operands)
        is_touched = MADE_UP in flags or bool(self.scope.decided)
        is_elementwise = names.ELEMENTWISE.fullmatch(call.name)
        if is_elementwise and self.has_scalar_operands(call.seen, [call.base | call.callee, *call.arguments]):
            return {node, LIBRARY, ON_CARD} | flags - {MADE_UP}
        read = self.start_values(node.lineno) if "read" in call.seen else set()
        made_up = {MADE_UP} if is_touched else read
        self.note_keys_and_outputs(call, made_up)
        may_stop = bool(made_up) and call.name in names.STOPS_EARLY
        if may_stop or (self.scope.decided and call.name in names.TAKES_ALL):
            self.stop_generators(call.given)
        if self.may_restore_optimizer(call):
            self.doubt(node, MAY_USE_CARD)
        is_left_to_tests = self.is_left_to_tests(call, flags)
        self.note_what_to_test(call, is_left_to_tests)
        keeps_read = bool(read) and call.is_statement and call.name not in names.REPORTS
        if is_left_to_tests or (keeps_read and LIBRARY in call.callee):
            self.remember_read(call)

        if is_parsing(node) and not is_touched:
            return {node, PLAIN}
        if call.name == "detach":
            return call.base
        if is_left_to_tests:
            if not select(call.callee):  # a function may fill its arguments
                self.change_operands(call, made_up)
            return self.mark_result(call) | self.add_seen(node, flags, call.seen)
        if call.only_reports():
            shared = select(call.base, ast.Call) if call.name == "numpy" and not call.seen else set()
            origin = {LIBRARY} | self.find_recalled(call) if call.name in ("state_dict", "get_last_lr") else {PLAIN}
            shared |= {ON_CARD} if self.may_outlive_model(call) else set()
            return {node} | origin | shared | ({MADE_UP} if FILTERED in flags else made_up)

        if is_touched:
            self.check_touched(call)
        self.hand_over_operands(call, flags, is_touched)
        if LIBRARY in call.callee and call.seen:  # it may have moved a model to the card
            self.change(call.base, {ON_CARD} | flags & {MADE_UP} if call.is_statement else set())
            return {node} | self.add_seen(node, flags, call.seen) | (set() if "read" in call.seen else {LIBRARY})
        self.change_operands(call, made_up if is_touched or call.is_statement else read)
        return self.mark_result(call) | self.find_recalled(call) | self.add_seen(node, flags, call.seen) | made_up

    def note_what_to_test(self, call: LibraryCall, is_left_to_tests: bool) -> None:
        """Notes a call that gives made-up values to a library, or that may get some back from an object that has read them."""
        place = self.name_line(call.node.lineno)
        if is_left_to_tests and call.name not in names.ONLY_CONVERT_OR_SAVE:
            self.to_test.add(place)

        objects = select(call.base or call.callee) if LIBRARY in call.callee else set()
        if "read" in call.seen:
            self.changes += not objects <= self.readers
            self.readers |= objects
        elif not call.is_statement and not self.readers.isdisjoint(objects):
            self.recalled_at.add(place)

    def is_left_to_tests(self, call: LibraryCall, flags: Marks) -> bool:
        """Returns whether a library gets made-up values such that the test runs show what it does with them.

        It must get scores, or arrays that differ between the runs. A whole number, a flag, a text or an object may be
        a size or a setting that the user's code has chosen by a threshold which no run crosses.
        """
        if LIBRARY not in call.callee or call.name in names.TORCH_FUNCTIONS - names.STORES - {"log"}:
            return False
        are_made_up = {part: MADE_UP in self.find_shown_flags(marks) for part, marks in call.list_arguments()}
        probed = {part: self.probe(part, ARGUMENT if are_made_up[part] else "") for part in are_made_up}
        shown = [kinds for part, kinds in probed.items() if are_made_up[part]]
        is_steered = self.is_touched(self.find_shown_flags(call.callee | call.base)) or CHOSEN in flags
        gets_code = bool(select(self.find_held(call.given), FUNCTIONS)) or ITERATOR in call.operands
        if not shown or is_steered or gets_code:
            return False
        if call.only_reports() or self.is_setting(call):
            return False
        if call.seen - {"read"}:  # a logger may put a score on the card
            return call.is_statement and all(SCORE in kinds or not kinds for kinds in shown)
        return not any(map(may_be_setting, shown))

    def is_setting(self, call: LibraryCall) -> bool:
        """Returns whether a call changes something of a library's whose contents are not followed."""
        is_in_place = call.name.endswith("_") and not call.name.startswith("_")
        if not call.base or not (is_in_place or call.name in names.STORES):
            return False
        is_followed = is_in_place and bool(select(call.base))
        is_container = LIBRARY in call.base and bool(self.probe(call.receiver) & {SCORE, SETTING, ARRAY})
        return (is_container and not is_followed) or self.param_groups in call.base or call.is_on_library_config()

    def find_recalled(self, call: LibraryCall) -> Marks:
        """Returns what a method's result knows of made-up values, unless it is made from other objects of libraries."""
        return set() if LIBRARY in call.given else self.find_held(call.base) & {HAS_READ, HAS_SCORES}

    def remember_read(self, call: LibraryCall) -> None:
        """Notes that a library's object has kept made-up values. A scheduler passes them on to the optimizers."""
        self.change(call.base or call.callee, {MADE_UP if call.name.endswith("_") else HAS_READ})
        self.shared_at.add(self.name_line(call.node.lineno))
        if call.name == "step" and call.arguments:
            self.add(self.param_groups, {MADE_UP})
        if call.seen and "read" not in call.seen:  # on the card they would pass for true values
            self.add((LIBRARY, HAS_SCORES), {True})

    def note_keys_and_outputs(self, call: LibraryCall, made_up: Marks) -> None:
        if call.name in names.TAKES_KEYS and call.node.args:
            self.add(KEYS, self.find_flags(call.arguments[0]) & {ON_CARD})
        for part in call.node.keywords:
            if part.arg in ("out", "file"):
                self.change(self.evaluate(part.value), made_up)
        if made_up and LIBRARY not in call.callee:
            first = find_output_position(call.name, is_method=bool(select(call.base)))
            self.change(set().union(*call.arguments[first : len(call.node.args)]), made_up)

    def may_restore_optimizer(self, call: LibraryCall) -> bool:
        """Returns whether values decide that an optimizer loads a state. Unlike a model, it makes new tensors for it.

        After early stopping that needs no doubt, since every run gets there.
        """
        is_optimizer = OPTIMIZER in self.find_held(call.base)
        return call.name == "load_state_dict" and is_optimizer and bool(self.scope.decided - {"break"})

    def may_outlive_model(self, call: LibraryCall) -> bool:
        """Returns whether a call gives the state of a model that a loop builds anew, which keeps that on the card."""
        model = getattr(call.receiver, "id", "") if call.name == "state_dict" else ""
        return any(self.marks[loop, model, "is assigned"] for loop in self.loops)

    def is_host_arithmetic(self, call: LibraryCall) -> bool:
        return call.name in names.ARITHMETIC and self.ran_on_host(call.node)

    def check_touched(self, call: LibraryCall) -> None:
        """Doubts a call that gets made-up values or runs only for some, unless it is known to stay on the host."""
        node = call.node
        is_on_host = self.is_host_arithmetic(call)
        only_looks = is_on_host or call.name in names.HARMLESS - {"get", "split"}
        if not (only_looks and self.is_off_card(call.seen, call.operands)):
            self.check_operands(node, call.seen, call.operands)
        is_move = call.name in ("cuda", "to") or any(part.arg == "device" for part in node.keywords)
        is_arithmetic = call.name in names.ARITHMETIC and not self.scope.decided
        takes_from_queue = call.name == "get" and not node.args
        is_known = (call.name in names.HARMLESS and not takes_from_queue) or is_arithmetic or is_on_host
        may_keep_state = self.may_reach_library(call) or names.DRAWS.fullmatch(call.name)
        if is_move or (may_name_device(node, call.name) and self.is_touched(call.given)):
            self.doubt(node, MAY_USE_CARD)
        elif self.is_setting(call):
            self.doubt(node, CHANGES_SETTING)
        elif may_keep_state and not is_known:
            self.doubt(node, CALLS_UNKNOWN)

    def may_reach_library(self, call: LibraryCall) -> bool:
        """Returns whether a call runs a library's code. It does not if the probes show only data of the library's."""
        parts = [part for part, marks in call.list_arguments() if LIBRARY in marks and not select(marks)]
        if LIBRARY in call.callee:
            if call.name not in names.ARITHMETIC | names.KEEPS_TYPE or call.name.endswith("_") or not call.base:
                return True
            parts.append(call.receiver)
        return any(self.probe(part) & {TENSORS, OBJECT} or not self.probe(part) - {EARLY} for part in parts)

    def change_operands(self, call: LibraryCall, made_up: Marks) -> None:
        """A method may change its object, and a function without a result its arguments, as heappush does."""
        only_computes = call.name in names.ARITHMETIC and not call.name.endswith("_") and not call.is_statement
        if only_computes or call.name in names.HARMLESS:
            return
        changed = call.callee
        is_function = not select(call.callee) and (call.callee or isinstance(call.node.func, ast.Name))
        if (call.is_statement or call.name in names.CHANGES_ARGUMENT) and is_function:
            changed = set().union(*call.arguments[: len(call.node.args)])
        self.change(changed, made_up | (call.given if call.name in names.STORES else set()))

    def mark_result(self, call: LibraryCall) -> Marks:
        """Returns the marks of a result, without its flags."""
        is_iterator = call.name in names.ITERATORS and not select(call.base)
        origin = set() if self.ran_on_host(call.node) else call.callee & {LIBRARY}  # a host tensor is like an array
        return {call.node, ITERATOR if is_iterator else PLAIN} | origin | self.find_shared(call)

    def find_shared(self, call: LibraryCall) -> Marks:
        """Returns the objects that a result may be, or share its contents with."""
        is_computed = call.name in names.COMPUTED and isinstance(call.node.func, ast.Attribute)
        is_new_object = LIBRARY in call.callee and call.name not in names.ARITHMETIC
        if call.name in names.FRESH or is_computed or is_new_object:
            return set()
        if call.callee & {LIBRARY, DATA}:  # it may be an array's view
            return select(call.operands, ast.Call)
        used_up = select(set(call.node.args), ast.GeneratorExp) if call.name in names.TAKES_ALL else set()
        return self.find_held(call.operands) - FLAGS - {DATA} - used_up

    def hand_over_operands(self, call: LibraryCall, flags: Marks, is_touched: bool) -> None:
        """Lets the function call what it can reach of the user's code."""
        if call.name in names.HARMLESS or self.is_host_arithmetic(call):
            return
        if call.reaches_unlisted_package() or not call.callee:
            self.hand_over(self.find_all_held(call.operands), {LIBRARY} | flags & {MADE_UP})
        else:
            self.hand_to_plain_function(call.name, call.operands, call.given, is_touched)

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
