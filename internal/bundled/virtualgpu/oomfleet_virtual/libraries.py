"""Looks into the classes that the job has loaded from installed libraries."""

from __future__ import annotations

import ast
import functools
import linecache
import re
import sys
from collections import defaultdict
from collections.abc import Callable, Collection
from enum import Enum
from typing import Any

from . import probes
from .reports import is_installed, report

# The classes that stop a run or lower its rate when a score has not improved for so long.
WAITING = re.compile(r"EarlyStop|Plateau")


def list_classes() -> list[type]:
    classes: dict[int, type] = {}  # by id, since a metaclass may define how its classes compare
    waiting: list[type] = [object]
    while waiting:
        subclasses: list[type] = type.__subclasses__(waiting.pop())
        new = {id(kind): kind for kind in subclasses if id(kind) not in classes}
        classes |= new
        waiting.extend(new.values())
    return list(classes.values())


def find_library_file(kind: type) -> str:
    """Returns the file of a class; "" if it is the user's, or built into Python."""
    path = str(getattr(sys.modules.get(str(kind.__module__)), "__file__", ""))
    return path if path.endswith(".py") and is_installed(path) else ""


@functools.cache
def list_used_attributes(base: type) -> set[str]:
    """Returns the attributes of `self` in a library's class. If its source has no such class, any in its file count."""
    tree = ast.parse("".join(linecache.getlines(find_library_file(base))))
    source = next((node for node in tree.body if getattr(node, "name", "") == base.__name__), tree)
    attributes = [node for node in ast.walk(source) if isinstance(node, ast.Attribute)]
    return {node.attr for node in attributes if getattr(node.value, "id", "") == "self"}


def list_inherited(modules: Collection[str]) -> dict[str, set[str]]:
    """Returns, for each class of these modules, the methods and attributes that its bases in libraries know."""
    inherited: defaultdict[str, set[str]] = defaultdict(set)
    for kind in list_classes():
        for base in filter(find_library_file, kind.__mro__) if str(vars(kind).get("__module__")) in modules else ():
            inherited[kind.__name__].update(vars(base), list_used_attributes(base))
    return inherited


def watch_early_stopping(note_read: Callable[[], None]) -> None:
    """Gives libraries endless patience in the mixed run, so that it gets to the last epoch even if no score improves.

    The scores of the small and the large run move in opposite directions, so one of them stops as early as any can.
    What such an object has counted is a made-up value, so note_read is called when the user's code looks at it.
    """

    def get_attribute(self: Any, name: str) -> Any:
        report("patience", type(self).__name__)
        value = object.__getattribute__(self, name)
        if isinstance(value, (int, float)) and not is_installed(sys._getframe(1).f_code.co_filename):
            note_read()
        is_endless = probes.VALUES == "mixed" and name.endswith("patience")
        return sys.maxsize if is_endless else value

    for kind in list_classes():
        if WAITING.search(kind.__name__) and find_library_file(kind) and not issubclass(kind, Enum):
            kind.__getattribute__ = get_attribute  # type: ignore[method-assign,assignment]
