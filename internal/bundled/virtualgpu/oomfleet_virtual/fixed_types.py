"""Finds the expressions whose type is the same for all made-up values, so that a test of it decides nothing.

That must be certain. Values can choose a type too, as in `table.get(label)`, `max(0, loss)` or `json.loads(reply)`.
"""

from __future__ import annotations

import ast
from typing import Any

from . import names
from .expressions import Expressions
from .marks import DATA, FUNCTIONS, LIBRARY, PLAIN, Marks, select

LITERALS = (ast.Constant, ast.JoinedStr, ast.List, ast.Tuple, ast.Dict, ast.ListComp, ast.DictComp)


class FixedTypes(Expressions):
    def has_fixed_type(self, node: Any) -> bool:
        """Answers for an expression that has just been evaluated."""
        if isinstance(node, ast.Name):
            return node.id in self.scope.fixed_types
        return isinstance(node, LITERALS) or node in self.fixed_results

    def name_builtin(self, node: ast.Call, callee: Marks) -> str:
        """Returns the name of a function that is called without a module, and is not the user's; else ""."""
        return getattr(node.func, "id", "") if callee == {PLAIN} else ""

    def note_result_type(self, node: ast.Call, base: Marks, callee: Marks) -> None:
        if self.name_builtin(node, callee) in names.BUILTIN_TYPES or self.is_fixed_method(node, base):
            self.fixed_results.add(node)
        else:
            self.fixed_results.discard(node)

    def is_fixed_method(self, node: ast.Call, base: Marks) -> bool:
        method = node.func
        if not isinstance(method, ast.Attribute) or select(base, ast.ClassDef):
            return False
        if base == {DATA} and getattr(method.value, "id", "") in self.numpy_names:
            return method.attr in names.MAKES_ARRAY
        gets_nothing_made_up = not (node.args or node.keywords or self.may_vary(base))
        if method.attr in ("item", "tolist"):  # the type follows from the dtype and the number of dimensions
            return gets_nothing_made_up
        return method.attr in names.KEEPS_TYPE and (gets_nothing_made_up or self.has_fixed_type(method.value))

    def list_fixed_arguments(self, node: ast.Call) -> set[int | str | None]:
        """Returns the positions and the names of the arguments with a fixed type."""
        arguments = [*enumerate(node.args), *((part.arg, part.value) for part in node.keywords)]
        return {key for key, value in arguments if self.has_fixed_type(value)}

    def hide_tested_value(self, node: ast.Call, callee: Marks, positional: list[Marks]) -> list[Marks]:
        """Returns a call's arguments, without the values of one whose fixed type is all that the call looks at."""
        is_builtin_test = (self.name_builtin(node, callee), len(positional)) in (("type", 1), ("isinstance", 2))
        is_torch_test = len(positional) == 1 and ast.unparse(node.func) == "torch.is_tensor"
        if not (is_builtin_test or is_torch_test) or not self.has_fixed_type(node.args[0]):
            return positional
        tested, *others = positional
        if select(tested, (ast.ClassDef, *FUNCTIONS)):  # the user's own type leads to the user's code
            return positional
        return [{PLAIN} | tested & {LIBRARY}, *others]
