"""Adds calls of decisions.py and buckets.py to the user's code. The names of its functions and variables do not matter."""

from __future__ import annotations

import ast
import itertools
import zlib
from typing import Any

# The names under which the user's code finds decisions.py and buckets.py.
NAME, BUCKETS = "__oomfleet_decisions__", "__oomfleet_buckets__"
# Built-in functions whose result says all that a test learns of their arguments.
SUMMARIES = {"len", "isinstance", "issubclass", "hasattr", "callable", "type"}
ORDERINGS = (ast.Lt, ast.LtE, ast.Gt, ast.GtE)


def call(like: ast.expr | ast.stmt, function: str, *arguments: Any, module: str = NAME) -> ast.expr:
    nodes = [argument if isinstance(argument, ast.expr) else ast.Constant(argument) for argument in arguments]
    return ast.copy_location(ast.Call(ast.Attribute(ast.Name(module, ast.Load()), function, ast.Load()), nodes, []), like)


def find_root(node: ast.expr) -> ast.expr:
    """Returns the `a` of `a.b[c]`."""
    return find_root(node.value) if isinstance(node, (ast.Attribute, ast.Subscript)) else node


def may_search(node: ast.expr) -> bool:
    """Returns whether values may be why an expression finds nothing. They are not with `logs.get("loss")`."""
    if isinstance(node, ast.Call):
        return getattr(node.func, "attr", "") != "get" or not all(isinstance(argument, ast.Constant) for argument in node.args)
    return isinstance(node, ast.Subscript) and not isinstance(node.slice, ast.Constant)


