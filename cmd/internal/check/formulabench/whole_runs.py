"""whole_runs.py FLEETCTL MODULE...: reads a JSON list of runs, and writes them with their results.

A run has "arguments": a script and what follows it. With a "cap" in MiB, it gets "passed". Without one, it gets its
"need" (the boundary of its recording) and its uncapped "peak", in MiB. Each run also gets the job's "output".
Each is a fork of this process, which imports the modules once.
"""

from __future__ import annotations

import gc
import importlib
import json
import os
import runpy
import subprocess
import sys
import traceback
from pathlib import Path
from typing import Any

import torch

MIB = 2**20
OUT_OF_MEMORY = 42
OUTPUT = Path("run.log")
SNAPSHOT = Path("run.pickle")
PEAK = Path("run.peak")


def run_script(run: dict[str, Any]) -> int:
    """Runs the job in this process, and returns an exit code."""
    if "cap" in run:
        torch.cuda.set_per_process_memory_fraction(min(1.0, run["cap"] * MIB / torch.cuda.mem_get_info()[1]))
    else:
        torch.cuda.memory._record_memory_history(max_entries=10**7, context=None)

    sys.argv = run["arguments"]
    try:
        runpy.run_path(sys.argv[0], run_name="__main__")
    except torch.OutOfMemoryError:
        traceback.print_exc()
        return OUT_OF_MEMORY

    if "cap" not in run:
        torch.cuda.memory._dump_snapshot(str(SNAPSHOT))
        PEAK.write_text(str(torch.cuda.max_memory_reserved() // MIB))
    return 0


def run_in_fork(run: dict[str, Any]) -> int:
    """Returns the exit code of a run, whose output is then in OUTPUT."""
    with OUTPUT.open("w") as output:
        if child := os.fork():
            return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])

        code = 1
        try:
            os.dup2(output.fileno(), sys.stdout.fileno())
            os.dup2(output.fileno(), sys.stderr.fileno())
            code = run_script(run)
        except BaseException:  # noqa: BLE001 - the fork must never return into the loop over the runs
            traceback.print_exc()
        os._exit(code)


def main() -> None:
    fleetctl, *modules = sys.argv[1:]
    for module in modules:
        importlib.import_module(module)
    runs = json.load(sys.stdin)

    # Otherwise the collector of each fork would visit, and so copy, all that has been imported.
    gc.freeze()

    for run in runs:
        code = run_in_fork(run)
        run["output"] = OUTPUT.read_text()
        if "cap" in run and code in (0, OUT_OF_MEMORY):
            run["passed"] = code == 0
            continue
        if code != 0:
            sys.exit(f"{' '.join(run['arguments'])} has failed:\n{run['output']}")

        found = subprocess.run([fleetctl, "trace", "boundary", SNAPSHOT, "--json"], capture_output=True, check=True)
        run["need"] = json.loads(found.stdout)["boundary_bytes"] // MIB
        run["peak"] = int(PEAK.read_text())

    # An ordinary exit would have triton list the frozen objects as leaks.
    print(json.dumps(runs), flush=True)
    os._exit(0)


if __name__ == "__main__":
    main()
