"""Watches the decisions in the user's own code, in the runs that test made-up values.

No made-up value is ever the word "yes", or label 281 of a thousand. So each test and comparison reports its outcome, with
a digest of its operands. If the digests differ between runs and the outcome never does, a further run forces the other one.
A variable inherits the digest of what it was computed from, so `if match:` depends on the text that was searched.

Some outcomes cannot be forced: that a search finds something, that a loop has a turn, or that a `try` succeeds. They are
reported as results, and a result that no run gets leaves the job untested. rewriter.py adds the calls to this module.
"""

from __future__ import annotations

import contextlib
import itertools
import json
import os
import re
import runpy
import sys
import threading
import zlib
from collections.abc import Callable
from importlib.machinery import SourceFileLoader
from types import CodeType, FrameType
from typing import Any

from .reports import is_installed, observe
from .rewriter import rewrite

# So many of a decision's first turns are reported, and so many of a container's items are digested.
MAX_TURNS, MAX_ITEMS = 32, 64
# A decision is forced only so often, so that a loop that it guards comes to an end.
MAX_FORCED = 1000
CONTAINERS = (str, bytes, list, tuple, set, frozenset, dict)


class State(threading.local):
    digest = 0  # the sum over all operands so far
    last_read = 0  # that sum after the latest read of a made-up value
    last_use = 0  # that sum after the latest such read, or use of a variable that was computed from one


state, is_watching = State(), False
turns: dict[str, int] = {}
later_outcomes: set[tuple[str, bool]] = set()
origins: dict[str, int] = {}  # by variable
loop_origins: dict[str, int] = {}  # by variable of a loop. They count only for empty values, or each counter would inherit them.
is_from_read: dict[str, bool] = {}  # by variable
after_operands: dict[str, int] = {}  # by site: State.digest when the call itself began
passed_over: dict[int, tuple[Any, int]] = {}  # by id: an empty bucket, and a digest of the keys that chose other ones
forced: dict[str, dict[str, Any]] = {}
has_forced = False


def is_compiling() -> bool:
    return False  # replaced by torch's function: a compiler must see the user's code as it was written


def note_read(run: str) -> None:
    """Starts watching. A decision that reads a made-up value itself gets another digest in each run."""
    global is_watching
    is_watching = True
    state.digest += zlib.crc32(run.encode())
    state.last_read = state.last_use = state.digest


def is_array(value: Any) -> bool:
    kind = type(value)
    return str(kind.__module__).partition(".")[0] in ("numpy", "pandas", "torch") and hasattr(kind, "shape")


def is_host_array(value: Any) -> bool:
    return is_array(value) and hasattr(type(value), "tolist") and getattr(value, "is_cpu", True)


def is_empty(value: Any, depth: int = 2) -> bool:
    """Returns whether a value is None, has no elements, or has only such ones."""
    if isinstance(value, CONTAINERS[2:]) and depth:
        return all(is_empty(item, depth - 1) for item in (dict.values(value) if isinstance(value, dict) else value))
    if is_array(value):
        with contextlib.suppress(RuntimeError):  # a nested tensor or a lazy parameter has no shape
            return 0 in value.shape
    return value is None or isinstance(value, CONTAINERS) and not value


