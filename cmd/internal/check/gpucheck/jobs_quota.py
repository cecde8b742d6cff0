"""ESMFold under the lines that `fleetctl quota` prints. The need is the answer's boundary."""
from __future__ import annotations

import json
import re
import shlex

from harness import HERE, MIB, Context, Job, Result

PROTEINS = [90, 150, 210, 240, 260, 300, 320, 340, 400, 480, 500]
HALVED, FLOAT32 = "--param stem=float16 --param convert=gpu", "--param stem=float32"


def find(pattern: str, screen: str) -> str:
    found = re.search(pattern, screen, re.MULTILINE)
    if not found:
        raise RuntimeError(f"no {pattern!r} in\n{screen}")
    return found[1]


def fold(ctx: Context, name: str, question: str, script_args: str, launcher: str = "") -> Result:
    """Asks, then runs user_fold.py with the line of Python on the screen, and behind the screen's command unless a launcher is given."""
    screen = ctx.ask("quota", *shlex.split(question), "--explain")
    cap, need = int(find(r"^cap +(\d+) MiB", screen)), int(find(r"^boundary +(\d+) MiB", screen))
    launcher = launcher or find(r"^run +(.*) python job\.py$", screen)
    loading = find(r"gradients:\n +(.*)$", screen)
    script = shlex.join(["python", str(HERE / "user_fold.py"), "--load", loading])
    done = ctx.shell(f"{launcher} {script} {script_args}")
    result = Result.of(name, done, cap, need)
    if result.outcome == "fits":
        result.details = json.loads(done.stdout.splitlines()[-1])
        if not cap <= result.details["cap_in_force_mib"] <= cap * 1.07:  # on a card that we have not measured, a launcher adds a margin
            result.outcome, result.details["output"] = "error", f"the cap in force was {result.details['cap_in_force_mib']} MiB"
        elif result.details["peak_reserved_mib"] < 0.85 * need:
            result.outcome, result.details["output"] = "error", "it used far less than its need, so it is not the job that was asked about"
    return result


def fold_longest(ctx: Context, name: str, flags: str) -> Result:
    question = f"max-seq-len --gpu 'RTX 5090' {flags}"
    answer = ctx.ask_json("quota", *shlex.split(question))
    with ctx.ballast(answer["given_bytes"] // MIB):
        return fold(ctx, f"{name}: {answer['value']}", question, str(answer["value"]))


def jobs(ctx: Context) -> list[Job]:
    def job(name: str, gpu_mib: int, question: str, script_args: str, launcher: str = "") -> Job:
        return Job(name, lambda: fold(ctx, name, "recommend " + question, script_args, launcher), gpu_mib)

    def loop(name: str, gpu_mib: int, lengths: list[int], flags: str = "", settings: str = "") -> Job:
        fasta = ctx.folder(name) / "proteins.fasta"
        fasta.write_text("".join(f">p{i}\n{'A' * n}\n" for i, n in enumerate(lengths)))
        return job(name, gpu_mib, f"--lengths {shlex.quote(str(fasta))} {flags} {settings}", f"{' '.join(map(str, lengths))} {flags}")

    def longest(name: str, flags: str = "") -> Job:
        return Job(name, lambda: fold_longest(ctx, name, flags), 33000, alone=True)

    def control() -> Result:
        result = fold(ctx, "control: too low a cap must fail", "recommend --seq-len 384", "384", "fleetctl run --cap 10000MiB --")
        result.cap_mib, result.expected = 10000, "out_of_memory"
        return result

    return [
        loop("esm-fold's batches", 27000, PROTEINS, "--max-tokens-per-batch 1024"),
        loop("cache emptied", 15500, [90, 260, 400, 500], "--empty-cache"),
        loop("a last batch that is smaller but needs more", 25000, [170] * 81, "--batch 41 --empty-cache"),
        loop("two results kept", 14000, [100, 150, 384], "--keep-results 2"),
        loop("five results kept", 13000, [200, 256, 120, 250, 180, 256], "--keep-results 5"),
        loop("plain loop", 14000, [64, 300, 200, 384]),
        job("16 bits, 3 recycles, fleetctl run --seq-len", 12500, "--seq-len 384", "384 --recycles 3", "fleetctl run --seq-len 384 --"),
        job("halved on the GPU", 15000, f"--seq-len 384 {HALVED}", "384"),
        job("halved on the GPU, just below a jump of the need", 17000, f"--seq-len 574 {HALVED}", "574"),
        loop("halved on the GPU, loop", 17000, [310, 120, 430, 275], settings=HALVED),
        job("float32", 18000, f"--seq-len 384 {FLOAT32}", "384"),
        loop("float32, loop", 21000, [310, 120, 430, 275], settings=FLOAT32),
        job("--format env", 10500, "--seq-len 256", "256", 'eval "$(fleetctl quota recommend --seq-len 256 --format env)";'),
        loop("chunks and expandable segments", 11500, [200, 385], settings="--chunk-size 64 --env PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True"),
        Job("control", control, 11000),
        longest("longest for an RTX 5090"),
        longest("longest for an RTX 5090, float32", FLOAT32),
        longest("longest for an RTX 5090, chunks of 128", "--chunk-size 128"),
    ]
