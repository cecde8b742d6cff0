"""Follows made-up values through the calls in the user's code. flow.py states the rule."""

from __future__ import annotations

import ast
import functools
from collections.abc import Collection
from dataclasses import dataclass
from typing import Any

from . import names
from .fixed_types import FixedTypes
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


def name_function(call: ast.Call) -> str:
    """Returns the last name of what is called; "" without one."""
    return "cpu" if is_move_to_host(call) else getattr(call.func, "attr", getattr(call.func, "id", ""))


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

    def reaches_unlisted_package(self) -> bool:
        return LIBRARY in self.callee or any(LIBRARY in marks and not select(marks) for marks in self.arguments)

    def is_on_library_config(self) -> bool:
        """Returns whether it is a method of something like `model.config`, whose contents are not followed."""
        receiver = getattr(self.node.func, "value", None)
        return getattr(receiver, "attr", "") == "config" and not select(self.base)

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
        else:
            stored = self.evaluate(func)
        positional, named = self.evaluate_arguments(node)
        positional = self.hide_tested_value(node, stored, positional)
        self.note_result_type(node, base, stored)
        arguments = [*positional, *named.values()]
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

    def evaluate_arguments(self, node: ast.Call) -> tuple[list[Marks], dict[str | None, Marks]]:
        """Returns the positional arguments and the named ones. Those behind `**` have the name None."""
        positional = [self.evaluate(part) for part in node.args]
        named = {part.arg: self.evaluate(part.value) for part in node.keywords}
        builtin = getattr(node.func, "id", "")
        if builtin == "super":
            positional = [self.marks[self.name_variable("self")]]
        if builtin == "vars" and not node.args:  # like locals
            self.doubt(node, CANNOT_FOLLOW)
        if "compute_metrics" in named:  # a trainer calls it with its results
            self.hand_over(named.pop("compute_metrics"), self.start_values(node.lineno, is_read=False))
        return positional, named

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
        is_touched = self.is_touched(call.operands)
        is_elementwise = names.ELEMENTWISE.fullmatch(call.name)
        if is_elementwise and self.has_scalar_operands(call.seen, [call.base | call.callee, *call.arguments]):
            return {node, LIBRARY, ON_CARD} | flags - {MADE_UP}
        read = self.start_values(node.lineno) if "read" in call.seen else set()
        made_up = {MADE_UP} if is_touched or self.may_recall_values(call) else read
        self.note_keys_and_outputs(call, made_up)
        may_stop = bool(made_up) and call.name in names.STOPS_EARLY
        if may_stop or (self.scope.decided and call.name in names.TAKES_ALL):
            self.stop_generators(call.given)
        if self.may_restore_optimizer(call):
            self.doubt(node, MAY_USE_CARD)
        if names.MAKES_OPTIMIZER.search(call.name):
            self.note_optimizers({node})
        is_scored = self.is_scored_step(call, flags)
        keeps_read = bool(read) and call.is_statement and call.name not in names.REPORTS
        if is_scored or (keeps_read and LIBRARY in call.callee):
            self.remember_read(call)

        if is_parsing(node) and not is_touched:
            return {node, PLAIN}
        if call.name == "detach":
            return call.base
        if is_scored or call.only_reports():
            shared = select(call.base, ast.Call) if call.name == "numpy" and not call.seen else set()
            origin = LIBRARY if call.name == "state_dict" else PLAIN
            shared |= {ON_CARD} if self.may_outlive_model(call) else set()
            return {node, origin} | shared | ({MADE_UP} if FILTERED in flags else made_up)

        if is_touched:
            self.check_touched(call)
        self.hand_over_operands(call, flags, is_touched)
        if LIBRARY in call.callee and call.seen:  # it may have moved a model to the card
            self.change(call.base, {ON_CARD} if call.is_statement else set())
            return {node} | self.add_seen(node, flags, call.seen) | (set() if "read" in call.seen else {LIBRARY})
        self.change_operands(call, made_up if is_touched or call.is_statement else read)
        return self.mark_result(call) | self.add_seen(node, flags, call.seen) | made_up

    def may_recall_values(self, call: LibraryCall) -> bool:
        """Returns whether a library's object may give back values that it has read, or a rate that they have set."""
        if call.seen:
            return False
        if HAS_READ in self.find_held(call.base):
            return True
        asked = call.operands if call.name in names.INSPECTION else call.base
        return not call.is_statement and self.knows_made_up_rate(asked)

    def note_keys_and_outputs(self, call: LibraryCall, made_up: Marks) -> None:
        if call.name in names.TAKES_KEYS and call.node.args:
            self.add(KEYS, self.find_flags(call.arguments[0]) & {ON_CARD})
        for part in call.node.keywords:
            if part.arg in ("out", "file"):
                self.change(self.evaluate(part.value), made_up)

    def may_restore_optimizer(self, call: LibraryCall) -> bool:
        """Returns whether values decide that an optimizer loads a state. Unlike a model, it makes new tensors for it.

        After early stopping that needs no doubt, since every run gets there.
        """
        is_optimizer = not self.optimizers.isdisjoint(call.base)
        return call.name == "load_state_dict" and is_optimizer and bool(self.scope.decided - {"break"})

    def may_outlive_model(self, call: LibraryCall) -> bool:
        """Returns whether a call gives the state of a model that a loop builds anew, which keeps that on the card."""
        if call.name != "state_dict" or not isinstance(call.node.func, ast.Attribute):
            return False
        model = getattr(call.node.func.value, "id", "")
        return any(self.marks[loop, model, "is assigned"] for loop in self.loops)

    def is_scored_step(self, call: LibraryCall, flags: Marks) -> bool:
        """Returns whether a call is a scheduler's step that gets a made-up score, and that always runs."""
        is_step = call.name == "step" and LIBRARY in call.callee and not call.seen
        return is_step and MADE_UP in flags and not self.scope.decided

    def remember_read(self, call: LibraryCall) -> None:
        """Notes that a library's object has kept made-up values. A scheduler passes them on to the optimizers."""
        self.change(call.base, {MADE_UP if call.name.endswith("_") else HAS_READ})
        if call.name == "step" and call.arguments:
            self.add(self.param_groups, {MADE_UP})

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
        may_keep_state = call.reaches_unlisted_package() or names.DRAWS.fullmatch(call.name)
        if is_move or (may_name_device(node, call.name) and self.is_touched(call.given)):
            self.doubt(node, MAY_USE_CARD)
        elif call.name in names.STORES and (self.param_groups in call.base or call.is_on_library_config()):
            self.doubt(node, CHANGES_SETTING)
        elif may_keep_state and not is_known:
            self.doubt(node, CALLS_UNKNOWN)

    def change_operands(self, call: LibraryCall, made_up: Marks) -> None:
        """A method may change its object, and a function without a result its arguments, as heappush does."""
        only_computes = call.name in names.ARITHMETIC and not call.name.endswith("_") and not call.is_statement
        if only_computes or call.name in names.HARMLESS:
            return
        changed = call.callee
        if (call.is_statement or call.name in names.CHANGES_ARGUMENT) and not select(call.callee):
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