class Rewriter(ast.NodeTransformer):
    """Watches tests, comparisons, calls whose result is used, loops, matches and `try` statements."""

    def __init__(self, path: str, text: bytes) -> None:
        self.path, self.sites = path, (f"{zlib.crc32(text):x}-{number}" for number in itertools.count())
        self.exits = ("sys.exit(", *(start for start in ("exit(", "quit(") if f"def {start}".encode() not in text))
        # The module and the functions around the current node, each with the variables that it assigns.
        self.scopes: list[tuple[str, set[str]]] = [(next(self.sites), set())]
        self.is_in_guard = False

    def name_line(self, node: ast.expr | ast.stmt) -> str:
        return f"{self.path}:{node.lineno}"

    def name_variable(self, name: str) -> str:
        return next((scope for scope, names in reversed(self.scopes) if name in names), self.scopes[0][0]) + name

    def inherit(self, node: ast.expr, if_empty: bool = False) -> ast.expr:
        """Gives a variable the digest of its origin. A part of a variable gets that only if it is empty."""
        root = find_root(node)
        if isinstance(node, ast.Subscript) and not isinstance(node.slice, (ast.Slice, ast.Tuple)):
            node.value, node.slice = self.visit(node.value), self.watch(next(self.sites), node.slice)
        else:
            node = self.visit(node)
        if not isinstance(root, ast.Name):
            return node
        return call(node, "inherit", self.name_variable(root.id), if_empty or root is not node, node)

    def watch(self, site: str, node: ast.expr) -> ast.expr:
        """Adds an operand to the digest."""
        if isinstance(node, (ast.Constant, ast.Starred)):
            return self.visit(node)  # type: ignore[no-any-return]
        return call(node, "see", site, self.wrap(node) if isinstance(node, (ast.Call, ast.Compare)) else self.watch_operands(site, node))

    def watch_operands(self, site: str, node: ast.expr) -> ast.expr:
        if isinstance(node, (ast.Name, ast.Attribute, ast.Subscript)):
            return self.inherit(node)
        if isinstance(node, ast.Compare) and isinstance(node.ops[0], (ast.Is, ast.IsNot)):
            node.left = self.wrap(node.left) if isinstance(node.left, ast.Call) else self.inherit(node.left, if_empty=True)
        elif isinstance(node, ast.Compare):
            node.left, *node.comparators = (self.watch(site, operand) for operand in (node.left, *node.comparators))
        elif isinstance(node, ast.Call) and getattr(node.func, "id", "") in SUMMARIES:
            node.args = [self.wrap(operand) if isinstance(operand, ast.Call) else self.inherit(operand, if_empty=True) for operand in node.args]
        elif isinstance(node, ast.BinOp):
            node.left, node.right = self.watch(site, node.left), self.watch(site, node.right)
        elif isinstance(node, ast.NamedExpr):
            node.value = self.assign(node.target, self.wrap(node.value))
        elif isinstance(node, ast.Call):
            node.args = [self.watch(site, operand) for operand in node.args]
            for keyword in node.keywords:
                keyword.value = self.watch(site, keyword.value)
            if isinstance(node.func, ast.Attribute):
                node.func.value = self.watch(site, node.func.value)
            else:
                node.func = self.visit(node.func)
        else:
            self.generic_visit(node)
        return node

    def wrap(self, node: ast.expr, is_test: bool = False, kind: str = "result") -> ast.expr:
        """Makes a decision of an expression. A "test" is reported only if it gives a flag, and a "statement" never."""
        if isinstance(node, ast.BoolOp):
            node.values = [self.wrap(value, is_test, kind) for value in node.values]
            return node
        if isinstance(node, ast.UnaryOp) and isinstance(node.op, ast.Not):
            node.operand = self.wrap(node.operand, True, kind)
            return node
        if isinstance(node, ast.Constant) or not (is_test or isinstance(node, (ast.Compare, ast.Call, ast.Subscript))):
            return self.visit(node)  # type: ignore[no-any-return]
        site = next(self.sites)
        if self.is_in_guard:
            return self.watch_operands(site, node)
        if kind != "loop" and any(isinstance(operator, ORDERINGS) for operator in getattr(node, "ops", [])):
            kind = "ordering"
        elif kind == "result" and not may_search(node):
            kind = "test"
        return call(node, "decide", site, self.name_line(node), kind, is_test, call(node, "begin"), self.watch_operands(site, node))

    def assign(self, target: ast.expr, value: ast.expr) -> ast.expr:
        return call(value, "assign", self.name_variable(target.id), call(value, "begin"), value) if isinstance(target, ast.Name) else value

    def approach(self, sites: list[str], subject: ast.expr, target: ast.expr | None = None) -> ast.expr:
        names = tuple(self.name_variable(part.id) for part in (ast.walk(target) if target else []) if isinstance(part, ast.Name))
        return call(subject, "approach", tuple(sites), self.name_line(subject), names, call(subject, "begin"), self.watch(sites[0], subject))

    def ends_job(self, block: list[ast.stmt]) -> bool:
        last = block[-1] if block else None
        return isinstance(last, ast.Raise) or isinstance(last, ast.Expr) and ast.unparse(last).startswith(self.exits)

    def wrap_guard(self, test: ast.expr, goes_on_if: bool) -> ast.expr:
        """Makes one decision of a test that may end the job. It is true if the job goes on, and is never forced to end it."""
        self.is_in_guard = True
        test = self.wrap(test, True)
        self.is_in_guard = False

        def orient(node: ast.expr) -> ast.expr:
            return node if goes_on_if else ast.copy_location(ast.UnaryOp(ast.Not(), node), node)

        return orient(call(test, "decide", next(self.sites), self.name_line(test), "guard", True, call(test, "begin"), orient(test)))

    def generic_visit(self, node: ast.AST) -> ast.AST:
        if isinstance(node, ast.Assert):  # a job that works never takes the other way
            return node
        is_guard = isinstance(node, ast.If) and self.ends_job(node.body) != self.ends_job(node.orelse)
        for field, value in ast.iter_fields(node):
            if field == "test" and is_guard:
                value = self.wrap_guard(value, self.ends_job(node.orelse))  # type: ignore[attr-defined]
            elif field == "test":
                value = self.wrap(value, True, "loop" if isinstance(node, ast.While) else "test")
            elif field == "ifs":
                value = [self.wrap(test, True) for test in value]
            elif value and field in ("value", "body") and isinstance(node, (ast.Return, ast.Lambda)):  # the caller may ignore it
                value = self.wrap(value, kind="test")
            elif value and (field == "elt" or field == "value" and isinstance(node, (ast.Assign, ast.AugAssign, ast.AnnAssign, ast.DictComp))):
                value = self.wrap(value)
            elif isinstance(value, list):
                value = [self.visit(item) if isinstance(item, ast.AST) else item for item in value]
            elif isinstance(value, ast.AST) and field not in ("iter", "subject", "annotation", "returns"):
                value = self.visit(value)
            setattr(node, field, value)
        return node

    def visit_Module(self, node: ast.Module) -> ast.Module:
        """Adds the imports of this package, after the docstring and the imports from __future__."""
        is_header = [getattr(line, "module", "") == "__future__" or isinstance(line, ast.Expr) and isinstance(line.value, ast.Constant) for line in node.body]
        node.body.insert([*is_header, False].index(False), ast.ImportFrom(__package__, [ast.alias("decisions", NAME), ast.alias("buckets", BUCKETS)], 0))
        self.generic_visit(node)
        return node

    def visit_FunctionDef(self, node: ast.FunctionDef) -> ast.AST:
        parts = list(ast.walk(node))
        names = {part.id for part in parts if isinstance(part, ast.Name) and isinstance(part.ctx, ast.Store)} | {part.arg for part in parts if isinstance(part, ast.arg)}
        self.scopes.append((next(self.sites), names.difference(*(part.names for part in parts if isinstance(part, (ast.Global, ast.Nonlocal))))))
        self.generic_visit(node)
        self.scopes.pop()
        return node

    def visit_Assign(self, node: ast.Assign) -> ast.AST:
        self.generic_visit(node)
        node.value = self.assign(node.targets[0], node.value)
        return node

    def visit_Expr(self, node: ast.Expr) -> ast.AST:
        node.value = self.wrap(node.value, kind="statement") if isinstance(node.value, ast.Call) else self.visit(node.value)
        return node

    def visit_Compare(self, node: ast.Compare) -> ast.expr:
        return self.wrap(node)

    def visit_Call(self, node: ast.Call) -> ast.expr:
        return self.wrap(node)

    def visit_For(self, node: ast.For | ast.AsyncFor) -> ast.AST:
        site = next(self.sites)
        self.generic_visit(node)
        node.iter = self.approach([site], node.iter, node.target)
        node.body.insert(0, ast.copy_location(ast.Expr(call(node, "reach", site)), node))
        return node

    def visit_AsyncFor(self, node: ast.AsyncFor) -> ast.AST:
        return self.visit_For(node)

    def visit_comprehension(self, node: ast.comprehension) -> ast.AST:
        site = next(self.sites)
        self.generic_visit(node)
        node.iter = self.approach([site], node.iter, node.target)
        node.ifs.insert(0, call(node.iter, "reach", site))
        return node

    def visit_Match(self, node: Any) -> Any:
        cases = {next(self.sites): case for case in node.cases if not self.ends_job(case.body)}
        self.generic_visit(node)
        for site, case in cases.items():
            case.body.insert(0, ast.copy_location(ast.Expr(call(node, "reach", site)), node))
        node.subject = self.approach(list(cases), node.subject) if cases else node.subject
        return node

    def visit_Try(self, node: ast.Try) -> ast.AST:
        self.generic_visit(node)
        if node.handlers:
            attempt = call(node, "Attempt", next(self.sites), self.name_line(node))
            node.body = [ast.copy_location(ast.With([ast.withitem(attempt)], node.body), node)]
        return node


