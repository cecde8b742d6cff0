"""Measures what a sweep costs its agents, so that one build can be compared with another."""

from __future__ import annotations

import contextlib
import os
import statistics
from pathlib import Path
from typing import Any, NamedTuple

# The geometric mean is taken over the four public scripts and one that uses Trainer.
JOBS_IN_MEAN = ("word_language_model", "nanoGPT", "TCN", "lltm", "trainer")
HEADER = """
Runs are all starts of the job. Busy seconds are the processor time of the agents and all their processes, from the
submission to the last test run.

|Job|Build|Runs|Busy seconds|Of the other build's|Boundaries|Why it ran fresh|
|---|---|---|---|---|---|---|"""


class Process(NamedTuple):
    parent: int
    # With those of its children that have ended.
    ticks: int


def list_processes() -> dict[int, Process]:
    processes = {}
    for stat in Path("/proc").glob("[0-9]*/stat"):
        with contextlib.suppress(OSError):
            fields = stat.read_text().rsplit(")", 1)[1].split()
            processes[int(stat.parent.name)] = Process(int(fields[1]), sum(map(int, fields[11:15])))
    return processes


def list_roles(fleet: int, role: str) -> list[int]:
    """Returns the ids of those processes of a fleet that have a role, such as "agent"."""
    children = [pid for pid, process in list_processes().items() if process.parent == fleet]
    return [pid for pid in children if role in Path(f"/proc/{pid}/cmdline").read_text().split("\0")]


class BusyMeter:
    """Adds up the processor time of a fleet's agents. A process that ends without being waited for takes its time
    out of its parents' totals, so read it often."""

    def __init__(self, fleet: int) -> None:
        self.agents = list_roles(fleet, "agent")
        self.last_ticks = self.count_ticks()
        self.seconds = 0.0

    def count_ticks(self) -> int:
        processes = list_processes()
        tree = list(self.agents)
        for pid in tree:
            tree += [child for child, process in processes.items() if process.parent == pid]
        return sum(processes[pid].ticks for pid in tree)

    def read(self) -> None:
        # The larger of two counts, since a child that ends during one of them can be missing from it.
        ticks = max(self.count_ticks(), self.count_ticks())
        self.seconds += max(0, ticks - self.last_ticks) / os.sysconf("SC_CLK_TCK")
        self.last_ticks = ticks


class Cost(NamedTuple):
    runs: int
    seconds: float
    # In bytes, by length and batch size.
    boundaries: dict[tuple[int, int], int]
    fresh_because: str


def describe_cost(report: dict[str, Any], seconds: float) -> Cost:
    """Takes a sweep's status, and the processor time of its agents."""
    runs = sum(report.get("run_count", {}).values())
    boundaries = {(cell["seq_len"], cell["batch"]): cell["boundary_bytes"] for cell in report["cells"]}
    return Cost(runs, seconds, boundaries, report.get("fresh_because", ""))


def compare_boundaries(this: Cost, other: Cost) -> str:
    changes = [
        f"{boundary >> 20} for {other.boundaries[size] >> 20} MiB at length {size[0]}, batch {size[1]}"
        for size, boundary in this.boundaries.items()
        if boundary != other.boundaries[size]
    ]
    return "; ".join(changes) or "the same"


def print_costs(costs: dict[str, dict[str, Cost]]) -> None:
    """Takes the cost of each job under the build "this", and maybe under "other"."""
    print(HEADER)
    ratios = {}
    for job, by_build in costs.items():
        for build, cost in by_build.items():
            compared = ["", ""]
            if build == "this" and "other" in by_build:
                ratios[job] = cost.seconds / by_build["other"].seconds
                compared = [f"{ratios[job]:.2f}", compare_boundaries(cost, by_build["other"])]
            print("", job, build, cost.runs, f"{cost.seconds:.1f}", *compared, cost.fresh_because, "", sep="|")
    if jobs := [job for job in JOBS_IN_MEAN if job in ratios]:
        mean = statistics.geometric_mean(ratios[job] for job in jobs)
        print(f"\nThe agents took {mean:.2f} of the other build's busy seconds, in the geometric mean of:", *jobs)
