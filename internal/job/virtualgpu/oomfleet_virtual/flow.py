"""Follows a value that was not computed through the job's source, to tell whether it can change the job's allocations.

It cannot if it only reaches logs, files and metrics. A name is affected if it is given the value, or if it is
assigned in a branch that the value chooses. Whatever cannot be followed is taken to reach the card, except for a float
that was neither compared nor turned into a count: that only gets a note. So does a best score that NumPy holds.
"""

from __future__ import annotations

import ast
import re
from collections.abc import Sequence
from typing import NamedTuple

from .reports import HOST_PACKAGES
from .source import LOOPS, Module, find_scope, list_ancestors, name_call, walk_header

# Functions and methods that keep nothing on the card.
HOST_CALL = re.compile(
    r"print\w*|log(_metrics?|_dict)?|add_(scalar|text)s?|info|debug|warn(ing)?|write(row|lines)?|flush|set_(postfix|description)|save\w*|state_dict|open|mkdir"
    r"|str|int|bool|float|list|dict|set|tuple|len|range|zip|enumerate|round|abs|sum|mean|m(in|ax)|sorted|any|all|\w+Error"
    r"|\w*decode|format|join|split|strip|replace|index|get|keys|values|items?|tolist|numpy|cpu|detach|astype|flatten|squeeze"
)
COLLECTING = {"append", "extend", "add", "update"}
READING = {"item", "tolist", "numpy", "cpu", "int", "float", "bool"}
# Calls that turn floats into a count or into positions. Pixels become uint8.
COUNTING = re.compile(r"(int|round|set|(.*\.)?(ceil|floor|rint|where|argwhere|nonzero|flatnonzero|unique))\(|.*\.astype\(\W*(np\.|numpy\.)?int")
# Calls whose arguments are counts, whichever function made them from floats.
NEEDING_COUNTS = re.compile(r"(range|torch\.(zeros|ones|empty|randn?|randperm))\((?!.*(len\(|\.shape))")
# Calls that take an integer as a size, without calling any of its methods.
SIZING = re.compile(r"a?range|islice|repeat|tile|pad|zeros|ones|empty|full|linspace|randn?|sample")
# The functions of json and NumPy that write values, with those that read them back.
READERS = {"dump": "load", "dumps": "loads", "save": "load", "savez": "load", "savetxt": "loadtxt"}
# Names under which a script keeps its best score, or the state that it saves.
RECORD = re.compile(r"best|checkpoint|ckpt", re.IGNORECASE)
ASSIGNMENTS = (ast.Assign, ast.AugAssign, ast.AnnAssign)
# Expressions in which one part decides whether the others run.
CONDITIONALS = (ast.IfExp, ast.BoolOp, ast.comprehension, ast.ListComp, ast.SetComp, ast.DictComp, ast.GeneratorExp)


class ReachesCardError(Exception):
    """The value may change the job's allocations."""


class Form(NamedTuple):
    """What a value has become on its way."""

    is_plain: bool = False  # a float that has lost its mark as unknown
    is_count: bool = False  # a count, a mask or a decision, made from floats
    is_size: bool = False  # a count that the running job uses unseen


