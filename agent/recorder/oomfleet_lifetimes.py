"""Works out a job's weights from its recording, given which of the allocations were weights."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

# Doubtful weights below this, such as a learned scalar, do not make a count uncertain.
DOUBTFUL_BYTES = 1 << 20


class Sightings:
    """The weights that were seen on one device.

    A weight is sure if a module held it to the end: until the module was freed or moved off the device, or the job
    ended. It is doubtful if it was converted or replaced, since the job may or may not have computed with it.
    """

    def __init__(self) -> None:
        # By the number of allocations before the sighting, and then by address: the bytes, and whether it is sure.
        self.by_position: dict[int, dict[int, tuple[int, bool]]] = {}

    def add(self, position: int, address: int, size: int, is_sure: bool) -> None:
        seen = self.by_position.setdefault(position, {})
        if is_sure or address not in seen:
            seen[address] = size, is_sure


def number_events(events: list[dict[str, Any]], start: int) -> Iterator[tuple[bool, int, int]]:
    """Yields whether an event allocates or frees, its address and the number of its allocation.

    The first allocation of the events is number start + 1. One from before them has its negated address as a number.
    """
    numbers: dict[int, int] = {}
    position = start
    for event in events:
        if event["action"] == "alloc":
            position += 1
            numbers[event["addr"]] = position
            yield True, event["addr"], position
        elif event["action"] == "free_requested":
            yield False, event["addr"], numbers.pop(event["addr"], -event["addr"])


def find_weights(sightings: Sightings, events: list[dict[str, Any]], start: int) -> dict[int, tuple[int, bool]]:
    """Returns the sightings by the number of their allocation."""
    weights: dict[int, tuple[int, bool]] = {}
    newest: dict[int, int] = {}

    def take(position: int) -> None:
        for address, (size, is_sure) in sightings.by_position.get(position, {}).items():
            number = newest.get(address, -address)
            if is_sure or number not in weights:
                weights[number] = size, is_sure

    take(start)
    for allocates, address, number in number_events(events, start):
        if allocates:
            newest[address] = number
            take(number)
    return weights


def count_weights(sightings: Sightings, events: list[dict[str, Any]], allocations: int) -> int | None:
    """Returns the most bytes of weights that the job held while it worked, or None if that is not certain.

    It works whenever it allocates anything else, and at its end. So weights that only pass through, as in
    model.cuda().half(), are left out. events are the newest of the device, which has had this many allocations.
    """
    start = allocations - sum(event["action"] == "alloc" for event in events)
    if start < 0 or min(sightings.by_position) < start:
        return None
    weights = find_weights(sightings, events, start)
    earlier = [weight for number, weight in weights.items() if number < 0]
    if earlier and start == 0:  # they are not from PyTorch's allocator
        return None

    sure = sum(size for size, is_sure in earlier if is_sure)
    possible = sum(size for size, _ in earlier)
    most_sure = sure
    most_possible = possible
    for allocates, _, number in number_events(events, start):
        if number in weights:
            size, is_sure = weights[number]
            if is_sure and not allocates:
                # Weights that came after the last work may have replaced unseen ones, as by an assignment to .data.
                most_possible = max(most_possible, sure)
            change = size if allocates else -size
            possible += change
            sure += change if is_sure else 0
        elif allocates:
            most_sure = max(most_sure, sure)
            most_possible = max(most_possible, possible)
    most_sure = max(most_sure, sure)
    most_possible = max(most_possible, possible)
    if most_sure == 0 or most_possible - most_sure >= DOUBTFUL_BYTES:
        return None
    return most_sure
