"""Sweeps jobs on a virtual GPU, and prints how far quotas and formulas lie above the boundaries of other sizes.

A folder holds each job as NAME.py, which takes a length and a batch size, and sizes.json with the axes of its sweep:

    {"NAME": {"axes": {"seq_len": [128, 256, 512, 1024], "batch": [2, 16]}}}

Sizes are drawn at random between the swept ones and measured with dry runs, unless a job lists its own under
"length_batch_boundary_reserved", in MiB. A job that needs more at only some of its sizes asks for more of them with
"fewest_sizes". The exit code is 1 if any cap is too low or missing.

A second table has the runs and the busy seconds that each sweep cost its agents.

A public script needs no file. Its entry has "repository", "folder" and "arguments"; see jobs.py.
"""

from __future__ import annotations

import argparse
import contextlib
import json
import math
import os
import random
import re
import shlex
import signal
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.error
import urllib.parse
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any, NamedTuple

from costs import BusyMeter, Cost, describe_cost, list_roles, print_costs
from jobs import Command, prepare_commands

MIB = 2**20
MEASURED = "length_batch_boundary_reserved"
FIRST_TEST_RUN = "fleetctl: test run 1 "
HEADER = """Medians above the boundary, in %. The formula's waste is split into the error of the memory model, the margins
and the distance of the envelope. Seconds and MiB are the coordinator's processor time and peak memory.
Wait is the seconds from the last cell to the first formula.

|Job|Build|Too low|Trusted|Quota|Formula|Model|Margins|Envelope|1.1 x reserved|Seconds|MiB|Wait|Check runs|Missed|
|---|---|---|---|---|---|---|---|---|---|---|---|---|---|---|"""


def dry_run(args: argparse.Namespace, script: Command, length: int, batch: int) -> dict[str, Any]:
    """Returns the answer of a dry run. It skips the test runs, since the fleet's agents make up no other values."""
    job = [args.python, *script.fill_in(length, batch)]
    command = [args.fleetctl, "measure", "--no-gpu", "--gpu", args.gpu, "--json", "--", *job]
    with tempfile.TemporaryFile() as output:
        with subprocess.Popen(command, cwd=script.folder, stdout=output, stderr=subprocess.PIPE, text=True) as process:
            log = ""
            for line in process.stderr or []:
                log += line
                if line.startswith(FIRST_TEST_RUN):
                    process.send_signal(signal.SIGINT)
        if process.returncode != 0 and FIRST_TEST_RUN not in log:
            sys.exit(f"the dry run of {shlex.join(job)} failed:\n{log}")
        output.seek(0)
        return dict(json.load(output)["needs"][0]["answer"])