class Flow:
    def __init__(self, modules: list[Module], is_library: bool, is_float: bool, forced: bool | None = None) -> None:
        """Of a library, the callers are not among the modules. forced is the result that a test for the best score always gets."""
        self.modules, self.is_library, self.is_float, self.forced = modules, is_library, is_float, forced
        self.affected: set[ast.AST] = set()
        self.checked: set[ast.AST] = set()
        self.kept: set[str] = set()  # names that a branch stores or computes with, which must not hold tensors
        self.form = Form()  # of the value that is being followed
        self.reached: set[Form] = set()  # the forms in which it reaches the card
        self.may_escape = False  # code that was not read could use the value too

    def classify(self, node: ast.stmt, outcome: bool | None) -> str:
        """Returns the kind of guess that a statement makes; "" for none. outcome is a comparison's result, or None for other uses."""
        parts, kind = walk_header(node), ""
        reads = [part for part in parts if isinstance(part, ast.Call) and name_call(part) in READING and outcome is None]
        numbers = {"self"}
        try:
            if isinstance(node, ast.If):
                numbers |= {side.id for part in parts if isinstance(part, ast.Compare) for side in ast.iter_child_nodes(part) if isinstance(side, ast.Name)}
                self.check_calls(*(value for part in parts if isinstance(part, ast.BoolOp) for value in part.values[1:]))
                kind = self.check_decision(node, outcome)
            else:
                for read in reversed(reads or parts or [node]):  # inner ones first
                    self.follow(read)
        except (ReachesCardError, RecursionError):
            return "value"
        if self.reached or self.kept - numbers - {name.id for name in self.affected if isinstance(name, ast.Name)}:
            return "value"
        return kind or ("output" if self.may_escape else "")

    def check_decision(self, node: ast.If, outcome: bool | None) -> str:
        """Checks the branches of an `if` that reads the value, and returns the kind of safe guess that it makes."""
        if self.forced is not None:  # the branch for a better score always runs, so it is recorded
            better, worse = (node.body, node.orelse) if self.forced else (node.orelse, node.body)
            for statement in better:
                if isinstance(statement, ASSIGNMENTS) and not keeps_record(statement):
                    self.follow_statement(statement)
            self.check_branch(node, worse)
            return "best"
        is_negated = any(isinstance(part, ast.Not) for part in ast.walk(node.test))
        stays = outcome is False and isinstance(node.body[-1], ast.Break) and not node.orelse and not is_negated
        self.check_branch(node, node.body[:-1] if stays else node.body + node.orelse)
        return "limit" if stays else ""

    def follow(self, node: ast.AST) -> None:
        """Follows an affected expression, and notes whether it reaches the card."""
        if node in self.affected:
            return
        self.affected.add(node)
        before = self.form
        try:
            self.follow_outwards(node)
        except ReachesCardError:
            self.reached.add(self.form)
        self.form = before

    def pass_through(self, users: Sequence[ast.AST]) -> None:
        """Notes what these expressions make of the value."""
        is_plain = self.form.is_plain or any(map(self.drops_mark, users))
        counts = self.is_float and any(map(counts_floats, users))
        is_size = is_plain and counts if self.is_float else any(map(takes_size, users))
        self.form = Form(is_plain, self.form.is_count or counts, self.form.is_size or is_size)

    def drops_mark(self, node: ast.AST) -> bool:
        """Returns whether an expression like np.array(x), math.exp(x) or f"{x}" gives a result that is no longer watched."""
        root = re.split(r"\W", ast.unparse(node.func))[0] if isinstance(node, ast.Call) else ""
        return isinstance(node, ast.JoinedStr) or root in ("float", "str") or any(module.imports.get(root) in HOST_PACKAGES for module in self.modules)

    def follow_outwards(self, node: ast.AST) -> None:
        for outer in list_ancestors(node):
            if isinstance(node, ast.stmt):
                break
            self.pass_through(list(ast.walk(outer)) if isinstance(node, ast.comprehension) else [outer])
            if isinstance(outer, ast.Tuple) and isinstance(list_ancestors(outer)[0], ast.Return):
                self.follow_everywhere(getattr(find_scope(node), "name", ""), [part is node for part in outer.elts])
                return
            if isinstance(outer, (ast.Lambda, ast.Yield, ast.YieldFrom, ast.NamedExpr)):
                raise ReachesCardError
            if isinstance(outer, ast.Call) and name_call(outer).endswith("decode"):  # text is taken to be the job's result
                self.may_escape = True
                return
            if isinstance(outer, ast.Call):
                self.check_call(outer)
                self.follow_file(outer)
            elif isinstance(outer, CONDITIONALS):
                self.check_calls(*(part for part in ast.iter_child_nodes(outer) if part is not node))
            node = outer
        self.follow_statement(node)

    def follow_statement(self, node: ast.AST) -> None:
        if isinstance(node, (*ASSIGNMENTS, ast.For)):
            for target in node.targets if isinstance(node, ast.Assign) else [node.target]:
                self.follow_target(target)
        if isinstance(node, (ast.If, ast.For)):
            self.check_branch(node, node.body + node.orelse)
        elif isinstance(node, ast.Return):
            self.follow_everywhere(getattr(find_scope(node), "name", ""))
        elif not isinstance(node, (*ASSIGNMENTS, ast.Expr, ast.Assert, ast.Raise)):
            raise ReachesCardError

    def follow_target(self, target: ast.AST) -> None:
        """Follows every use of what was given an affected value. If no use is seen, then unseen code has one."""
        if isinstance(target, (ast.Tuple, ast.List)):
            for part in target.elts:
                self.follow_target(part)
        elif isinstance(target, ast.Subscript):
            self.follow_target(target.value)
        elif isinstance(target, ast.Attribute):
            self.follow_everywhere(target.attr)
        elif isinstance(target, (ast.Name, ast.arg)):
            is_record = bool(RECORD.search(ast.unparse(target)))
            uses = self.find_module(target).find_uses(target, is_record)
            if not uses and ast.unparse(target) != "_" and not is_record:
                raise ReachesCardError
            for use in uses:
                self.follow(use)
        else:
            raise ReachesCardError

    def follow_everywhere(self, name: str, affected: Sequence[bool] = ()) -> None:
        """Follows an attribute, or a function's result. Of a tuple, affected says which parts hold the value."""
        uses = [use for module in self.modules for use in module.members[name]]
        if not RECORD.search(name):
            self.may_escape = True
            if self.is_library or not uses:
                raise ReachesCardError
        for use in uses:
            parent = list_ancestors(use)[0]
            if isinstance(parent, ast.Call) and parent.func is use and any(module.functions[name] for module in self.modules):
                use = parent  # a method's result is affected, and its arguments are not
            targets = getattr(list_ancestors(use)[0], "targets", [])
            parts = targets[0].elts if affected and len(targets) == 1 and isinstance(targets[0], ast.Tuple) else []
            if not parts or any(isinstance(part, ast.Starred) for part in parts):
                self.follow(use)
            elif len(parts) == len(affected):  # otherwise this caller gets another of the function's results
                self.follow_target(parts[affected.index(True)])

    def follow_file(self, call: ast.Call) -> None:
        """Follows a value that a call writes, to the later lines that may read it back."""
        package, _, name = ast.unparse(call.func).rpartition(".")
        module = self.find_module(call)
        if name in READERS and module.imports.get(package) in HOST_PACKAGES:
            for reader in module.members[READERS[name]]:
                if isinstance(reader, ast.Attribute) and ast.unparse(reader.value) == package and reader.lineno >= call.lineno:
                    self.follow(reader)

    def find_module(self, node: ast.AST) -> Module:
        return next(module for module in self.modules if module.tree is list_ancestors(node)[-1])

    def check_branch(self, owner: ast.AST, statements: list[ast.stmt]) -> None:
        """Checks statements that run only for some values."""
        if owner in self.checked:
            return
        self.checked.add(owner)
        for node in statements:
            self.check_calls(*walk_header(node))
            self.kept |= list_kept_names(node)
            if isinstance(node, ast.Break) and self.forced is not None:  # early stopping, which a better score prevents
                continue
            if isinstance(node, (ast.Return, ast.Break, ast.Continue)):  # it skips a part of this function or loop
                skipped = next(outer for outer in list_ancestors(node) if isinstance(outer, (ast.FunctionDef, ast.Module) if isinstance(node, ast.Return) else LOOPS))
                self.check_branch(skipped, skipped.body)
            if isinstance(node, ast.With):
                self.check_branch(node, node.body)
            elif not isinstance(node, (ast.Pass, ast.Global, ast.Break, ast.Continue)):
                self.follow_statement(node)

    def check_calls(self, *nodes: ast.AST) -> None:
        for call in (part for node in nodes for part in ast.walk(node) if isinstance(part, ast.Call)):
            self.check_call(call)

    def check_call(self, call: ast.Call) -> None:
        """Checks a call that is given an affected value, or that runs only for some values."""
        name, root = name_call(call), re.split(r"\W", ast.unparse(call.func))[0]
        is_host = HOST_CALL.fullmatch(name) or any(module.imports.get(root) in HOST_PACKAGES for module in self.modules)
        if is_host or call in self.checked or name == "tensor" and all(keyword.arg == "dtype" for keyword in call.keywords):
            return
        self.checked.add(call)
        functions = [function for module in self.modules for function in module.functions[name]]
        if name in COLLECTING and isinstance(call.func, ast.Attribute):
            self.follow_target(call.func.value)
        elif not functions:
            raise ReachesCardError
        for function in functions:
            self.check_branch(function, function.body)
            for argument in function.args.args:
                if argument.arg != "self":
                    self.follow_target(argument)


