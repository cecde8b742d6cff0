"""Sweeps jobs that pad each batch to its longest input, and compares their caps with what whole runs need.

Each job is swept on a virtual GPU as a command in two parts, shortened and padded. Only trusted answers count. The exit
code is 1 if one is missing or below the need of a data set, or if more than one run in 2,000 fails under its cap.

testdata/everyday/sizes.json describes the jobs:

    "arguments"   the real job, after `python`, with {seq_len} and {batch}
    "sweep"       the arguments for its sweep
    "axes"        the sizes to sweep
    "imports"     modules to import once for all whole runs
    "data_sets"   how many data sets a need is measured on; without it, the job has only one and takes no --data
    "runs"        how many data sets run under the cap of each size
    "values"      false if the job reads no value from the GPU; its whole runs are then faster, since none is made up
    "sizes"       the sizes to ask about, or else five are drawn. Each has a "length" and a "batch", and may have stored
                  "needs" of its data sets and their highest uncapped "peak", in MiB
"""

from __future__ import annotations

import argparse
import json
import math
import os
import random
import shutil
import statistics
import subprocess
import sys
import tempfile
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any

from bench import (
    MIB,
    Fleet,
    evaluate_formula,
    fetch,
    follow,
    read_coordinator_usage,
    start_fleet,
)
from jobs import Command
from real_models import find_virtual_gpu

HERE = Path(__file__).resolve().parent
SCRIPTS = HERE / "testdata/everyday"
DRAWN_SIZES = 5
FIRST_DATA_SET = 1600
RUNS_PER_FAILURE = 2000
KINDS = ("quota", "measured", "formula")
HEADER = """Medians above the highest need of the data sets, in %. Too low counts the sizes at which an answer is missing or
below that need. The runs are under the lower of the two quotas. Seconds are processor time, for the sweep.

|Job|Quota|With --measure|Formula|Uncapped peak x 1.1|Too low|Failed runs|Coordinator's seconds|Agents' seconds|
|---|--:|--:|--:|--:|--:|--:|--:|--:|"""

Facts = dict[str, Any]
Run = dict[str, Any]


@dataclass
class Size:
    """One size of a job, and what has been found out about it. All amounts are in MiB."""

    length: int
    batch: int
    needs: list[int] = field(default_factory=list)
    peak: int = 0
    # The trusted caps, by their kind.
    caps: dict[str, int] = field(default_factory=dict)
    runs: int = 0
    failures: list[Run] = field(default_factory=list)

    def is_too_low(self) -> bool:
        return any(self.caps.get(kind, 0) < max(self.needs) for kind in KINDS)


def choose_sizes(job: str, facts: Facts) -> list[Size]:
    if "sizes" in facts:
        return [Size(**size) for size in facts["sizes"]]

    lengths = facts["axes"]["seq_len"]
    batches = facts["axes"]["batch"]
    draw = random.Random(job)
    unswept = [length for length in range(min(lengths), max(lengths)) if length not in lengths]
    return [Size(length, draw.randint(min(batches), max(batches))) for length in draw.sample(unswept, DRAWN_SIZES)]


def ask_for_quota(fleet: Fleet, job: str, size: Size, folder: Path, kind: str) -> None:
    """Adds a trusted quota to the size's caps and saves it in the folder, or prints why it was refused."""
    command = [fleet.program, "quota", "recommend", "--workload", job, "--origin", "simulated", "--json"]
    command += ["--seq-len", str(size.length), "--batch", str(size.batch), "--server", fleet.server]
    if kind == "measured":
        command.append("--measure")

    done = subprocess.run(command, capture_output=True, text=True, check=False)
    if done.returncode != 0:
        print(f"{job}, length {size.length}, batch {size.batch}: {done.stderr}", file=sys.stderr)
        return

    (folder / f"{kind}-L{size.length}-B{size.batch}.json").write_text(done.stdout)
    size.caps[kind] = json.loads(done.stdout)["allocator_cap_bytes"] // MIB


def ask_for_caps(fleet: Fleet, job: str, sizes: list[Size], folder: Path) -> None:
    for size in sizes:
        ask_for_quota(fleet, job, size, folder, "quota")
        query = {"workload": job, "origin": "simulated", "seq_len": size.length, "batch": size.batch}
        formula = fetch(fleet.server, "formula", target="cap", driver="all", **query)
        if formula.get("trusted"):
            cap = evaluate_formula(formula["coefficients"][0], size.length, size.batch)
            size.caps["formula"] = math.ceil(cap / MIB)

    # These come last, since a measured size also changes the answers for other sizes.
    for size in sizes:
        ask_for_quota(fleet, job, size, folder, "measured")