def find_lookup(node: ast.AST) -> ast.Subscript | ast.Attribute | None:
    """Returns the part of `a[key]` or `a.get(key)` whose value is `a`; None for any other node."""
    if isinstance(node, ast.Subscript) and isinstance(node.ctx, ast.Load) and not isinstance(node.slice, ast.Slice):
        return node
    if isinstance(node, ast.Call) and node.args and isinstance(node.func, ast.Attribute) and node.func.attr in ("get", "pop", "setdefault"):
        return node.func
    return None


def rewrite(path: str, text: bytes) -> ast.Module:
    """Returns a file with its decisions and lookups watched."""
    tree, rewriter = ast.parse(text, path), Rewriter(path, text)
    nodes = list(ast.walk(tree))
    hints = {part for node in nodes for field in ("annotation", "returns") if (hint := getattr(node, field, None)) for part in ast.walk(hint)}
    methods = [node.value.func for node in nodes if isinstance(node, ast.Expr) and isinstance(node.value, ast.Call)]
    stores = {method.value for method in methods if isinstance(method, ast.Attribute)}  # as in a[key].append(item)
    tree = rewriter.visit(tree)
    for node in nodes:
        if node not in hints and (lookup := find_lookup(node)):
            lookup.value = call(lookup, "watch", next(rewriter.sites), rewriter.name_line(lookup), node in stores, lookup.value, module=BUCKETS)
    return ast.fix_missing_locations(tree)
