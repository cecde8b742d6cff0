"""Follows made-up values through the expressions of the user's code, except calls. flow.py states the rule."""

from __future__ import annotations

import ast
import builtins
import functools
from typing import Any

from . import names
from .marks import (
    CANNOT_FOLLOW,
    CHOSEN,
    CLASS,
    DATA,
    FILTERED,
    FLAGS,
    FUNCTIONS,
    HAS_READ,
    HAS_SCORES,
    ITERATOR,
    JOINING,
    KEYS,
    LIBRARY,
    MADE_UP,
    MAY_USE_CARD,
    MODULE,
    ON_CARD,
    OPERATORS,
    OPTIMIZER,
    PLAIN,
    USES_CARD,
    Marks,
    PlainValue,
    Tracker,
    is_parsing,
    list_owners,
    select,
)
from .probes import (
    ARRAY,
    CONSTANT,
    EARLY,
    HOLDS_VALUES,
    OBJECT,
    SCORE,
    SETTING,
    TENSORS,
    VARIES,
)

PROBED = (ast.Name, ast.Attribute, ast.Subscript, ast.Call)


@functools.cache
def is_property(function: ast.FunctionDef) -> bool:
    return "property" in "".join(map(ast.unparse, function.decorator_list))


class Expressions(Tracker):
    def evaluate(self, node: Any) -> Marks:
        marks = set(getattr(self, "evaluate_" + type(node).__name__, self.evaluate_parts)(node))
        is_import = isinstance(node, ast.Name) and node.id in self.imported and marks == {LIBRARY}
        if LIBRARY in marks and isinstance(node, PROBED) and not is_import and node not in self.card_results:
            return self.add_recalled(node, marks)
        return marks

    def add_recalled(self, node: Any, marks: Marks) -> Marks:
        """Returns the marks of something that a library gives to the user's code, with MADE_UP if it may be.

        That is so if it differs between the test runs. It is also so for scores from an object that knows made-up
        values, since an accuracy can be the same in all runs. A flag or a count that never differs is a setting.
        """
        shown = self.probe(node)
        if isinstance(node, (ast.Attribute, ast.Subscript)) and not self.readers.isdisjoint(marks):
            self.recalled_at.add(self.name_line(node.lineno))
        if HOLDS_VALUES in shown and not select(marks, ast.ClassDef):
            marks.add(HAS_SCORES)
        held = self.find_held(marks)
        doubted = {VARIES}
        if HAS_READ in held:
            doubted |= {SCORE, ARRAY}
        elif HAS_SCORES in held or self.marks[LIBRARY, HAS_SCORES]:
            doubted |= {SCORE}
        if not shown & doubted or not self.start_values(node.lineno):
            never_runs = isinstance(node, ast.Call) and not shown and not self.scope.decided
            return marks - {ON_CARD} if never_runs and HAS_READ in held else marks
        if not shown & {TENSORS, OBJECT}:  # unlike the object that it is from
            marks -= self.flagged[ON_CARD]
        if self.is_parameter(node) and shown - {EARLY, VARIES, CONSTANT} == {SCORE}:  # a callback may edit its logs
            return marks - {LIBRARY} | {node, DATA, MADE_UP}
        return marks | {MADE_UP}

    def is_parameter(self, node: Any) -> bool:
        arguments = ast.walk(self.scope.node.args) if isinstance(self.scope.node, FUNCTIONS) else ()
        return isinstance(node, ast.Name) and any(getattr(part, "arg", "") == node.id for part in arguments)

    def find_shown_flags(self, marks: Marks) -> Marks:
        """Returns the flags of objects, with MADE_UP only if a library that gets them can reach such values."""
        flags = self.find_flags(marks)
        new = marks if MADE_UP in flags else set()
        while new and MADE_UP not in marks:
            new = set().union(*map(self.list_shown, new)) - marks
            marks = marks | new
        return flags - {MADE_UP} | marks & {MADE_UP}

    def list_shown(self, mark: Any) -> Marks:
        """Returns what a library gets from an object. If that extends its class, it uses only the names it knows."""
        if isinstance(mark, FUNCTIONS) and self.returns_results(mark):
            return set()
        inherited = self.observations.inherited.get(mark.name) if isinstance(mark, ast.ClassDef) else None
        if not inherited:
            return self.marks[mark]
        known = (*inherited, "*", "__call__", "its operators")
        return set().union(*(self.marks.get((mark, name), ()) for name in known))

    def is_callback(self, function: Any) -> bool:
        """Returns whether a function can be handed to a library by itself, unlike a method that is called by name."""
        return function not in self.methods or function.name == "__call__" or bool(self.marks[function, "is taken"])

    def returns_results(self, function: Any) -> bool:
        """Returns whether a function gives a library scores or predictions, and nothing to work on, such as a batch."""
        is_hook = bool(self.marks[function, "is a hook"])
        makes_work = ITERATOR in self.marks[function] or CHOSEN in self.find_flags({function})
        if makes_work or not (is_hook or self.is_callback(function)):
            return False
        shown = self.marks[function, "returns"] & {SCORE, SETTING, ARRAY, TENSORS, OBJECT}
        if not shown:  # it may have run in a DataLoader's worker, which has no say
            return self.observations.probed is None or not self.marks[function, "returns"]
        is_step = is_hook and self.marks[function, "uses the card"]
        return shown <= ({SCORE, ARRAY, TENSORS} if is_step else {SCORE})

    def evaluate_parts(self, node: ast.AST) -> Marks:
        marks = set().union(*(self.evaluate(part) for part in ast.iter_child_nodes(node) if isinstance(part, ast.expr)))
        return self.find_held(marks) if isinstance(node, ast.Starred) else marks or {PLAIN}

    def evaluate_List(self, node: ast.AST) -> Marks:
        self.add(node, self.evaluate_parts(node))
        return {node}

    evaluate_Set = evaluate_List

    def evaluate_Tuple(self, node: ast.Tuple) -> Marks:
        self.add(node, set() if node.elts else {PLAIN})
        for position, part in enumerate(node.elts):
            marks = self.evaluate(part)
            self.add(node, marks)
            self.add((node, position), marks)
        return {node}

    def evaluate_Dict(self, node: ast.Dict) -> Marks:
        self.add(node, set() if node.keys else {PLAIN})
        for key, value in zip(node.keys, node.values):
            key_marks = self.evaluate(key) if key else set()
            marks = self.evaluate(value)
            self.add(KEYS, self.find_flags(key_marks) & {ON_CARD})
            self.add(node, key_marks | marks)
            self.add((node, "item", key.value) if isinstance(key, ast.Constant) else (node, "any item"), marks)
        return {node}

    def find_other_tensors(self, tables: Marks, key: str) -> Marks:
        """Returns the results on the card that lie under other keys, if the source spells out all these tables."""
        if tables != select(tables, ast.Dict):
            return set()
        items = (self.marks[table, "item", key] | self.marks[table, "any item"] for table in tables)
        return self.card_results.difference(*items)

    def evaluate_test(self, node: Any) -> Marks:
        """Returns a test's marks, which include MADE_UP if its outcome is."""
        marks = self.read_if_seen(self.evaluate(node), node.lineno - 1, node)  # the line may be that of `if (`
        if not self.find_flags(marks) - {ON_CARD}:
            return marks
        self.to_test.add(self.name_line(node.lineno))
        return marks | {MADE_UP}

    def evaluate_Name(self, node: ast.Name) -> Marks:
        self.mention(node.id)
        possible = self.scope.so_far.get(node.id, self.marks[self.name_variable(node.id)])
        marks = self.scope.certain.get(node.id, possible)
        if node.id in self.plain_values and self.name_variable(node.id)[0] == MODULE:
            marks = self.narrow_to_plain(self.plain_values[node.id], marks)
        if marks or not hasattr(builtins, node.id):
            return marks
        may_run_later = bool(self.loops) or self.scope.is_in_function()
        is_start = not self.uses and not may_run_later  # a script may load its settings so
        if node.id in names.OPAQUE and not is_start:
            self.doubt(node, CANNOT_FOLLOW)
        return {LIBRARY if names.STATEFUL.fullmatch(node.id) else PLAIN}

    def narrow_to_plain(self, value: PlainValue, marks: Marks) -> Marks:
        """Returns the marks of a variable that ended as a plain value, without a suspicion of being on the card.

        The suspicion stands if the variable was given the result of an operation there, or was seen as its tensor.
        """
        flags = self.find_flags(marks)
        if CHOSEN in flags or not self.card_results.isdisjoint(marks):
            return marks
        is_result_of_call = select(marks, ast.Call) and not select(marks, (ast.ClassDef, *FUNCTIONS))
        if ON_CARD not in flags and not is_result_of_call:  # such a result may only be suspected in a later pass
            return marks
        self.change(marks, self.marks[value])
        return {value, PLAIN} | marks & {LIBRARY, ITERATOR} | flags - {ON_CARD}

    def find_attribute(self, base: Marks, name: str) -> tuple[Marks, Marks]:
        """Returns what the user's code stores under a name, and what else the attribute may be."""
        self.mention(name)
        if name in names.OF_OPTIMIZERS:  # it can give back a rate that values have set
            has_read = {HAS_READ} if self.may_vary({self.param_groups}) else set()
            self.change({call for call in select(base, ast.Call) if not is_parsing(call)}, {OPTIMIZER} | has_read)
        owners = list_owners(base)
        anywhere = set().union(*(self.marks[owner, "*"] for owner in owners))
        is_method = any(self.marks[owner, name, "is a method"] for owner in select(base, ast.ClassDef))
        stored = set().union(*(self.marks[owner, name] for owner in owners))
        is_own_data = LIBRARY in base and bool(stored) and LIBRARY not in stored  # no library moves a list to the card
        if is_method or is_own_data or name in names.REPORTS | names.HOST_ATTRIBUTES:  # these never hold a tensor
            anywhere = self.find_shown_flags(anywhere) - {ON_CARD}
        stored |= anywhere
        for function in select(stored, ast.FunctionDef):
            if is_property(function):
                stored = stored - {function} | self.enter(function, set())
        own = select(base, ast.ClassDef) | base & {MODULE, CLASS}
        if MODULE in base:
            stored |= self.mark_module(name)
        if base <= {MODULE} or any(self.marks[owner, name, "is defined"] for owner in own):
            return stored | base & {MADE_UP}, select(base) - own
        for owner in own:
            for method in select(self.marks[owner, "__getattr__"], FUNCTIONS):
                stored |= self.enter(method, {PLAIN})
        other = base if base - own or name == "__dict__" else set()
        if other and names.STATEFUL.fullmatch(name):
            other = other | {LIBRARY}
        if other and name in names.STREAMS:
            other = other | self.start_values(self.scope.line, is_read=False)
        return stored, other

    def evaluate_Attribute(self, node: ast.Attribute) -> Marks:
        base = self.evaluate(node.value)
        stored, other = self.find_attribute(base, node.attr)
        self.take_methods(self.find_held(base) if node.attr == "__dict__" else stored)
        if LIBRARY in other and node.attr != "__dict__":  # an inherited attribute is the library's, not the user's
            classes = select(other, ast.ClassDef)
            other = other - classes | self.find_shown_flags(classes)
        parsed = set(filter(is_parsing, other))
        option = {self.options[node.attr]} if parsed and node.attr != "__dict__" else set()
        for namespace in parsed if option else ():
            self.add(namespace, option)
            other = other - {namespace} | option
        if other and node.attr in names.HOST_ATTRIBUTES:
            deciding = {MADE_UP, FILTERED} if node.attr in names.SIZES else {MADE_UP}
            other = {MADE_UP} if self.find_flags(other) & deciding else {PLAIN}
        elif other and node.attr in names.STORES:  # a method that is handed on is not followed
            other = {LIBRARY}
        elif other and node.attr == "param_groups":
            other = {self.param_groups, LIBRARY}
        elif other and node.attr in names.STREAMS:
            other = {node} | other & {MADE_UP}
        else:  # any attribute of a library's object may be what was put into it, as by setattr
            other = other | self.find_held(select(other, ast.Call)) & {MADE_UP}
        return stored | other | (self.start_values(node.lineno) if "read" in self.find_seen(node) else set())

    def has_scalar_operands(self, seen: set[str], operands: list[Marks]) -> bool:
        """Returns whether made-up values reach arithmetic on the card only as numbers, such as a learning rate.

        Whatever else the host could give it, torch would refuse. Since the result was seen to be made up anyway, each
        later read of it is seen too.
        """
        if seen != {"elementwise"} or self.scope.decided:
            return False
        return not any({MADE_UP, ON_CARD} <= self.find_flags(marks) for marks in operands)

    def is_off_card(self, seen: set[str], operands: Marks) -> bool:
        """Returns whether an operation stays off the card, whatever its operands might be.

        That is so if the run saw nothing of it, and no made-up value decides whether it runs or which objects it gets.
        """
        may_differ = CHOSEN in self.find_flags(operands) or ITERATOR in operands
        return not (seen or self.scope.decided or may_differ)

    def mark_choice(self, marks: Marks) -> Marks:
        """Adds CHOSEN to the result of a choice, if values decide it and it may be on the card."""
        return marks | {CHOSEN} if MADE_UP in marks and ON_CARD in self.find_flags(marks) else marks

    def may_get_numbers(self, node: Any) -> bool:
        """Returns whether an operator's tensor is a parameter, for which another caller may pass a plain number."""
        if isinstance(node, ast.Name):
            return self.is_parameter(node) and ON_CARD in self.evaluate(node)
        return isinstance(node, OPERATORS) and any(map(self.may_get_numbers, ast.iter_child_nodes(node)))

    def operate(self, node: Any, parts: list[Marks]) -> Marks:
        """Checks an operator, and returns the flags of its result."""
        operands = set().union(*parts)
        seen, flags = self.find_seen(node), self.find_flags(operands)
        if seen == {"view"} and CHOSEN not in flags:  # all elements of one tensor are made up, and of the same size
            return flags - {MADE_UP}
        if self.has_scalar_operands(seen, parts) and not self.may_get_numbers(node):
            return flags - {MADE_UP} | {ON_CARD}
        is_lookup = isinstance(node, ast.Subscript) and MADE_UP in self.find_flags(parts[1])
        if MADE_UP in flags and self.is_off_card(seen, operands) and not is_lookup:
            self.call_operators(operands, flags)
            return flags if isinstance(node, ast.Subscript) else flags - {ON_CARD}
        if self.is_touched(flags):
            self.call_operators(operands, flags)
            self.check_operands(node, seen, operands)
        return self.add_seen(node, flags, seen)

    def check_operands(self, node: Any, seen: set[str], operands: Marks) -> None:
        """Doubts an operation that gets made-up values or runs only for some, unless it works on the host alone."""
        if seen - {"read"}:
            self.doubt(node, USES_CARD)
        elif ON_CARD in self.find_flags(operands):
            self.doubt(node, MAY_USE_CARD)
        elif ITERATOR in operands:
            self.doubt(node, CANNOT_FOLLOW)

    def stop_generators(self, marks: Marks) -> None:
        """Notes that made-up values decide how far the generator expressions among the marks are run."""
        with self.decided_by({MADE_UP}):
            for generator in select(marks, ast.GeneratorExp):
                self.remember_decision((generator, "is decided"), {"if"} if self.scope.decided else set())

    def evaluate_BinOp(self, node: ast.AST) -> Marks:
        parts = [self.evaluate(part) for part in ast.iter_child_nodes(node) if isinstance(part, ast.expr)]
        operands = set().union(*parts)
        is_search = isinstance(node, ast.Compare) and isinstance(node.ops[-1], (ast.In, ast.NotIn))
        if is_search and (self.may_vary(operands) or "read" in self.find_seen(node)):
            self.stop_generators(parts[-1])
        if isinstance(getattr(node, "op", None), JOINING) and not self.find_seen(node):  # as when lists are joined
            self.add(node, self.find_held(operands) - operands)
        return self.operate(node, parts) | {node}

    def evaluate_Subscript(self, node: ast.Subscript) -> Marks:
        container = self.evaluate(node.value)
        items = self.find_held(container)
        key = self.evaluate(node.slice)
        if self.is_touched(key):  # such a table grows when it is read
            tables = {call for call in select(items, ast.Call) if ast.unparse(call.func).endswith("defaultdict")}
            self.change(tables, {MADE_UP})
        name = getattr(node.slice, "value", "")
        if name == "params" and self.param_groups in items:
            return {LIBRARY, ON_CARD}
        if name == "param_groups":  # of an optimizer's state_dict
            items = items | {self.param_groups}
        flags = self.operate(node, [items, key])
        if isinstance(name, str) and name:  # such as a counter in a checkpoint
            items -= self.find_other_tensors(container, name)
        return flags | items - FLAGS

    def evaluate_Compare(self, node: ast.Compare) -> Marks:
        if len(node.ops) > 1:  # a chain ends at its first false part
            self.evaluate_BoolOp(ast.BoolOp(ast.And(), [node.left, *node.comparators]))
        if isinstance(node.ops[0], (ast.Is, ast.IsNot)):
            return self.evaluate_parts(node) & {MADE_UP} | {PLAIN}
        return self.evaluate_BinOp(node)

    def evaluate_UnaryOp(self, node: ast.UnaryOp) -> Marks:
        if isinstance(node.op, ast.Not):
            return self.evaluate_test(node.operand) & {MADE_UP} | {PLAIN}
        return self.evaluate_BinOp(node)

    def evaluate_FormattedValue(self, node: ast.FormattedValue) -> Marks:
        marks = self.read_if_seen(self.evaluate_parts(node), node.lineno - 1, node)
        is_made_up = self.find_flags(marks) - {ON_CARD} or {OPTIMIZER, HAS_READ} <= self.find_held(marks)
        return {MADE_UP} if is_made_up else {PLAIN}

    def evaluate_BoolOp(self, node: ast.BoolOp) -> Marks:
        marks: Marks = set()
        for value in node.values:
            with self.decided_by(marks):
                marks |= self.evaluate_test(value)
        return self.mark_choice(marks)

    def evaluate_IfExp(self, node: ast.IfExp) -> Marks:
        test = self.evaluate_test(node.test) & {MADE_UP}
        with self.decided_by(test):
            return self.mark_choice(test | self.evaluate(node.body) | self.evaluate(node.orelse))
