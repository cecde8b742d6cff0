"""Sends the runner's events to its agent. doc.go has the protocol."""

import base64
import itertools
import json
import os
import struct

EVENTS_FD = int(os.environ.get("OOMFLEET_EVENTS_FD", "3"))
ROWS_PER_EVENT = 20_000
MAX_TRACE_ENTRIES = 8_000_000
# Other actions, like the "annotate" of torch 2.14, move no memory and are left out of a trace.
ACTION_LETTERS = {
    "alloc": "a", "free_requested": "r", "free_completed": "f", "segment_alloc": "s", "segment_free": "x",
    "segment_map": "m", "segment_unmap": "u", "oom": "o", "snapshot": "p",
}


def emit(event, **fields):
    write_line(json.dumps({"ev": event, **fields}, separators=(",", ":")).encode())


def write_line(line: bytes) -> None:
    """Writes one event whole, however long; a closed pipe means that the agent is gone."""
    data = memoryview(line + b"\n")
    try:
        while data:
            data = data[os.write(EVENTS_FD, data):]
    except BrokenPipeError:
        os._exit(0)


def packed(column: list[int]) -> bytes:
    """A column of a packed trace."""
    if not any(column):
        return b""
    return base64.b64encode(struct.pack(f"<{len(column)}{'q' if min(column) < 0 else 'Q'}", *column))


def send_trace(torch, run_id, snapshot):
    recorded = (snapshot.get("device_traces") or [[]])[0]
    entries = [e for e in recorded if e["action"] in ACTION_LETTERS]
    for at in range(0, len(entries), ROWS_PER_EVENT):
        rows = entries[at:at + ROWS_PER_EVENT]
        write_line(b" ".join([
            b"trace", base64.b64encode(run_id.encode()), "".join(ACTION_LETTERS[e["action"]] for e in rows).encode(),
            packed([e.get("addr", e.get("device_free", 0)) for e in rows]),
            *(packed([e.get(key, 0) for e in rows]) for key in ("size", "stream", "time_us"))]))
    send_pools(run_id, entries, snapshot.get("segments") or [])
    return len(recorded) >= MAX_TRACE_ENTRIES


def send_pools(run_id: str, entries: list[dict], segments: list[dict]) -> None:
    """Says what of a trace lies in private pools, if anything does."""
    rows, at = [], 0
    for pool, stretch in itertools.groupby(e.get("pool_id", ()) for e in entries):
        length = sum(1 for _ in stretch)
        if any(pool):
            rows.append({"start": at, "length": length, "pool": pool})
        at += length
    for at in range(0, len(rows), ROWS_PER_EVENT):
        emit("pools", id=run_id, rows=rows[at:at + ROWS_PER_EVENT])
    held = [{"start": s["address"], "length": s["total_size"], "pool": s["segment_pool_id"]}
            for s in segments if s["device"] == 0 and any(s.get("segment_pool_id", ()))]
    if held:
        emit("pools", id=run_id, segments=held)
