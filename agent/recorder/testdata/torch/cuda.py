"""torch.cuda of the stand-in."""

import contextlib
import os
import sys
import time
import traceback
import uuid
from types import SimpleNamespace

STEP, SPLIT, TOTAL = 2 << 20, 1 << 20, 24 << 30


class OutOfMemoryError(RuntimeError):
    pass


class Block:
    def __init__(self, segment, addr, size, used=False):
        self.segment, self.addr, self.size, self.used = segment, addr, size, used


class Card:
    """The large pool of PyTorch's allocator, without streams and settings."""

    def __init__(self, index):
        self.index, self.cap, self.next = index, TOTAL, (index + 1) << 40
        self.segments, self.trace, self.recording, self.context = [], [], False, None
        self.held = self.reserved = self.peak_held = self.peak_reserved = self.retries = self.ooms = self.taken = 0

    def note(self, action, addr, size, **more):
        if self.recording:
            self.trace.append({"action": action, "addr": addr, "size": size, "stream": 0, "time_us": time.time_ns() // 1000, "frames": [], **more})
            del self.trace[: -self.recording]

    def take(self, size, optional=False):
        assert size >= 10 << 20, "the stand-in knows the large pool alone"
        block = self.cached(size) or self.fresh(size)
        if not block:
            self.retries += 1
            self.flush()
            block = self.fresh(size)
        if not block:
            self.ooms += 1
            free = TOTAL - self.reserved
            self.trace.append({"action": "oom", "device_free": free, "size": size, "stream": 0, "time_us": time.time_ns() // 1000, "frames": []})
            if optional:
                return None
            raise OutOfMemoryError(f"CUDA out of memory. Tried to allocate {size / 2**20:.2f} MiB. GPU {self.index} has a total capacity of {TOTAL / 2**30:.2f} GiB of which {free / 2**30:.2f} GiB is free. "
                                   f"{self.cap / 2**30:.2f} GiB allowed; Of the allocated memory {self.held / 2**30:.2f} GiB is allocated by PyTorch, and {(self.reserved - self.held) / 2**20:.2f} MiB is reserved by PyTorch but unallocated.")
        if block.size - size > SPLIT:
            blocks = block.segment.blocks
            blocks.insert(blocks.index(block) + 1, Block(block.segment, block.addr + size, block.size - size))
            block.size = size
        block.used = True
        self.taken += 1
        self.held += block.size
        self.peak_held = max(self.peak_held, self.held)
        stack = traceback.walk_stack(sys._getframe(2)) if self.context else []
        self.note("alloc", block.addr, size, frames=[{"filename": f.f_code.co_filename, "line": line, "name": f.f_code.co_name} for f, line in stack])
        return block

    def cached(self, size):
        free = [b for s in self.segments for b in s.blocks if not b.used and b.size >= size]
        return min(free, key=lambda b: (b.size, b.addr), default=None)

    def fresh(self, size):
        size = (size + STEP - 1) // STEP * STEP
        if self.reserved + size > self.cap:
            return None
        segment = SimpleNamespace(addr=self.next, size=size, blocks=[])
        segment.blocks.append(Block(segment, segment.addr, size))
        self.next += size
        self.segments.append(segment)
        self.reserved += size
        self.peak_reserved = max(self.peak_reserved, self.reserved)
        self.note("segment_alloc", segment.addr, size)
        return segment.blocks[0]

    def flush(self):
        for s in [s for s in self.segments if len(s.blocks) == 1 and not s.blocks[0].used]:
            self.segments.remove(s)
            self.reserved -= s.size
            self.note("segment_free", s.addr, s.size)

    def free(self, block):
        self.note("free_requested", block.addr, block.size)
        self.note("free_completed", block.addr, block.size)
        self.held -= block.size
        block.used = False
        blocks = block.segment.blocks
        at = blocks.index(block)
        for i in (at + 1, at):
            if 0 < i < len(blocks) and not blocks[i].used and not blocks[i - 1].used:
                blocks[i - 1].size += blocks.pop(i).size

    def shown(self):
        return [{"device": self.index, "address": s.addr, "total_size": s.size, "allocated_size": 0, "active_size": 0, "requested_size": 0, "stream": 0,
                 "segment_type": "large", "segment_pool_id": (0, 0), "is_expandable": False, "frames": [],
                 "blocks": [{"address": b.addr, "size": b.size, "requested_size": b.size, "state": "active_allocated" if b.used else "inactive", "frames": []}
                            for b in s.blocks]} for s in self.segments]


cards = [Card(i) for i in range(int(os.environ.get("STAND_IN_CARDS", "1")))]
_calls, _initialized, current = [], False, 0


def read_settings():
    """The real torch reads them in C++, so this must not pass for a job's own lookup."""
    return dict(os.environ).get("PYTORCH_CUDA_ALLOC_CONF", "")


def _lazy_call(call):
    if _initialized:
        call()
    else:
        _calls.append(call)


def _lazy_init():
    global _initialized
    if _initialized:
        return
    _initialized = True
    sys.modules["torch"]._C._cuda_init()
    for call in _calls:
        call()


def current_device():
    _lazy_init()
    return current


def device_count():
    return len(cards)


def get_device_properties(i):
    newer = {} if os.environ.get("STAND_IN_TORCH") == "2.3.1" else {"uuid": uuid.UUID(int=i)}
    return SimpleNamespace(name="Stand-in GPU", total_memory=TOTAL, **newer)


def is_initialized():
    return _initialized


def get_allocator_backend():
    return "cudaMallocAsync" if "cudaMallocAsync" in read_settings() else "native"


@contextlib.contextmanager
def device(i):
    global current
    before, current = current, i
    yield
    current = before


def set_device(i):
    sys.modules["torch"]._C._cuda_setDevice(i)


def make_current(i):
    global current
    _lazy_init()
    current = i


def mem_get_info():
    return TOTAL - cards[current].reserved, TOTAL


def reset_peak_memory_stats(i=0):
    sys.modules["torch"]._C._cuda_resetPeakMemoryStats(i)


def reset_peaks(i):
    cards[i].peak_held, cards[i].peak_reserved = cards[i].held, cards[i].reserved


def set_per_process_memory_fraction(fraction, i=0):
    _lazy_init()
    sys.modules["torch"]._C._cuda_setMemoryFraction(fraction, i)


def set_fraction(fraction, i):
    global current
    assert 0 < fraction <= 1
    current = i  # as the real one does
    cards[i].cap = int(fraction * TOTAL)


def memory_stats(i):
    c = cards[i]
    return {"allocated_bytes.all.peak": c.peak_held, "reserved_bytes.all.peak": c.peak_reserved, "reserved_bytes.all.current": c.reserved,
            "num_alloc_retries": c.retries, "num_ooms": c.ooms, "allocation.all.allocated": c.taken}


def count_blocks(i):
    in_use = sum(block.used for segment in cards[i].segments for block in segment.blocks)
    return {"allocation": {"all": {"allocated": cards[i].taken, "current": in_use}}}


def _record_memory_history(enabled="all", context="all", stacks="all", max_entries=sys.maxsize):
    assert get_allocator_backend() == "native"
    for c in cards:
        c.recording, c.context = enabled and max_entries, context
        if not enabled:
            c.trace.clear()


def _snapshot():
    return {"segments": [s for c in cards for s in c.shown()], "device_traces": [list(c.trace) for c in cards],
            "allocator_settings": {"PYTORCH_CUDA_ALLOC_CONF": read_settings(), "max_split_size": -1,
                                   "garbage_collection_threshold": 0.0, "expandable_segments": False}}


memory = SimpleNamespace(_record_memory_history=_record_memory_history, _snapshot=_snapshot)
