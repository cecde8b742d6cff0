"""under_caps.py NAME: reads a JSON list of trials, runs each under its cap, and writes them with their results.

A trial has "lengths" for one process, "batch" and "cap" in MiB. It gets "passed", and with "search" also "need": the
lowest cap that passes, to within 1 %. Each run is a fork, so that torch is imported once.
"""

from __future__ import annotations

import json
import multiprocessing
import sys
from typing import Any

import architecture_jobs
import torch
import transformers

MIB = 2**20
# A cap in MiB that no card reaches.
WHOLE_CARD = 1_000_000


def run_child(name: str, trial: dict[str, Any], cap: int, peak: Any) -> None:
    torch.cuda.set_per_process_memory_fraction(min(1.0, cap * MIB / torch.cuda.mem_get_info()[1]))
    try:
        architecture_jobs.run(name, trial["lengths"], trial["batch"])
    except torch.OutOfMemoryError:
        return
    peak.value = torch.cuda.max_memory_allocated() // MIB


def measure_peak(name: str, trial: dict[str, Any], cap: int) -> int:
    """Returns the most MiB of tensors, or 0 if the job runs out of memory."""
    forks = multiprocessing.get_context("fork")
    peak = forks.Value("q", 0)
    child = forks.Process(target=run_child, args=(name, trial, cap, peak))
    child.start()
    child.join()
    if child.exitcode != 0:
        sys.exit(f"{name} crashes in {trial}")
    return int(peak.value)


def search_need(name: str, trial: dict[str, Any], low: int, high: int) -> int:
    while high - low > max(2, low / 100):
        middle = (low + high) // 2
        if measure_peak(name, trial, middle):
            high = middle
        else:
            low = middle
    return high


def main() -> None:
    name = sys.argv[1]
    transformers.logging.set_verbosity_error()
    architecture_jobs.find_class(name)
    trials = json.load(sys.stdin)
    for trial in trials:
        tensors = measure_peak(name, trial, trial["cap"])
        trial["passed"] = tensors > 0
        if trial.get("search") and tensors:
            trial["need"] = search_need(name, trial, tensors, trial["cap"])
        elif trial.get("search"):
            trial["need"] = search_need(name, trial, trial["cap"], 2 * measure_peak(name, trial, WHOLE_CARD))
    json.dump(trials, sys.stdout)


if __name__ == "__main__":
    main()