def digest_value(value: Any, depth: int = 3) -> int:
    """Returns a number that changes with plain data. It is 0 for flags, and for what cannot be looked into."""
    kind = type(value)
    if kind is bool or depth == 0:
        return 0
    if kind in (int, float, str, bytes):
        return zlib.crc32(ascii(value if kind is not int else hex(value)).encode())
    if isinstance(value, CONTAINERS[2:]):
        items = itertools.islice(dict.items(value) if isinstance(value, dict) else value, MAX_ITEMS)
        return sum(digest_value(item, depth - 1) * place for place, item in enumerate(items, 1)) % (1 << 32)
    if is_host_array(value):
        with contextlib.suppress(Exception):  # such as a sparse tensor
            flat = getattr(value, "to_numpy", lambda: value)().reshape(-1)
            return digest_value(flat[:: len(flat) // MAX_ITEMS + 1].tolist(), 2)
    return 0


def see(site: str, value: Any) -> Any:
    if not is_compiling() and is_watching and turns.get(site, 0) < MAX_TURNS:
        state.digest += digest_value(value)
        after_operands[site] = state.digest
    return value


def inherit(variable: str, if_empty: bool, value: Any) -> Any:
    if not is_compiling() and is_watching and ((has_nothing := is_empty(value)) or not if_empty):
        state.digest += origins.get(variable, 0) + (loop_origins.get(variable, 0) + passed_over.get(id(value), (None, 0))[1] if has_nothing else 0)
        if is_from_read.get(variable):
            state.last_use = state.digest
    return value


def pass_over(bucket: Any, key: Any) -> None:
    """Makes an empty bucket depend on a key that chose another one. The bucket is kept, so that its id stays its own."""
    passed_over[id(bucket)] = bucket, passed_over.get(id(bucket), (None, 0))[1] + digest_value(key)


def assign(variable: str, before: int, value: Any) -> Any:
    if not is_compiling() and is_watching:  # a flag is forced where it is computed
        origins[variable] = 0 if type(value) is bool else (state.digest - before) % (1 << 32)
        is_from_read[variable] = state.last_use > before
    return value


def begin() -> int:
    return 0 if is_compiling() else state.digest


def decide(site: str, place: str, kind: str, is_test: bool, before: int, value: Any) -> Any:
    """Returns the value of a test, comparison or call, or the one that is forced. A mask is true if any of its elements is."""
    if is_compiling():
        return value
    outcome = bool(value) if is_test else value
    if not is_watching:
        return outcome
    if is_test:
        see(site, len(value) if isinstance(value, CONTAINERS) else value)
    if kind == "statement":
        turns[site] = turns.get(site, -1) + 1
        return value
    if type(outcome) is bool:
        return take_turn(site, place, "test" if kind == "result" else kind, before, outcome)
    if is_host_array(value) and str(getattr(value, "dtype", "")).endswith("bool"):
        outcome = bool(value.any())
        if take_turn(site, place, "mask" if value.ndim else "test" if kind == "result" else kind, before, outcome) != outcome:
            return value & False if outcome else value | True
    elif kind == "result" and not (value is None and state.last_read > max(before, after_operands.get(site, 0))):  # as with main()
        take_turn(site, place, kind, before, not is_empty(value))
    else:
        turns[site] = turns.get(site, -1) + 1
    return value


def take_turn(site: str, place: str, kind: str, before: int, outcome: bool) -> bool:
    """Reports a decision's outcome, and returns it or the one that is forced."""
    global has_forced
    turn = turns[site] = turns.get(site, -1) + 1
    digest, order = (state.digest - before) % (1 << 32), forced.get(site)
    # Until a decision is forced, this run repeats an earlier one. Operands that differ even so are times or temporary names.
    is_noise = bool(order and turn == 0 and not has_forced and digest not in order["digests"] and state.last_use <= before)
    if order and kind != "result" and order["from"] <= turn < (1 if kind == "loop" else MAX_FORCED) and outcome != order["outcome"]:
        has_forced, outcome = True, order["outcome"]
    if turn < MAX_TURNS or (site, outcome) not in later_outcomes:
        observe(site=site, place=place, kind=kind, turn=turn, outcome=outcome, digest=digest if turn < MAX_TURNS else 0, noise=is_noise)
    if turn:
        later_outcomes.add((site, outcome))
    return outcome


def approach(sites: tuple[str, ...], place: str, variables: tuple[str, ...], before: int, value: Any) -> Any:
    """Reports the body of a loop, or the cases of a match, as not reached yet. value is what the loop or the match is about."""
    if not is_compiling() and is_watching:
        for site in sites:
            take_turn(site, place, "result", before, False)
        loop_origins.update(dict.fromkeys(variables, (state.digest - before) % (1 << 32)))
    return value


def reach(site: str) -> bool:
    if not is_compiling() and is_watching and site in turns and (site, True) not in later_outcomes:
        later_outcomes.add((site, True))
        observe(site=site, kind="result", turn=MAX_TURNS, outcome=True)
    return True


class Attempt:
    """Reports whether the body of a `try` comes to its end."""

    def __init__(self, site: str, place: str) -> None:
        self.site, self.place, self.before = site, place, begin()

    def __enter__(self) -> None:
        pass

    def __exit__(self, kind: type[BaseException] | None, error: object, traceback: object) -> None:
        if not is_compiling() and is_watching:
            has_failed = kind is not None and issubclass(kind, Exception) and kind is not StopIteration
            take_turn(self.site, self.place, "result", self.before, not has_failed)


def compile_watched(path: str) -> CodeType | None:
    """Returns the code of one of the user's files with its decisions watched; None for any other file."""
    if not os.path.isfile(path) or is_installed(os.path.abspath(path)):
        return None
    with open(path, "rb") as file:
        text = file.read()
    if re.search(rb"(import|from) numba\b", text):  # it compiles bytecode, and cannot call this module
        return None
    try:
        return compile(rewrite(path, text), path, "exec", dont_inherit=True)
    except (SyntaxError, ValueError, RecursionError):
        return None


def run_script(frame: FrameType, *_: Any) -> None:
    """Is the trace function until the main script begins. Python offers no other hook for that, so it runs the script itself."""
    if frame.f_globals.get("__name__") == "__main__":
        sys.settrace(None)
        if frame.f_back is None and (code := compile_watched(frame.f_code.co_filename)):
            exec(code, frame.f_globals)  # noqa: S102
            raise SystemExit


def install(orders: str) -> None:
    """Watches the user's files that are loaded from now on. orders is a list of Forced, as JSON."""
    forced.update((order["site"], order) for order in json.loads(orders) or [])
    get_code: Callable[..., Any] = SourceFileLoader.get_code
    run_code: Callable[..., Any] = runpy._run_code  # type: ignore[attr-defined]
    SourceFileLoader.get_code = lambda loader, name: compile_watched(loader.get_filename(name)) or get_code(loader, name)  # type: ignore[method-assign,assignment,attr-defined]
    runpy._run_code = lambda code, *args, **kwargs: run_code(compile_watched(code.co_filename) or code, *args, **kwargs)  # type: ignore[attr-defined]
    os.register_at_fork(after_in_child=lambda: globals().update(is_watching=False))  # a loader's workers read nothing
    sys.settrace(run_script)
