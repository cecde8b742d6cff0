"""Runs programs of allocations on PyTorch's real CUDA allocator, for TestLiveAllocator.

It answers each line of JSON on stdin with one on stdout. Torch is imported once. A line with
allocator settings starts a fork, which runs the programs that follow, up to a line with null.
"""

from __future__ import annotations

import functools
import json
import os
import sys
import traceback
from typing import Any

import torch

LETTERS = {
    "alloc": "a",
    "free_requested": "r",
    "free_completed": "f",
    "segment_alloc": "s",
    "segment_free": "x",
    "segment_map": "m",
    "segment_unmap": "u",
    "oom": "o",
}


@functools.cache
def side_stream() -> Any:
    return torch.cuda.Stream()


def execute(steps: list[dict[str, Any]], tensors: dict[int, Any]) -> int:
    """Returns the step that ran out of memory, or -1."""
    streams = [torch.cuda.default_stream(), side_stream()]
    for number, step in enumerate(steps):
        if step["kind"] == "alloc":
            torch.cuda.set_stream(streams[step["stream"]])
            try:
                tensors[number] = torch.empty(step["size"], dtype=torch.uint8, device="cuda")
            except torch.cuda.OutOfMemoryError:
                return number
        elif step["kind"] == "free":
            del tensors[step["tensor"]]
        elif step["kind"] == "record_stream":
            tensors[step["tensor"]].record_stream(streams[step["stream"]])
        else:
            torch.cuda.empty_cache()
    return -1


def run(request: dict[str, Any]) -> dict[str, Any]:
    total = torch.cuda.get_device_properties(0).total_memory
    torch.cuda.set_per_process_memory_fraction((request["cap"] + 0.5) / total if request["cap"] else 1.0)
    torch.cuda.reset_peak_memory_stats()
    torch.cuda.reset_accumulated_memory_stats()
    torch.cuda.memory._record_memory_history(enabled="all", context=None, max_entries=1 << 16)
    tensors: dict[int, Any] = {}
    refused = execute(request["steps"], tensors)
    stats = torch.cuda.memory_stats()
    history = torch.cuda.memory._snapshot()["device_traces"][0]
    torch.cuda.memory._record_memory_history(enabled=None)
    tensors.clear()
    torch.cuda.empty_cache()
    return {
        "total": total,
        "cap": request["cap"],
        "oom_op": refused,
        "retries": stats["num_alloc_retries"],
        "peak_reserved": stats["reserved_bytes.all.peak"],
        "peak_allocated": stats["allocated_bytes.all.peak"],
        "events": [[LETTERS[e["action"]], e.get("addr", 0), e["size"], e["stream"]] for e in history if e["action"] in LETTERS],
    }


def answer(value: Any) -> None:
    print(json.dumps(value), flush=True)


def serve(conf: str) -> None:
    if conf:
        configure = getattr(torch._C, "_accelerator_setAllocatorSettings", None)
        (configure or torch.cuda.memory._set_allocator_settings)(conf)
    answer(None)
    while request := json.loads(sys.stdin.readline() or "null"):
        answer(run(request))


def main() -> None:
    answer(str(torch.__version__))
    while line := sys.stdin.readline():
        if os.fork() == 0:
            try:
                serve(json.loads(line))
                os._exit(0)
            finally:
                traceback.print_exc()
                os._exit(1)
        if os.wait()[1] != 0:
            sys.exit("a program failed")
        answer(None)


if __name__ == "__main__":
    main()
