"""Looks at what passes between the user's code and libraries in the test runs.

The source cannot tell `trainer.is_world_process_zero()` from `trainer.state.best_metric`. So the first run lists
such expressions, and the test runs wrap each in a probe. It notes what kind of value it gets, and the runs compare
the values among themselves. What differs from one run to another depends on made-up values.
"""

from __future__ import annotations

import contextlib
import fcntl
import itertools
import json
import os
import sys
import zlib
from collections import Counter, defaultdict, deque
from collections.abc import Callable, Iterator
from typing import Any

from .reports import is_installed

# The kinds of value.
SCORE = "score"  # a float, or a dictionary of scalars with one
SETTING = "setting"  # any other scalar or dictionary of them, such as a size, a flag or a text
ARRAY = "array"  # also a list, or a dictionary with one
TENSORS = "tensors"  # any of these with a tensor whose values the card makes up
OBJECT = "object"
EARLY = "early"  # anything before the first read
# What the comparison adds: a value differs between runs, or a float among an object's attributes does, or small and
# large made-up values gave the same.
VARIES, HOLDS_VALUES, CONSTANT = "varies", "holds values", "constant"
# How much of a value is looked at.
MAX_DEPTH, MAX_ITEMS, MAX_PARTS = 4, 64, 1024
# How many different checksums a probe keeps, and for how many turns their order counts too.
MAX_VALUES, MAX_TURNS = 24, 8
SCALARS = (int, float, str, type(None))
# Which values this run makes up.
VALUES = os.environ.get("OOMFLEET_VIRTUAL_VALUES", "").partition(" ")[0]
# The scores that a library gets in the small and the large run start so near to 0 or 1, and then come ever nearer.
FIRST_DISTANCE = 0.02
# A probe is listed once more with one of these endings, if a library may be given scores there.
ARGUMENT, RESULT = " argument", " result"

# The kinds that each probe has seen, and the checksums by probe and by what a difference would mean.
kinds: dict[str, set[str]] = {}
checksums: defaultdict[str, set[int]] = defaultdict(set)
turns: Counter[str] = Counter()
# The probes that the first run has listed.
wanted: set[str] = set()
# These two are replaced once torch is loaded.
is_compiling: Callable[[], bool] = bool
is_known: Callable[[Any], bool] = bool
has_read = False


def name_probe(path: str, node: Any) -> str:
    """Names an expression alike in every run, although each sandbox may have its own folders."""
    return f"{os.path.basename(path)}:{node.lineno}:{node.col_offset}-{node.end_lineno}:{node.end_col_offset}"


def probe(name: str, value: Any) -> Any:
    """Stands around an expression of the user's. In a long loop, it looks ever more rarely."""
    if is_compiling():
        return value
    if not has_read:
        kinds[name].add(EARLY)
        return value
    turn = turns[name] = turns[name] + 1
    interval = 2 ** (turn // MAX_ITEMS).bit_length()
    if turn % interval == 0:
        with sys.modules["torch"]._C.DisableTorchFunction():
            look_at(name, value, turn)
    is_returned = name + RESULT in wanted and is_installed(sys._getframe(2).f_code.co_filename)
    is_given = is_returned or name + ARGUMENT in wanted
    return replace_scores(value, turn) if is_given and VALUES in ("small", "large") else value


def replace_scores(value: Any, turn: int) -> Any:
    """Makes the scores that a library gets fall in the small run and rise in the large one.

    An accuracy of made-up predictions hardly moves. A library that waits for a better one, or for a threshold,
    would never act.
    """
    if type(value) is dict:
        return {key: replace_scores(item, turn) for key, item in value.items()}
    is_on_host = isinstance(value, sys.modules["torch"].Tensor) and value.is_cpu
    is_score = isinstance(value, float) or (is_on_host and value.dim() == 0 and value.is_floating_point())
    distance = FIRST_DISTANCE / turn
    score = distance if VALUES == "small" else 1 - distance
    return value * 0 + score if is_score else value


def look_at(name: str, value: Any, turn: int) -> None:
    parts, attributes = [OBJECT], []
    with contextlib.suppress(Exception):  # any object may come by
        parts = list(itertools.islice(flatten(value, MAX_DEPTH), MAX_PARTS))
        attributes = list(itertools.islice(flatten(vars(value), MAX_DEPTH), MAX_PARTS))
    has_float = any(isinstance(part, float) for part in parts)
    kinds[name].add(next((kind for kind in (OBJECT, TENSORS, ARRAY) if kind in parts), SCORE if has_float else SETTING))
    for meaning, seen in ((VARIES, parts), (HOLDS_VALUES, [part for part in attributes if isinstance(part, float)])):
        kept = checksums[f"{name}/{meaning}"]
        if len(kept) < MAX_VALUES:
            kept |= {find_checksum(seen), find_checksum((turn, seen) if turn <= MAX_TURNS else seen)}


def find_checksum(value: Any) -> int:
    return zlib.crc32(ascii(value).encode())


def flatten(value: Any, depth: int) -> Iterator[Any]:
    """Yields the numbers in a value, the checksums of its texts, and the kinds of its other parts."""
    if isinstance(value, sys.modules["torch"].Tensor) and (value.is_cuda or not is_known(value)):
        is_logged_number = value.dim() == 0 and value.is_floating_point() and is_known(value)
        yield 0.0 if is_logged_number else TENSORS
    elif isinstance(value, SCALARS):
        is_path = isinstance(value, str) and os.sep in value  # what the job reads from a file is watched anyway
        yield find_checksum(is_path or value) if isinstance(value, str) else value
    elif hasattr(type(value), "tolist"):
        yield from flatten(value.reshape(-1)[:MAX_ITEMS].tolist() if value.ndim else value.item(), depth)
    elif depth and isinstance(value, (dict, list, tuple, deque)):
        yield from (len(value),) if isinstance(value, dict) else (len(value), ARRAY)
        for item in itertools.islice(value.values() if isinstance(value, dict) else value, MAX_ITEMS):
            yield from flatten(item, depth - 1)
    else:
        yield OBJECT


def compare_runs(path: str) -> dict[str, set[str]]:
    """Adds this run's checksums to a file, and returns what it and the earlier runs there show of each probe.

    The run that ends last therefore compares all of them.
    """
    with open(path, "a+", encoding="utf-8") as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        print(json.dumps([VALUES, checksums], default=list), file=file, flush=True)
        file.seek(0)
        runs: defaultdict[str, defaultdict[str, set[int]]] = defaultdict(lambda: defaultdict(set))
        for run, sums in map(json.loads, file):
            for key, numbers in sums.items():
                runs[key][run].update(numbers)
    found = {name: set(seen) for name, seen in kinds.items()}
    for key, by_run in runs.items():
        name, _, meaning = key.rpartition("/")
        shown = found.get(name, set())
        pairs = itertools.combinations(by_run.values(), 2)
        if any(runs_differ(first, second, SCORE in shown) for first, second in pairs):
            shown.add(meaning)
        elif meaning == VARIES and by_run.get("small") == by_run.get("large", set()):
            shown.add(CONSTANT)
    return found


def runs_differ(first: set[int], second: set[int], are_scores: bool) -> bool:
    """Compares two runs' checksums. One run may go on for longer, so further values count only if they are scores."""
    if are_scores:
        return first != second
    return bool(first - second and second - first)