def run_whole_job(args: argparse.Namespace, facts: Facts, folder: Path, sizes: list[Size]) -> None:
    """Measures the needs that are not stored, and runs the data sets under the lower of each size's quotas."""
    script = Command(folder, facts["arguments"].split())
    runs: list[Run] = []
    for index, size in enumerate(sizes):
        if args.anew:
            size.needs = []

        # Each size gets other data sets, unless its needs may be stored, and so must stay comparable.
        first = FIRST_DATA_SET if "sizes" in facts else FIRST_DATA_SET + index * facts["runs"]
        plans: list[Run] = [] if size.needs else [{"data": first + n} for n in range(facts.get("data_sets", 1))]
        if quotas := [cap for kind, cap in size.caps.items() if kind != "formula"]:
            plans += [{"data": first + n, "cap": min(quotas)} for n in range(facts["runs"])]

        for plan in plans:
            data = ["--data", str(plan["data"])] if "data_sets" in facts else []
            runs.append({**plan, "size": index, "arguments": script.fill_in(size.length, size.batch) + data})
    if not runs:
        return

    environment = find_virtual_gpu(args, folder)
    if not facts.get("values", True):
        environment["OOMFLEET_VIRTUAL_VALUES"] = "0"
    command = [args.python, "-B", str(HERE / "whole_runs.py"), args.fleetctl, *facts["imports"]]
    output = subprocess.check_output(command, input=json.dumps(runs), cwd=folder, env=environment, text=True)

    for index, size in enumerate(sizes):
        done = [run for run in json.loads(output) if run["size"] == index]
        if measured := [run for run in done if "need" in run]:
            size.needs = sorted(run["need"] for run in measured)
            size.peak = max(run["peak"] for run in measured)
        size.runs = sum("passed" in run for run in done)
        size.failures = [run for run in done if not run.get("passed", True)]


def describe_waste(sizes: list[Size]) -> list[str]:
    """Returns the cells of a row that follow its name, without the seconds."""
    wastes = [[size.caps.get(kind, math.inf) / max(size.needs) - 1 for size in sizes] for kind in KINDS]
    wastes.append([1.1 * size.peak / max(size.needs) - 1 for size in sizes])

    too_low = sum(size.is_too_low() for size in sizes)
    failures = sum(len(size.failures) for size in sizes)
    runs = sum(size.runs for size in sizes)
    medians = [f"{100 * statistics.median(column):.0f}" for column in wastes]
    return [*medians, f"{too_low} of {len(sizes)}", f"{failures} of {runs}"]


def try_job(args: argparse.Namespace, job: str, facts: Facts, folder: Path) -> list[Size]:
    """Prints the job's row, and leaves its fleet, its answers and its results in the folder."""
    inputs = folder / "job"
    shutil.copytree(SCRIPTS, inputs)
    subprocess.run([sys.executable, "mkdata.py"], cwd=inputs, check=True)

    sizes = choose_sizes(job, facts)
    script = Command(inputs, [*facts["arguments"].split(), "sweep:", *facts["sweep"].split()])
    with start_fleet(args, args.fleetctl, job, script, keep=folder) as fleet:
        _, cost = follow(fleet, job, facts["axes"])
        seconds, _ = read_coordinator_usage(fleet.pid)
        ask_for_caps(fleet, job, sizes, folder)

    run_whole_job(args, facts, inputs, sizes)
    (folder / "results.json").write_text(json.dumps([asdict(size) for size in sizes]))

    print("", job, *describe_waste(sizes), f"{seconds:.1f}", f"{cost.seconds:.0f}", "", sep="|", flush=True)
    for size in sizes:
        for run in size.failures:
            print(f"{' '.join(run['arguments'])} fails under {run['cap']} MiB:\n{run['output']}", file=sys.stderr)
    return sizes


def print_sizes(results: dict[str, list[Size]]) -> None:
    print("\nEach size, in MiB.\n")
    print("|Job|Length|Batch|Highest need|Quota|With --measure|Formula|Uncapped peak x 1.1|Failed runs|")
    print("|---|--:|--:|--:|--:|--:|--:|--:|--:|")
    for job, sizes in results.items():
        for size in sizes:
            caps = [size.caps.get(kind, "not trusted") for kind in KINDS]
            cells = [job, size.length, size.batch, max(size.needs), *caps, round(1.1 * size.peak)]
            print("", *cells, f"{len(size.failures)} of {size.runs}", "", sep="|")


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("jobs", nargs="*", help="names of jobs; all by default")
    parser.add_argument("--fleetctl", required=True, type=os.path.abspath)
    parser.add_argument("--python", default="python3", help="needs a CUDA build of torch, and what the jobs import")
    parser.add_argument("--gpu", default="RTX 5090")
    parser.add_argument("--agents", type=int, default=1, help="how many virtual agents share a sweep")
    parser.add_argument("--anew", action="store_true", help="measure the needs that sizes.json has stored")
    parser.add_argument("--keep", type=Path, help="a folder in which each job's fleet and results stay")
    args = parser.parse_args()

    known = json.loads((SCRIPTS / "sizes.json").read_text())
    if args.agents < 1 or set(args.jobs) - set(known):
        parser.error(f"--agents must be at least 1, and the jobs are {', '.join(known)}")

    os.environ["USE_HUB_KERNELS"] = "0"  # or else transformers downloads kernels, and virtual jobs have no network
    os.environ["HF_HUB_OFFLINE"] = "1"
    os.environ["OMP_NUM_THREADS"] = "1"

    print(HEADER, flush=True)
    results = {}
    with tempfile.TemporaryDirectory(prefix="bench-formulas-") as work:
        parent = (args.keep or Path(work)).resolve()
        parent.mkdir(parents=True, exist_ok=True)
        for job in args.jobs or known:
            folder = Path(tempfile.mkdtemp(prefix=f"{job}-", dir=parent))
            results[job] = try_job(args, job, known[job], folder)

    sizes = [size for of_job in results.values() for size in of_job]
    print("", "all", *describe_waste(sizes), "", "", "", sep="|")
    print_sizes(results)

    fails_often = RUNS_PER_FAILURE * sum(len(size.failures) for size in sizes) > sum(size.runs for size in sizes)
    return int(fails_often or any(size.is_too_low() for size in sizes))


if __name__ == "__main__":
    sys.exit(main())
