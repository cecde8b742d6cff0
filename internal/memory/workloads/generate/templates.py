"""Turns recordings of one code path at several sizes into a template that holds for every size. template.go describes the format."""

from __future__ import annotations

import functools
import itertools
import math
from collections import defaultdict
from fractions import Fraction
from typing import Any

Run = dict[str, Any]
Size = tuple[int, tuple[str, ...]]  # bytes, times these dimensions
TURNS = 3  # of every loop in a template run: the first, one in the middle and the last
SCRATCH_BYTES = 4096  # a kernel's scratch space of up to this size may follow no rule


def count_rows(run: Run) -> int:
    """The rows that are divided into chunks."""
    return run["seq_len"] * (run["batch"] if run["workload"] == "esmfold" else 1)


def list_dimensions(run: Run, turn: int | None) -> dict[str, int]:
    """What sizes may be multiples of, in one turn of a loop over chunks or (None) outside such loops."""
    length, atoms = run["seq_len"], run.get("atoms", 1)
    found = {"length": length, "batch": run["batch"], "atoms": atoms, "length+1": length + 1, "length+2": length + 2, "atoms-1": atoms - 1}
    if turn is not None:
        found["rows"] = min(run["chunk"], count_rows(run) - turn * run["chunk"])
    return found


class Template:
    def __init__(self, runs: list[Run]) -> None:
        if len({(str(r["marks"]), tuple(min(op, 0) for op in r["ops"])) for r in runs}) != 1:
            raise ValueError("the runs of one code path do different operations")
        self.runs, self.marks, self.at = runs, [*runs[0]["marks"], (len(runs[0]["ops"]), "end")][::-1], 0
        self.sizes: dict[Size, int] = {}
        self.bodies: dict[str, int] = {}
        self.loops: dict[tuple[str, tuple[int, ...]], int] = {}
        self.allocated: list[int] = []  # the size number of each allocation
        self.live: dict[int, list[int]] = defaultdict(list)  # allocations by size number
        self.fit = functools.cache(self.fit_size)
        self.read_body(None)

    def fit_size(self, observed: tuple[int, ...], turn: int | None) -> Size:
        """The shortest product of dimensions that gives all observed sizes."""
        if len(set(observed)) == 1:
            return observed[0], ()
        dimensions = [list_dimensions(run, turn) for run in self.runs]
        names = [name for name in dimensions[0] if len({d[name] for d in dimensions}) > 1]
        for degree in range(5):
            for factors in itertools.combinations_with_replacement(names, degree):
                ratios = [Fraction(size, math.prod(d[f] for f in factors)) for size, d in zip(observed, dimensions)]
                if math.ceil(max(ratios)) == min(ratios):
                    return int(ratios[0]), factors
        if max(observed) > SCRATCH_BYTES:
            raise ValueError(f"the sizes {observed} are no product of {names}")
        return max(observed), ()

    def read_op(self, turn: int | None) -> str:
        observed = tuple(run["ops"][self.at] for run in self.runs)
        self.at += 1
        if observed[0] > 0:
            size = self.sizes.setdefault(self.fit(observed, turn), len(self.sizes))
            self.live[size].append(len(self.allocated))
            self.allocated.append(size)
            return f"+{size}"
        size = self.allocated[observed[0]]
        place = self.live[size].index(len(self.allocated) + observed[0])
        del self.live[size][place]
        newer = len(self.live[size]) - place
        return f"-{size}.{newer}" if newer else f"-{size}"

    def read_body(self, turn: int | None) -> tuple[int, str]:
        """Reads to the end of a turn. Returns the body's number and the mark that ended it."""
        words: list[str] = []
        while True:
            end, mark = self.marks.pop()
            while self.at < end:
                words.append(self.read_op(turn))
                if turn is None and self.frees_all_chunks(words[-TURNS:]):
                    words[-TURNS:] = [self.add_loop("chunks", [self.add_body(words[-1:])] * TURNS)]
            if mark in ("turn", "end"):
                return self.add_body(words), mark
            turns, ends = zip(*(self.read_body(i if mark == "chunks" else None) for i in range(TURNS)))
            if ends != ("turn", "turn", "end"):
                raise ValueError(f"a loop over {mark} does not have {TURNS} turns")
            words.append(self.add_loop(mark, list(turns)))

    def frees_all_chunks(self, words: list[str]) -> bool:
        """Whether these words free a list that has one tensor from each turn of a loop over chunks."""
        return words == words[-1:] * TURNS and words[0][0] == "-" and "rows" in list(self.sizes)[int(words[0][1:].partition(".")[0])][1]

    def add_body(self, words: list[str]) -> int:
        return self.bodies.setdefault(" ".join(words), len(self.bodies))

    def add_loop(self, over: str, turns: list[int]) -> str:
        return f"@{self.loops.setdefault((over, tuple(turns)), len(self.loops))}"

    def to_document(self) -> dict[str, Any]:
        return {"sizes": [{"bytes": size, "times": factors} for size, factors in self.sizes],
                "loops": [{"over": over, "turns": turns} for over, turns in self.loops],
                "bodies": list(self.bodies), "segments": self.runs[0]["segments"]}
