"""Watches lookups in the user's dicts and lists, in the runs that test made-up values.

After `by_class[label].append(image)`, the bucket `by_class[281]` is nearly empty in every run, and no test in the code shows
why. So each lookup reports whether its bucket is full, with a digest of how all the buckets are filled. If the digests differ
between runs and the bucket is never full, a further run gives the lookup what the other buckets hold.
"""

from __future__ import annotations

import collections
import contextlib
import itertools
import numbers
import zlib
from typing import Any

from . import decisions

# A lookup is watched until it has gone through so many buckets, and each turn counts as at least MIN_WORK.
MAX_WORK, MIN_WORK = 1_000_000, 1000
# Buckets that are full only if they hold all the items. Any other one is full unless it is empty.
MERGEABLE = (list, set, collections.deque)

work: collections.Counter[str] = collections.Counter()  # by site


def weigh(value: Any, depth: int = 2) -> float:
    """Returns how much a bucket holds. It is 1 for what cannot be looked into."""
    if isinstance(value, numbers.Real):
        with contextlib.suppress(OverflowError):
            return abs(float(value))
    if isinstance(value, dict) and depth:
        return sum(weigh(part, depth - 1) for part in itertools.islice(dict.values(value), decisions.MAX_ITEMS))
    if isinstance(value, (*decisions.CONTAINERS, *MERGEABLE)):
        return len(value)
    if decisions.is_host_array(value):
        with contextlib.suppress(Exception):  # such as a scalar or a lazy parameter
            return len(value)
    return not decisions.is_empty(value)


def list_parts(record: Any) -> list[Any]:
    """Returns the lists and sets that a dict or an object holds."""
    fields = record if isinstance(record, dict) else getattr(record, "__dict__", None)
    return [part for part in list(itertools.islice(dict.values(fields), decisions.MAX_ITEMS)) if isinstance(part, MERGEABLE)] if isinstance(fields, dict) else []


def is_alike(bucket: Any, found: Any) -> bool:
    """Returns whether a bucket can stand in for what a lookup found. A default such as None or () stands for any collection."""
    if isinstance(found, numbers.Real):
        return isinstance(bucket, numbers.Real)
    is_collection = isinstance(bucket, (tuple, *MERGEABLE)) or decisions.is_host_array(bucket)
    return type(bucket) is type(found) or is_collection and (found is None or isinstance(found, (tuple, *MERGEABLE)) and not found)


def merge(buckets: list[Any], is_counter: bool) -> Any:
    """Returns one bucket with the items of all, or else the fullest."""
    if is_counter:
        return sum(buckets)
    if type(buckets[0]) in MERGEABLE:
        return type(buckets[0])(itertools.chain.from_iterable(buckets))
    return max(buckets, key=weigh)


class Lookup:
    """Stands in for a container during one lookup."""

    def __init__(self, site: str, place: str, is_store: bool, container: Any) -> None:
        self.site, self.place, self.is_store, self.container = site, place, is_store, container

    def __getitem__(self, key: Any) -> Any:
        found = self.container[key]
        return found if isinstance(key, slice) or decisions.is_array(self.container) and not isinstance(found, numbers.Real) else self.check(key, found)

    def __getattr__(self, name: str) -> Any:
        method = getattr(self.container, name)
        if not isinstance(self.container, dict):
            return method
        return lambda key, *args, **kwargs: self.check(key, method(key, *args, **kwargs))

    def list_buckets(self) -> list[tuple[Any, Any]]:
        """Returns them with their keys. It copies, since another thread may add one."""
        work[self.site] += len(self.container)
        return list(dict.items(self.container)) if isinstance(self.container, dict) else list(enumerate(self.container))

    def check(self, key: Any, found: Any) -> Any:
        """Reports what the lookup found, and returns it or what is forced."""
        work[self.site] += MIN_WORK
        is_counter, weight = isinstance(self.container, collections.Counter) and isinstance(found, int), weigh(found)
        if empty_parts := [part for part in list_parts(found) if not part]:  # as in classes[281].images
            sizes = [(name, len(part)) for name, record in self.list_buckets() for part in list_parts(record) if part]
            for part in empty_parts:
                decisions.pass_over(part, sum(map(decisions.digest_value, sizes)))
        if weight and not is_counter and not isinstance(found, MERGEABLE):
            return found if self.is_store or empty_parts else self.report(found, True, 0, [])
        buckets = self.list_buckets()
        for _, bucket in buckets:  # another key would have chosen these, and a variable may refer to one
            if isinstance(bucket, MERGEABLE) and not bucket:
                decisions.pass_over(bucket, key)
        if self.is_store:
            return found
        filled = [(name, bucket) for name, bucket in buckets if is_alike(bucket, found) and weigh(bucket)]
        if not filled:
            return found
        decisions.passed_over.pop(id(found), None)  # this lookup can be forced instead
        digest = sum(zlib.crc32(f"{decisions.digest_value(name)} {weigh(bucket)}".encode()) for name, bucket in filled)
        return self.report(found, bool(weight) and len(filled) == 1, digest, [bucket for _, bucket in filled])

    def report(self, found: Any, is_full: bool, digest: int, filled: list[Any]) -> Any:
        if is_full:
            work[self.site] = MAX_WORK
        kind = "bucket" if weigh(found) else "empty bucket"
        if decisions.take_turn(self.site, self.place, kind, decisions.begin() - digest, is_full) == is_full:
            return found
        return merge(filled, isinstance(self.container, collections.Counter) and isinstance(found, int))


def watch(site: str, place: str, is_store: bool, container: Any) -> Any:
    """Returns what a lookup is made in. is_store says that the user's code only changes what it finds."""
    if decisions.is_compiling() or not decisions.is_watching or work[site] >= MAX_WORK and site not in decisions.forced:
        return container
    is_counts = type(container).__module__ == "numpy" and getattr(container, "ndim", 0) == 1 and container.dtype.kind in "iu"
    return Lookup(site, place, is_store, container) if is_counts or isinstance(container, (dict, list)) else container
