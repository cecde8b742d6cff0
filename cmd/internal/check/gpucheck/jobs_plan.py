"""fleetctl plan: runs the folder as it is, kills it, and resumes it.

PLAN_TRIAL=1 runs a timed trial instead (five minutes, alone): 60 proteins in an RTX 5090's memory,
against one at a time in chunks of 64.
"""
from __future__ import annotations

import json
import os
import pathlib
import random
import re
import signal
import subprocess
import sys
import threading

from harness import HERE, MIB, RUNNER, Context, Job, Result

SHORT = [20, 33, 41, 57, 64, 65, 90, 128, 129, 170, 200, 257, 330, 400, 513, 620]
TRIAL = [57, 81, 84, 89, 103, 111, 118, 122, 130, 141, 147, 153, 154, 163, 164, 167, 175, 192, 194, 196, 201, 210, 221, 224, 234, 244, 244, 248, 256, 269,
         278, 291, 293, 297, 302, 333, 359, 362, 376, 389, 394, 410, 455, 463, 492, 497, 504, 537, 538, 574, 583, 584, 617, 702, 732, 733, 758, 1069, 1200, 1200]


def start_model(ctx: Context, *args: object) -> subprocess.Popen[str]:
    return subprocess.Popen([ctx.python, str(HERE / "plan_model.py"), *map(str, args)], stdout=subprocess.PIPE, text=True,
                            env={**os.environ, "PYTHONPATH": str(RUNNER), "OMP_NUM_THREADS": "4"})


def write_plan(ctx: Context, lengths: list[int], gpu: str) -> pathlib.Path:
    folder, draw = ctx.folder("plan"), random.Random(1)
    (folder / "in.fasta").write_text("".join(f">p{i}_L{n}\n{''.join(draw.choices('ACDEFGHIKLMNPQRSTVWY', k=n))}\n" for i, n in enumerate(lengths)))
    ctx.ask("plan", folder / "in.fasta", "--gpu", gpu, "--param", "recycles=0", "-o", folder / "plan")
    return folder / "plan"


def run_folder(ctx: Context, folder: pathlib.Path, kill_after: int = 0) -> tuple[int, str, list[float]]:
    """Returns the exit code, the output, and the forward time so far after each batch."""
    output, times = "", []
    with subprocess.Popen(["sh", str(folder / "run.sh"), "--model", str(ctx.folder("checkpoint"))],
                          stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True) as process:
        assert process.stdout
        watchdog = threading.Timer(400, process.kill)
        watchdog.daemon = True
        watchdog.start()
        for line in process.stdout:
            output += line
            if found := re.search(r"forward time ([\d.]+) s", line):
                print(line, end="", file=sys.stderr, flush=True)
                times.append(float(found[1]))
                if len(times) == kill_after:
                    process.kill()
    return process.returncode, output, times


def kill_and_resume(ctx: Context, name: str, folder: pathlib.Path, proteins: int) -> Result:
    plan = json.loads((folder / "plan.json").read_text())
    killed, first, before = run_folder(ctx, folder, kill_after=3)
    finished = {path: path.stat().st_mtime_ns for path in folder.glob("pdb/*.pdb")}
    code, second, after = run_folder(ctx, folder) if killed == -signal.SIGKILL else (1, "", [])
    largest = max(plan["groups"], key=lambda group: group["allocator_cap_bytes"])
    need = ctx.ask_json("quota", "recommend", "--seq-len", largest["seq_len"][1], "--batch", largest["batch"], "--chunk-size", largest["chunk_size"],
                        "--param=stem=float16", "--param=recycles=0", "--allow-untrusted",
                        *(f"--env={key}={value}" for key, value in largest["env"].items()))
    result = Result.of(name, subprocess.CompletedProcess("run.sh", code, first, second),
                       largest["allocator_cap_bytes"] // MIB, need["boundary_bytes"] // MIB)
    folded, redone = len(list(folder.glob("pdb/*.pdb"))), sum(path.stat().st_mtime_ns != then for path, then in finished.items())
    result.details.update(proteins=proteins, folded=folded, folded_before_kill=len(finished), redone=redone,
                          forward_seconds=round(sum(before[-1:] + after[-1:]), 2), estimated_seconds=round(plan["seconds"], 2))
    if result.outcome == "fits" and (folded != proteins or redone or not finished):
        result.outcome, result.details["output"] = "error", f"proteins were lost or folded twice: {result.details}"
    return result


def run_short(ctx: Context) -> Result:
    folder = write_plan(ctx, SHORT, "RTX 3060")
    start_model(ctx, "checkpoint", ctx.folder("checkpoint")).communicate()
    return kill_and_resume(ctx, "plan for an RTX 3060, killed and resumed", folder, len(SHORT))


def run_trial(ctx: Context) -> Result:
    folder = write_plan(ctx, TRIAL, "RTX 5090")
    with ctx.ballast(json.loads((folder / "plan.json").read_text())["card_memory_bytes"] // MIB):
        # After a warm-up the longest go first: they wait for the GPU, so saving the checkpoint meanwhile does not slow them.
        with start_model(ctx, "baseline", 64, *reversed(TRIAL)) as timed:
            if start_model(ctx, "checkpoint", ctx.folder("checkpoint")).wait():
                timed.kill()
                raise RuntimeError("the checkpoint was not saved")
            baseline = [float(word) for word in timed.communicate()[0].split()[1:]]
        print("one at a time in chunks of 64, longest first:", baseline, file=sys.stderr, flush=True)
        result = kill_and_resume(ctx, "plan for an RTX 5090, killed and resumed", folder, len(TRIAL))
    d = result.details
    d["baseline_seconds"] = round(sum(baseline), 2)
    if result.outcome == "fits" and (timed.returncode or d["forward_seconds"] > 0.9 * sum(baseline)):
        result.outcome, d["output"] = "error", f"the baseline failed, or the plan took more than 0.9 of its time: {d}"
    return result


def jobs(ctx: Context) -> list[Job]:
    if os.environ.get("PLAN_TRIAL"):
        return [Job("timed trial", lambda: run_trial(ctx), 34000, alone=True)]
    return [Job("killed and resumed", lambda: run_short(ctx), 12000)]
