"""Explains each line that flow.py doubts as a chain: the read of made-up values, the branch on them, and their use."""

from __future__ import annotations

import ast
import time
from dataclasses import dataclass, replace

from .flow import Flow
from .marks import FUNCTIONS, Doubt, Observations, select

# The processor time for following all values, and then that for finding out which read leads to which doubt.
MAX_SECONDS = 30
MAX_EXPLAINING_SECONDS = 10
# A user who would have to check more branches and uses than this is asked about the reads instead.
MAX_LINES = 3


@dataclass
class Verdict:
    # The most telling one comes first.
    doubts: list[Doubt]
    early_exits: list[str]
    # The lines that the user would have to vouch for, to remove all doubts.
    to_vouch: list[str]
    # Those of the lines that the user has vouched for, without which there would be further doubts.
    relied_on: list[str]
    # The analysis that led here.
    flow: Flow


def judge_source(trees: dict[str, ast.Module], observations: Observations, vouched: list[str]) -> Verdict | None:
    """Returns None if the source takes too long to follow. vouched has the FILE:LINE that the user answers for."""
    flow = Flow(trees, observations)
    if not flow.follow(time.process_time() + MAX_SECONDS):
        return None
    early_exits = list(flow.early_exits)  # the test runs leave out even those that the user vouches for
    unvouched = flow
    if vouched and flow.doubts:
        flow = Flow(trees, observations, vouched)
        if not flow.follow(time.process_time() + MAX_SECONDS):
            return None
    deadline = time.process_time() + MAX_EXPLAINING_SECONDS
    doubts = find_reads(flow, deadline)
    doubts = [doubt for doubt in doubts if doubt.read] or doubts  # the others mostly follow from these
    to_vouch = choose_lines(flow, doubts, deadline)
    doubts = [replace(doubt, read="") if doubt.read in flow.log_imports else doubt for doubt in doubts]
    relied_on = drop_needless(unvouched, flow, time.process_time() + MAX_EXPLAINING_SECONDS)
    return Verdict(doubts, early_exits, to_vouch, relied_on, unvouched)


def drop_needless(unvouched: Flow, whole: Flow, deadline: float) -> list[str]:
    """Returns the vouched lines without those that remove no doubt. One that cannot be checked in time stays."""
    needed = list(whole.vouched)
    for line in whole.vouched:
        others = [other for other in needed if other != line]
        flow = Flow(whole.trees, whole.observations, others) if others else unvouched
        is_followed = flow is unvouched or flow.follow(deadline)
        if is_followed and set(flow.doubts.values()) <= set(whole.doubts.values()):
            needed = others
    return needed


def find_reads(whole: Flow, deadline: float) -> list[Doubt]:
    """Follows the values of one read at a time, and gives each doubt the first read that is enough to cause it."""
    doubts = dict(whole.doubts)
    for read in sorted(whole.sources, key=lambda place: not whole.sources[place]):
        if all(doubt.read for doubt in doubts.values()):
            break
        flow = Flow(whole.trees, whole.observations, whole.vouched, only_source=read)
        if not flow.follow(deadline):
            break
        for use, doubt in flow.doubts.items():
            if use in doubts and not doubts[use].read and not comes_before(flow.trees, doubt.branch or use, read):
                doubts[use] = replace(doubt, read=read)
    return list(doubts.values())


def comes_before(trees: dict[str, ast.Module], first: str, second: str) -> bool:
    """Returns whether one FILE:LINE lies above another in the same function, with no loop around both.

    An object is marked for its whole life, so a line can be doubted for values that it gets only later.
    """
    (path, _, upper), (other_path, _, lower) = first.rpartition(":"), second.rpartition(":")
    if path != other_path or int(upper) >= int(lower):
        return False
    blocks = select(set(ast.walk(trees[path])), (ast.For, ast.While, *FUNCTIONS))
    above, below = ({node for node in blocks if node.lineno <= int(line) <= node.end_lineno} for line in (upper, lower))
    return not select(above ^ below, FUNCTIONS) and not select(above & below, (ast.For, ast.While))


def choose_lines(whole: Flow, doubts: list[Doubt], deadline: float) -> list[str]:
    """Returns the branches and uses if they are few and enough, since to vouch for a read promises more."""
    branches = list(dict.fromkeys(doubt.branch or doubt.use for doubt in doubts))
    uses = [doubt.use for doubt in doubts]
    for lines in (branches, uses):
        if 0 < len(lines) <= MAX_LINES:
            flow = Flow(whole.trees, whole.observations, [*whole.vouched, *lines])
            if flow.follow(deadline) and not flow.doubts:
                return lines
    reads: list[str] = []
    while further := sorted({doubt.read for doubt in doubts} - {"", *reads}):  # several may lead to the same use
        reads.extend(further)
        flow = Flow(whole.trees, whole.observations, [*whole.vouched, *reads])
        doubts = find_reads(flow, deadline) if flow.follow(deadline) else []
    return reads