def measure_sizes(args: argparse.Namespace, job: str, script: Command, facts: dict[str, Any]) -> list[list[int]]:
    """Returns length, batch size, boundary and peak reserved memory of random sizes that are not swept."""
    axes = facts["axes"]
    count = max(args.sizes, facts.get("fewest_sizes", 0))
    lengths, batches = (range(min(axes[name]), max(axes[name]) + 1) for name in ("seq_len", "batch"))
    unswept = [(n, b) for n in lengths for b in batches if n not in axes["seq_len"] or b not in axes["batch"]]
    rows = []
    for length, batch in sorted(random.Random(job).sample(unswept, min(count, len(unswept)))):
        answer = dry_run(args, script, length, batch)
        rows.append([length, batch, answer["boundary_bytes"] // MIB, answer["uncapped_reserved_bytes"] // MIB])
    return rows


class Fleet(NamedTuple):
    program: str
    server: str
    # The id of its first process.
    pid: int


@contextlib.contextmanager
def start_fleet(
    args: argparse.Namespace, program: str, job: str, script: Command, keep: Path | None = None
) -> Iterator[Fleet]:
    """Yields a fleet that can run the job, once all its agents are online. Its data and log stay in the folder keep."""
    command = [program, "dev", "--agent", "virtual", "--gpu", args.gpu, "--agents", str(args.agents),
               "--python", args.python, f"--command={job}=python " + " ".join(script.arguments)]
    folder = contextlib.nullcontext(str(keep)) if keep else tempfile.TemporaryDirectory()
    with folder as work, open(f"{work}/log", "w") as log:
        command += ["--data-dir", f"{work}/data"]
        fleet = subprocess.Popen(command, stdin=subprocess.DEVNULL, stdout=log, stderr=log, cwd=script.folder)
        try:
            while not (found := re.search(r"http://127\.0\.0\.1:\d+", Path(log.name).read_text())):
                if fleet.poll() is not None:
                    sys.exit(Path(log.name).read_text())
                time.sleep(0.5)
            while len(fetch(found[0], "agents").get("agents") or []) < args.agents:
                time.sleep(0.5)
            yield Fleet(program, found[0], fleet.pid)
        finally:
            fleet.send_signal(signal.SIGINT)
            fleet.wait()


def read_coordinator_usage(parent: int) -> tuple[float, int]:
    """Returns the processor seconds and the peak MiB of a fleet's coordinator."""
    for pid in list_roles(parent, "coordinator"):
        fields = Path(f"/proc/{pid}/stat").read_text().rsplit(")", 1)[1].split()
        peak_kib = Path(f"/proc/{pid}/status").read_text().split("VmHWM:")[1].split()[0]
        return (int(fields[11]) + int(fields[12])) / os.sysconf("SC_CLK_TCK"), int(peak_kib) // 1024
    sys.exit("the fleet's coordinator has stopped")


def submit(program: str, server: str, job: str, axes: dict[str, list[int]]) -> str:
    """Returns the id of the job's sweep."""
    matrix = json.dumps({"apiVersion": "oomfleet/v1", "name": job, "workload": {"command": job}, "axes": axes})
    command = [program, "matrix", "submit", "-", "--json", "--origin", "simulated", "--server", server]
    for _ in range(60):  # it is refused until an agent is online
        done = subprocess.run(command, input=matrix, capture_output=True, text=True, check=False)
        if done.returncode == 0:
            return str(json.loads(done.stdout)["matrix"]["id"])
        time.sleep(3)
    sys.exit(done.stderr)


def follow(fleet: Fleet, job: str, axes: dict[str, list[int]]) -> tuple[float, Cost]:
    """Sweeps a job, check runs included.

    Returns the seconds from its last cell to a formula for its largest size, and what it cost the agents.
    """
    meter = BusyMeter(fleet.pid)
    sweep = submit(fleet.program, fleet.server, job, axes)
    largest = {name: max(values) for name, values in axes.items()}
    last_cell = first_formula = math.inf
    command = [fleet.program, "matrix", "status", sweep, "--wait", "--server", fleet.server]
    with subprocess.Popen(command, stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL) as waiting:
        while waiting.poll() is None:
            time.sleep(0.25)
            meter.read()
            if first_formula == math.inf and fetch(fleet.server, f"sweeps/{sweep}/progress")["state"] != "running":
                last_cell = min(last_cell, time.monotonic())
                if list_caps(fleet.server, workload=job, origin="simulated", **largest):
                    first_formula = time.monotonic()
    return first_formula - last_cell, describe_cost(fetch(fleet.server, f"sweeps/{sweep}"), meter.seconds)


def fetch(server: str, path: str, **query: object) -> dict[str, Any]:
    """Returns a JSON answer, or nothing if the fleet refuses."""
    try:
        with urllib.request.urlopen(f"{server}/v1/{path}?{urllib.parse.urlencode(query)}", timeout=600) as response:
            return json.load(response)
    except urllib.error.HTTPError:
        return {}


def list_caps(server: str, **query: object) -> list[dict[str, Any]]:
    """Returns the pieces of the cap's formula, trusted or not."""
    return fetch(server, "coefficients", target="cap", allow_untrusted="true", **query).get("coefficients") or []


def evaluate_formula(piece: dict[str, Any], length: int, batch: int) -> float:
    factors = {"BL": batch * length, "BL2": batch * length**2, "BL3": batch * length**3}
    return float(sum(term["value"] * factors.get(term["name"], 1) for term in piece["terms"]))


def compare(server: str, job: str, size: list[int]) -> list[float]:
    """Returns the percentages of one size, in the order of the table. A missing cap counts as 0 bytes."""
    length, batch, boundary, reserved = size
    query = {"workload": job, "origin": "simulated", "seq_len": length, "batch": batch}
    quota = fetch(server, "quota", allow_untrusted="true", **query)
    piece = (list_caps(server, **query) or [{"terms": []}])[0]
    formula = evaluate_formula(piece, length, batch)
    cap = quota.get("allocator_cap_bytes", 0)
    margins = sum(margin["bytes"] for margin in quota.get("margins", []))
    predicted = cap - margins
    # A formula that rests on a sample has a margin for fragmentation, which it states for its largest size.
    stated = {margin["rule"]: margin["bytes"] for margin in piece.get("margins", [])}
    if "fragmentation" in stated and not any(m["rule"] == "fragmentation" for m in quota.get("margins", [])):
        margins += predicted * stated["fragmentation"] / (100 * stated["script"])  # which is 1 % of that size
    need = boundary * MIB
    above = [cap - need, formula - need, predicted - need, margins, formula - margins - predicted, 1.1 * reserved * MIB - need]
    return [100 * amount / need for amount in above]


def is_trusted(server: str, job: str, size: list[int]) -> bool:
    quota = fetch(server, "quota", allow_untrusted="true", workload=job, origin="simulated", seq_len=size[0], batch=size[1])
    return bool(quota.get("trusted"))


def run_job(
    args: argparse.Namespace, build: str, job: str, script: Command, facts: dict[str, Any]
) -> tuple[int, float, Cost]:
    """Prints a job's row. Returns how many of its sizes got too little, the coordinator's seconds, and the cost."""
    program = args.fleetctl if build == "this" else args.beside
    with start_fleet(args, program, job, script) as fleet:
        server = fleet.server
        wait, cost = follow(fleet, job, facts["axes"])
        seconds, peak = read_coordinator_usage(fleet.pid)
        rows = [compare(server, job, size) for size in facts[MEASURED]]
        trusted = sum(is_trusted(server, job, size) for size in facts[MEASURED])
        pieces = list_caps(server, workload=job, origin="simulated")
    checked = pieces[0].get("checked", {}) if pieces else {}
    low = [size for size, row in zip(facts[MEASURED], rows) if min(row[:2]) < 0]
    medians = [f"{statistics.median(column):.1f}" for column in zip(*rows)]
    counts = [f"{count} of {len(rows)}" for count in (len(low), trusted)]
    cells = [job, build, *counts, *medians, f"{seconds:.1f}", peak, f"{wait:.1f}"]
    print("", *cells, checked.get("runs", 0), checked.get("misses", 0), "", sep="|", flush=True)
    for length, batch, boundary, _ in low:
        print(f"{job}, {build} build: no cap covers the {boundary} MiB of length {length}, batch {batch}", file=sys.stderr)
    return len(low), seconds, cost


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("jobs", nargs="*", help="names of jobs; all by default")
    parser.add_argument("--fleetctl", required=True, type=os.path.abspath)
    parser.add_argument("--beside", default="", help="another build, which sweeps each job in turn")
    parser.add_argument("--python", default="python3", help="needs a CUDA build of torch, and what the jobs import")
    parser.add_argument("--folder", type=lambda text: Path(text).resolve(), default=Path(__file__).resolve().with_name("testdata"))
    parser.add_argument("--clones", type=Path, help="a folder of existing clones, to use in place of GitHub")
    parser.add_argument("--gpu", default="RTX 5090")
    parser.add_argument("--agents", type=int, default=2, help="how many virtual agents share a sweep")
    parser.add_argument("--sizes", type=int, default=20, help="how many random sizes to measure")
    args = parser.parse_args()
    known = json.loads((args.folder / "sizes.json").read_text())
    if min(args.sizes, args.agents) < 1 or set(args.jobs) - set(known):
        parser.error(f"--sizes and --agents must be at least 1, and the jobs are {', '.join(known)}")
    os.environ["USE_HUB_KERNELS"] = "0"  # or else transformers downloads kernels, and virtual jobs have no network
    chosen = {job: known[job] for job in args.jobs or known}
    too_low = 0
    seconds = {"this": 0.0, "other": 0.0}
    costs: dict[str, dict[str, Cost]] = {job: {} for job in chosen}
    with tempfile.TemporaryDirectory(prefix="bench-formulas-") as work:
        scripts = prepare_commands(chosen, args.folder, Path(work), args.clones)
        print(HEADER, flush=True)
        for job, facts in chosen.items():
            facts[MEASURED] = facts.get(MEASURED) or measure_sizes(args, job, scripts[job], facts)
            for build in ["this", "other"] if args.beside else ["this"]:
                low, spent, costs[job][build] = run_job(args, build, job, scripts[job], facts)
                too_low += low if build == "this" else 0
                seconds[build] += spent
    if seconds["other"]:
        print(f"\nThe coordinator took {seconds['this'] / seconds['other']:.2f} of the other build's processor time.")
    print_costs(costs)
    return int(too_low > 0)


if __name__ == "__main__":
    sys.exit(main())
