"""Do plain ESMFold scripts pass at the quota that fleetctl asks for by default? (make gpu-margin)

Prints a line of JSON for each script and length, and exits with 1 unless every run passed. Each run is a fork
after the imports; as many run at once as the card holds. Quotas are those of $OOMFLEET_SERVER, or the ones
that fleetctl carries. It needs torch, transformers, and 9 GiB in the temporary folder for a checkpoint.

Untried on a GPU: no result of it is in this folder yet.
"""
from __future__ import annotations

import argparse
import collections
import functools
import importlib
import json
import os
import pathlib
import random
import subprocess
import sys
import tempfile
import traceback
from typing import Any, Callable

sys.path.insert(0, str(pathlib.Path(__file__).resolve().parents[3] / "agent" / "runner"))
runner = importlib.import_module("runner")
torch = importlib.import_module("torch")

DEVICE = "cuda:0"
CELLS = ((256, 0), (384, 0), (512, 64))  # length and chunk size
RUNS = {"plain": 40, "warm-up": 10, "keep-results": 10, "checkpoint": 10, "stream": 10}
SHORTEST, STREAM_INPUTS = 60, 20
OUTCOMES = {0: "pass", 3: "out_of_memory"}  # by exit code; any other is an error


def fold(model: Any, length: int) -> Any:
    residues = torch.randint(0, 20, (1, length), device=DEVICE)
    return model(residues, attention_mask=torch.ones_like(residues), num_recycles=1)


def job(script: str, answer: dict[str, Any], checkpoint: str, seed: int) -> None:
    total = torch.cuda.get_device_properties(0).total_memory
    torch.cuda.set_per_process_memory_fraction(runner.cap_fraction(answer["allocator_cap_bytes"], total), 0)
    model = runner.load_esmfold(torch, {"weights": checkpoint} if script == "checkpoint" else {}, DEVICE)
    model.trunk.set_chunk_size(answer["chunk_size"] or None)
    lengths, kept = [answer["seq_len"]], []
    if script == "warm-up":
        fold(model, 64)
    elif script == "keep-results":
        kept += [fold(model, 100), fold(model, 150)]
    elif script == "stream":
        draw = random.Random(seed)
        lengths += [draw.randint(SHORTEST, answer["seq_len"]) for _ in range(STREAM_INPUTS - 1)]
        draw.shuffle(lengths)
    for length in lengths:
        kept = [fold(model, length)]  # the results before it live until this one is there
    torch.cuda.synchronize()


def forked(jobs: list[Callable[[], None]], at_once: int) -> collections.Counter[str]:
    outcomes: collections.Counter[str] = collections.Counter()
    running = 0
    while jobs or running:
        if not jobs or running == at_once:
            outcomes[OUTCOMES.get(os.waitstatus_to_exitcode(os.wait()[1]), "error")] += 1
            running -= 1
            continue
        work, running = jobs.pop(), running + 1
        if os.fork() == 0:
            code = 1
            try:
                work()
                code = 0
            except torch.cuda.OutOfMemoryError:
                code = 3
            except Exception:  # noqa: BLE001  it is counted as an error
                traceback.print_exc()
            finally:
                os._exit(code)
    return outcomes


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--fleetctl", default="fleetctl")
    parser.add_argument("--at-once", type=int, default=7, help="the most runs at a time")
    args = parser.parse_args()
    card = os.environ.get("CUDA_VISIBLE_DEVICES", "0").split(",")[0]
    gpu, driver, free_mib = subprocess.check_output(
        ["nvidia-smi", "-i", card, "--query-gpu=name,driver_version,memory.free", "--format=csv,noheader,nounits"], text=True).strip().split(", ")
    importlib.import_module("transformers.models.esm.modeling_esmfold")  # once, before the forks
    torch.set_grad_enabled(False)
    failed = False
    with tempfile.TemporaryDirectory() as checkpoint:
        if not forked([lambda: runner.load_esmfold(torch, {}, DEVICE).save_pretrained(checkpoint)], 1)["pass"]:
            print("margin.py: no checkpoint was written, so the runs that load it will count as errors", file=sys.stderr)
        for script, runs in RUNS.items():
            for length, chunk in CELLS:
                lengths = f"{SHORTEST}..{length}" if script == "stream" else str(length)
                answer = json.loads(subprocess.check_output([args.fleetctl, "quota", "recommend", "--json", "--origin=measured",
                                                             f"--gpu={gpu}", f"--driver={driver}", f"--seq-len={lengths}", f"--chunk-size={chunk}"]))
                at_once = max(1, min(args.at_once, (int(free_mib) << 20) // answer["card_bytes"]))
                outcomes = forked([functools.partial(job, script, answer, checkpoint, seed) for seed in range(runs)], at_once)
                failed = failed or outcomes["pass"] < runs
                asked = {key: answer.get(key) for key in ("chunk_size", "survive_bytes", "allocator_cap_bytes", "borrowed_for")}
                print(json.dumps({"script": script, "seq_len": lengths, **outcomes, **asked, "gpu": gpu, "driver": driver, "torch": torch.__version__}), flush=True)
    return int(failed)


if __name__ == "__main__":
    sys.exit(main())