def classify_line(modules: list[Module], is_library: bool, line: int, outcome: bool | None, is_float: bool) -> tuple[str, bool | None]:
    """Returns the kind of guess that a line of the first module makes, and the result that its comparison is to have.

    outcome is None if the line compares nothing. is_float says that what it reads is, and stays, a float.
    The kind "size" is a "value" whose use cannot be watched while the job runs, as in range(n) or np.array(scores) > 0.5.
    """
    node = modules[0].find_statement(line)
    if node is None:
        return "output" if is_float and outcome is None else "value", outcome
    # Of statements that share a line, any that reads or compares may be the one that runs. The most serious guess counts.
    parent = list_ancestors(node)[0]
    others = [other for other in ast.iter_child_nodes(parent) if isinstance(other, ast.stmt) and other is not node and other.lineno == line and may_read(other)]
    results = [classify_statement(modules, is_library, statement, outcome, is_float) for statement in (node, *others)]
    return max(results, key=lambda result: (result[0] == "size", result[0] == "value", bool(result[0])))


def classify_statement(modules: list[Module], is_library: bool, node: ast.stmt, outcome: bool | None, is_float: bool) -> tuple[str, bool | None]:
    if keeps_unknown_number(node, outcome, is_float):
        return "", outcome
    flow = Flow(modules, is_library, is_float)
    kind = flow.classify(node, outcome)
    if kind == "value" and outcome is None and any(form.is_size for form in flow.reached):
        return "size", None
    if kind == "value" and outcome is None and is_float and not any(form.is_count for form in flow.reached):
        return "output", None  # most floats that leave PyTorch are results, or go back into tensors of a fixed size
    forced = find_better_branch(node) if kind == "value" and outcome is not None else None
    if forced is not None and Flow(modules, is_library, is_float, forced).classify(node, outcome) == "best":
        return "best", forced
    return kind, outcome


