"""Sweeps architectures of transformers on a virtual GPU, and runs each under the quotas and formulas of other sizes.

It also asks for one cap for all lengths at the smallest batch size, and runs many inputs in one process under that.
Only trusted answers count. The exit code is 1 unless all limits hold.
"""

from __future__ import annotations

import argparse
import json
import math
import os
import random
import re
import statistics
import subprocess
import sys
import tempfile
import time
import urllib.request
from dataclasses import dataclass, field
from pathlib import Path
from typing import Any

from architectures import ARCHITECTURES
from bench import MIB, evaluate_formula, fetch

HERE = Path(__file__).resolve().parent
# The need is searched for at one size in so many.
SEARCHED_ONE_IN = 3
ORDERS = 3
INPUTS_IN_ORDER = 24
HEADER = """Waste is the median, the 90th percentile and the worst, in % of the lowest cap that passes.

|Architecture|Trusted|Too low|Quotas' waste|Formulas' waste|Ranges that hold|Coordinator, processor-seconds|
|---|---|---|---|---|---|---|"""

Trial = dict[str, Any]


@dataclass
class Score:
    asked: int = 0
    seconds: float = 0
    # The runs under trusted answers, each with its "kind": "quota", "formula" or "range".
    trials: list[Trial] = field(default_factory=list)

    def select(self, kind: str) -> list[Trial]:
        return [trial for trial in self.trials if trial["kind"] == kind]

    def count_low(self) -> int:
        return sum(not trial["passed"] for trial in self.trials)

    def count_ranges(self) -> int:
        return sum(trial["passed"] for trial in self.select("range")) // ORDERS

    def summarize_waste(self, kind: str) -> tuple[float, float, float]:
        wastes = sorted(trial["cap"] / trial["need"] - 1 for trial in self.select(kind) if "need" in trial)
        if not wastes:
            return math.inf, math.inf, math.inf
        return statistics.median(wastes), wastes[len(wastes) * 9 // 10], wastes[-1]

    def print_row(self, name: str) -> None:
        wastes = [", ".join(f"{100 * w:.0f}" for w in self.summarize_waste(kind)) for kind in ("quota", "formula")]
        trusted = f"{len(self.select('quota'))} of {self.asked}"
        cells = [name, trusted, self.count_low(), *wastes, self.count_ranges(), f"{self.seconds:.0f}"]
        print("", *cells, "", sep="|", flush=True)


def ask_about_size(server: str, workload: str, length: int, batch: int, search: bool) -> list[Trial]:
    job = {"workload": workload, "seq_len": length, "batch": batch, "driver": "all", "origin": "simulated"}
    size = {"lengths": [length], "batch": batch}
    trials = []
    quota = fetch(server, "quota", **job)
    if quota.get("trusted"):
        trials.append({**size, "kind": "quota", "cap": quota["allocator_cap_bytes"] // MIB, "search": search})
    formula = fetch(server, "formula", target="cap", **job)
    if formula.get("trusted"):
        cap = math.ceil(evaluate_formula(formula["coefficients"][0], length, batch) / MIB)
        trials.append({**size, "kind": "formula", "cap": cap})
    return trials


def ask_about_range(server: str, workload: str, name: str, draw: random.Random) -> list[Trial]:
    swept = ARCHITECTURES[name]
    shortest, longest, batch = swept.lengths[0], swept.lengths[-1], swept.batches[0]
    job = {"workload": workload, "batch": batch, "driver": "all", "origin": "simulated"}
    quota = fetch(server, f"quota/stream/{shortest}..{longest}", **job)
    trials = []
    for _ in range(ORDERS if quota.get("trusted") else 0):
        lengths = [longest, longest - 1, *(draw.randint(shortest, longest) for _ in range(INPUTS_IN_ORDER - 2))]
        draw.shuffle(lengths)
        trials.append({"kind": "range", "lengths": lengths, "batch": batch, "cap": quota["allocator_cap_bytes"] // MIB})
    return trials


def ask(args: argparse.Namespace, server: str, workload: str, name: str) -> Score:
    with urllib.request.urlopen(f"{server}/metrics") as metrics:
        seconds = float(re.findall(r"(?m)^process_cpu_seconds_total (\S+)", metrics.read().decode())[0])
    score = Score(asked=args.sizes, seconds=seconds)
    swept = ARCHITECTURES[name]
    draw = random.Random(args.seed)
    for number in range(args.sizes):
        length = draw.randint(swept.lengths[0], swept.lengths[-1])
        batch = draw.randint(swept.batches[0], swept.batches[-1])
        score.trials += ask_about_size(server, workload, length, batch, search=number % SEARCHED_ONE_IN == 0)
    score.trials += ask_about_range(server, workload, name, draw)
    return score


def sweep(args: argparse.Namespace, name: str, work: Path) -> Score:
    """Returns the trials of an architecture, before they have run."""
    workload = f"architecture_jobs:{name}"
    axes = {"seq_len": ARCHITECTURES[name].lengths, "batch": ARCHITECTURES[name].batches}
    matrix = {"apiVersion": "oomfleet/v1", "name": name.replace("_", "-"), "workload": {"name": workload}, "axes": axes}
    (work / "matrix.json").write_text(json.dumps(matrix))
    command = [args.fleetctl, "dev", "--agent", "virtual", "--gpu", args.gpu, "--python", args.python]
    command += ["--python-path", str(HERE), "--submit", "matrix.json", "--stay"]
    log = work / "log"
    with log.open("w") as output, subprocess.Popen(command, cwd=work, stdout=output, stderr=output) as fleet:
        try:
            while "has finished" not in (text := log.read_text()):
                if fleet.poll() is not None:
                    sys.exit(f"{name}: the fleet has ended:\n{text}")
                time.sleep(0.5)
            return ask(args, re.findall(r"http://127\.0\.0\.1:\d+", text)[0], workload, name)
        finally:
            fleet.terminate()


def find_virtual_gpu(args: argparse.Namespace, work: Path) -> dict[str, str]:
    """Returns the environment in which a dry run finds its GPU, without the variables that record."""
    script = "import json, os, torch; torch.zeros(1, device='cuda'); print('SEEN', json.dumps(dict(os.environ)))"
    command = [args.fleetctl, "measure", "--no-gpu", "--gpu", args.gpu, "--", args.python, "-c", script]
    done = subprocess.run(command, cwd=work, capture_output=True, text=True, check=True)
    seen = json.loads(re.findall(r"(?m)^SEEN (.*)", done.stdout + done.stderr)[0])
    (work / "gpu/usage").mkdir(parents=True)
    names = [*(f"OOMFLEET_VIRTUAL_{name}" for name in ("CC", "VALUES", "CARD", "CACHE")), "LD_LIBRARY_PATH"]
    hook = seen["PYTHONPATH"].split(os.pathsep)[0]
    own = {"OOMFLEET_VIRTUAL_FOLDER": str(work / "gpu"), "PYTHONPATH": hook}
    return {**os.environ, **{name: seen[name] for name in names}, **own}


def run_trials(args: argparse.Namespace, name: str, trials: list[Trial], environment: dict[str, str]) -> list[Trial]:
    """Returns the trials with their results. A formula's gets the need that was found for its size's quota."""
    command = [args.python, str(HERE / "under_caps.py"), name]
    output = subprocess.check_output(command, input=json.dumps(trials), env=environment, text=True)
    done: list[Trial] = json.loads(output)
    needs = {(*trial["lengths"], trial["batch"]): trial["need"] for trial in done if "need" in trial}
    for trial in done:
        if need := needs.get((*trial["lengths"], trial["batch"])):
            trial["need"] = need
        if not trial["passed"]:
            print(f"{name} runs out of memory: {trial}", file=sys.stderr)
    return done


def check_limits(total: Score, architectures: int) -> dict[str, bool]:
    quota_median, quota_tail, _ = total.summarize_waste("quota")
    formula_median, formula_tail, formula_worst = total.summarize_waste("formula")
    fewest_trusted = min(len(total.select("quota")), len(total.select("formula")))
    return {
        "no trusted cap is too low": total.count_low() == 0,
        "95 % of quotas and of formulas are trusted": fewest_trusted >= 0.95 * total.asked,
        "quotas waste at most 4 % in the median": quota_median <= 0.04,
        "quotas waste at most 25 % at the 90th percentile": quota_tail <= 0.25,
        "formulas waste at most 12 % in the median": formula_median <= 0.12,
        "formulas waste at most 35 % at the 90th percentile": formula_tail <= 0.35,
        "no formula gives more than twice the need": formula_worst <= 1,
        "five ranges in six are trusted and hold": 6 * total.count_ranges() >= 5 * architectures,
    }


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("names", nargs="*", help="of architectures; all by default")
    parser.add_argument("--fleetctl", required=True, type=os.path.abspath)
    parser.add_argument("--python", default="python3", help="needs a CUDA build of torch, and transformers")
    parser.add_argument("--gpu", default="RTX 5090")
    parser.add_argument("--sizes", type=int, default=60, help="how many random sizes to ask about")
    parser.add_argument("--seed", type=int, default=14)
    args = parser.parse_args()
    if args.sizes < 1 or set(args.names) - set(ARCHITECTURES):
        parser.error(f"--sizes must be at least 1, and the architectures are {', '.join(ARCHITECTURES)}")
    names = args.names or list(ARCHITECTURES)
    total = Score()
    print(HEADER, flush=True)
    with tempfile.TemporaryDirectory(prefix="bench-formulas-") as work:
        environment = find_virtual_gpu(args, Path(work))
        for name in names:
            score = sweep(args, name, Path(work))
            score.trials = run_trials(args, name, score.trials, environment)
            score.print_row(name)
            total = Score(total.asked + score.asked, total.seconds + score.seconds, total.trials + score.trials)
    total.print_row("all")
    limits = check_limits(total, len(names))
    print()
    for limit, holds in limits.items():
        print("holds:" if holds else "fails:", limit)
    return int(not all(limits.values()))


if __name__ == "__main__":
    sys.exit(main())
