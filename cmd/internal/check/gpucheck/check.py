"""Does a job that follows fleetctl's advice to the letter fit on this GPU? (make gpu-check)

Runs the jobs of every jobs_*.py in this folder, reports how far each cap lies above the need, and exits
with 1 on any out-of-memory or error. Answers are the built-in ones unless OOMFLEET_SERVER names a fleet.
Python needs torch and transformers. Weights are random, so nothing is downloaded.
"""
from __future__ import annotations

import argparse
import dataclasses
import importlib
import json
import os
import pathlib
import re
import shlex
import shutil
import subprocess
import sys
import tempfile
import time
from collections.abc import Iterator
from concurrent import futures

from harness import HERE, Context, Job, Result


def run_job(job: Job) -> list[Result]:
    try:
        results = job.run()
    except Exception as e:  # noqa: BLE001  the other jobs go on
        return [Result(job.name, "error", details={"output": repr(e)})]
    return results if isinstance(results, list) else [results]


def run_jobs(jobs: list[Job], free_mib: int, at_once: int) -> Iterator[Result]:
    """Yields results as they come. A job that is too large for the card is reported as not_run."""
    yield from (Result(job.name, "not_run", details={"output": f"needs {job.gpu_mib} MiB free"}) for job in jobs if job.gpu_mib > free_mib)
    waiting = sorted((job for job in jobs if job.gpu_mib <= free_mib), key=lambda job: job.alone)
    running: dict[futures.Future[list[Result]], int] = {}
    with futures.ThreadPoolExecutor(at_once) as pool:
        while waiting or running:
            for job in list(waiting):
                takes = free_mib if job.alone else job.gpu_mib
                if len(running) < at_once and sum(running.values()) + takes <= free_mib:
                    waiting.remove(job)
                    running[pool.submit(run_job, job)] = takes
            for done in futures.wait(running, return_when=futures.FIRST_COMPLETED).done:
                del running[done]
                yield from done.result()


def read_card() -> tuple[str, str, int]:
    card = os.environ.get("CUDA_VISIBLE_DEVICES", "0").split(",")[0]
    try:
        gpu, driver, free_mib = subprocess.check_output(
            ["nvidia-smi", "-i", card, "--query-gpu=name,driver_version,memory.free", "--format=csv,noheader,nounits"], text=True).strip().split(", ")
    except (OSError, subprocess.CalledProcessError):
        sys.exit("gpu-check: nvidia-smi shows no GPU; nothing was checked")
    return gpu, driver, int(free_mib)


def make_context(fleetctl: str, scratch: pathlib.Path) -> Context:
    """Puts the fleetctl and python under test first on the PATH, where printed commands look for them."""
    ctx = Context(os.path.abspath(shutil.which(fleetctl) or fleetctl), scratch)
    programs = ctx.folder("bin")
    for name, target in (("fleetctl", ctx.fleetctl), ("python", ctx.python), ("python3", ctx.python)):
        (programs / name).write_text(f'#!/bin/sh\nexec {shlex.quote(target)} "$@"\n')
        (programs / name).chmod(0o755)
    os.environ["PATH"] = f"{programs}{os.pathsep}{os.environ['PATH']}"
    os.environ.setdefault("OOMFLEET_SERVER", "none")
    return ctx


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--fleetctl", default="fleetctl")
    parser.add_argument("--only", default="", metavar="REGEX", help="run the jobs whose 'family: name' matches")
    parser.add_argument("--out", default=os.devnull, metavar="FILE", help="write the results as JSON lines too")
    parser.add_argument("--at-once", type=int, default=os.cpu_count(), help="the most jobs at a time")
    args = parser.parse_args()
    gpu, driver, free_mib = read_card()
    began, results = time.monotonic(), []
    with tempfile.TemporaryDirectory() as scratch, open(args.out, "w") as out:
        ctx = make_context(args.fleetctl, pathlib.Path(scratch))
        jobs = [job for path in sorted(HERE.glob("jobs_*.py")) for job in importlib.import_module(path.stem).jobs(ctx)
                if re.search(args.only, f"{path.stem.removeprefix('jobs_')}: {job.name}")]
        print(f"{gpu}, driver {driver}\n{'JOB':52} {'OUTCOME':13} {'CAP MiB':>8} {'NEED MiB':>8} {'ABOVE':>7}", flush=True)
        for r in run_jobs(jobs, free_mib, args.at_once):
            above = f"{100 * (r.cap_mib / r.need_mib - 1):.1f} %" if r.need_mib else "-"
            print(f"{r.name:52} {r.outcome:13} {r.cap_mib:8} {r.need_mib:8} {above:>7}", flush=True)
            output = r.details.pop("output", "")
            if r.outcome != r.expected:
                print(output, file=sys.stderr)
            print(json.dumps({**dataclasses.asdict(r), "gpu": gpu, "driver": driver}), file=out, flush=True)
            results.append(r)
    good, skipped = sum(r.outcome == r.expected for r in results), sum(r.outcome == "not_run" for r in results)
    print(f"{good} of {len(results)} runs ended as expected in {time.monotonic() - began:.0f} s" + (f"; {skipped} did not run: leave them out with --only" if skipped else ""))
    return 0 if results and good == len(results) else 1


if __name__ == "__main__":
    sys.exit(main())