def may_read(node: ast.stmt) -> bool:
    return any(isinstance(part, ast.Compare) or isinstance(part, ast.Call) and name_call(part) in READING for part in walk_header(node))


def counts_floats(node: ast.AST) -> bool:
    """Returns whether an expression turns floats into a count, a mask or a decision."""
    if isinstance(node, ast.Compare):
        statement = next(outer for outer in list_ancestors(node) if isinstance(outer, ast.stmt))
        return not isinstance(node.ops[0], (ast.Is, ast.IsNot)) and find_better_branch(statement) is None
    return isinstance(node, ast.Call) and any(pattern.match(ast.unparse(node)) for pattern in (COUNTING, NEEDING_COUNTS))


def takes_size(node: ast.AST) -> bool:
    """Returns whether an expression like rows[:n], [0] * n or range(n) uses an integer as a size."""
    if isinstance(node, ast.BinOp):
        return isinstance(node.op, ast.Mult) and any(isinstance(side, (ast.List, ast.Tuple)) for side in (node.left, node.right))
    is_sized = isinstance(node, ast.Slice) or isinstance(node, ast.Call) and bool(SIZING.fullmatch(name_call(node)))
    return is_sized and "len(" not in ast.unparse(node)  # the length of a list of results is known


def find_better_branch(node: ast.stmt) -> bool | None:
    """Returns the result of a test like `if loss < best` that leads to a new best score; None for any other statement."""
    if not (isinstance(node, ast.If) and RECORD.search(ast.unparse(node.test))):
        return None
    negated = (inner for part in ast.walk(node.test) if isinstance(part, ast.UnaryOp) for inner in ast.walk(part))
    if any(map(keeps_record, node.body)) and not any(isinstance(part, ast.Compare) for part in negated):
        return True
    return False if isinstance(node.test, ast.Compare) and any(map(keeps_record, node.orelse)) else None


def keeps_record(node: ast.stmt) -> bool:
    return isinstance(node, ASSIGNMENTS) and bool(RECORD.search(ast.unparse(node).partition("=")[0]))


def list_kept_names(node: ast.stmt) -> set[str]:
    """Returns the names whose values a statement collects, like misclassified pictures, or assigns to anything but a record."""
    values: list[ast.AST] = []
    if isinstance(node, ast.Expr) and isinstance(node.value, ast.Call) and name_call(node.value) in COLLECTING:
        values += node.value.args
    elif isinstance(node, ASSIGNMENTS) and node.value and not keeps_record(node):
        values.append(node.value)
    names = set()
    while values:
        value = values.pop()
        if isinstance(value, ast.Name):
            names.add(value.id)
        elif not (isinstance(value, ast.JoinedStr) or isinstance(value, ast.Call) and name_call(value) not in ("detach", "flatten", "squeeze", "float")):
            values += ast.iter_child_nodes(value)
    return names


def keeps_unknown_number(node: ast.stmt, outcome: bool | None, is_float: bool) -> bool:
    """Returns whether a statement like `x = max(t.item(), 1e-3)` or `x = max(losses)` chose an unknown number, whose later uses are then watched."""
    call = node.value if isinstance(node, (ast.Assign, ast.Return)) else None
    if not (isinstance(call, ast.Call) and ast.unparse(call.func) in ("min", "max") and not call.keywords):
        return False
    if len(call.args) != 2:
        return is_float and outcome is not None and len(call.args) == 1 and isinstance(call.args[0], (ast.Name, ast.Attribute))
    # Both functions return their second argument if the comparison is true.
    bound, chosen = call.args if outcome else reversed(call.args)
    decides_more = any(isinstance(part, (ast.Compare, ast.BoolOp, ast.IfExp, ast.Not)) or isinstance(part, ast.Call) and isinstance(part.func, ast.Name) for part in ast.walk(chosen))
    return outcome is not None and isinstance(bound, ast.Constant) and isinstance(bound.value, float) and not decides_more
