"""Python numbers that stand for values that were not computed.

Most scripts read their loss only to log it, which changes no allocation. So reading such a number is not reported.
Deciding something by it is: comparing it, or using it as a size or an index.
"""

from __future__ import annotations

import atexit
import math
import sys
from collections import Counter
from collections.abc import Callable
from typing import Any

from .reports import describe_read, report, report_read

ARITHMETIC = ("add", "sub", "mul", "truediv", "floordiv", "mod", "pow")
CALCULATIONS = (*ARITHMETIC, *(f"r{name}" for name in ARITHMETIC), "neg", "pos", "abs", "round", "floor", "ceil", "trunc")
DECISIONS = ("lt", "le", "gt", "ge", "eq", "ne", "bool", "hash", "int")
TEXTS = ("format", "repr")


class UnknownFloat(float):
    def __reduce__(self) -> tuple[Any, ...]:
        return float, (float.__float__(self),)


class UnknownInt(int):
    """Built-in code like range() reads an integer unseen. So one that was not seen to be used is reported when it ends."""

    guess: tuple[str, str] | None = None

    def __reduce__(self) -> tuple[Any, ...]:
        return int, (int.__int__(self),)

    def __del__(self, is_finalizing: Callable[[], bool] = sys.is_finalizing) -> None:
        if self.guess and not is_finalizing():
            report(*self.guess)

    def set_guess(self, guess: tuple[str, str] | None) -> None:
        unused[self.guess] -= 1
        unused[guess] += 1
        self.guess = guess


# How many integers wait to report each guess. Those that outlive the script could no longer do it themselves.
unused: Counter[tuple[str, str] | None] = Counter()


@atexit.register
def report_unused() -> None:
    for guess in filter(None, +unused):
        report(*guess)


def mark_read(value: Any, is_float: bool) -> Any:
    """Marks what a line took from a tensor. A use as a size that cannot be watched is reported now."""
    guess = describe_read(is_float=is_float)[:2]
    if guess[0] == "size":
        report(*guess)
    return mark(value, guess)


def mark(value: Any, guess: tuple[str, str] | None = None) -> Any:
    """Returns a number, or nested lists of numbers, as unknown. A truth value has no other use than to decide."""
    if isinstance(value, list):
        return [mark(item, guess) for item in value]
    if isinstance(value, bool):
        return report_read(value)
    if isinstance(value, float):
        return UnknownFloat(value if math.isfinite(value) else 1.0)
    if isinstance(value, int):
        value = UnknownInt(value)
        value.set_guess(guess or describe_read()[:2])
    return value


def override(cls: type, name: str) -> Callable[..., Any]:
    original = getattr(cls.__base__, f"__{name}__")

    def method(self: Any, *others: Any) -> Any:
        for number in (self, *others):
            if isinstance(number, UnknownInt):
                number.set_guess(None)
        if cls is UnknownInt and others and isinstance(others[0], float):  # float's own method would drop the mark
            return getattr(UnknownFloat(self), f"__{name}__")(*others)
        result = original(self, *others)
        if name in DECISIONS:
            return report_read(result, is_float=cls is UnknownFloat and name != "int")
        if name == "radd" or name == "add" and isinstance(others[0], UnknownInt):  # a running total, like that of correct answers
            return UnknownInt(result) if isinstance(result, int) else mark(result)
        return mark(result) if name in CALCULATIONS else result

    return method


for number_type in (UnknownFloat, UnknownInt):
    for method_name in (*CALCULATIONS, *DECISIONS, *TEXTS):
        setattr(number_type, f"__{method_name}__", override(number_type, method_name))
