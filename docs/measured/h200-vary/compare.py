"""Compares `fleetctl measure --vary --certify` with doubling the batch until it fails and then bisecting.

Usage: compare.py FLEETCTL CHECKOUTS OUTPUT. CHECKOUTS holds clones of the repositories in SCRIPTS.
Both methods get the allocator cap that an RTX 5090 leaves. The six searches run side by side on one
GPU of 141 GB, so every run is slower than it would be alone. Results go to OUTPUT/runs.jsonl.
"""

import contextlib
import json
import os
import shutil
import subprocess
import sys
import threading
import time
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from dataclasses import dataclass
from pathlib import Path

CAP = "31300MiB"  # 32060 MiB usable, less 760 for the CUDA context and libraries


@dataclass
class Script:
    name: str
    folder: str
    command: str
    gib_per_sample: float  # a generous guess, only to keep the runs from crowding each other


SCRIPTS = [
    # github.com/karpathy/nanoGPT
    Script("nanogpt", "nanoGPT", "bench.py --real_data=False --compile=False --batch_size={batch}", 1.2),
    # github.com/pytorch/examples
    Script(
        "lstm",
        "examples/word_language_model",
        "main.py --accel --dry-run --epochs 1 --data short --emsize 650 --nhid 650 --bptt 512 --batch_size {batch}",
        0.2,
    ),
    # github.com/ROCm/pytorch-micro-benchmarking
    Script(
        "resnet152",
        "pytorch-micro-benchmarking",
        "micro_benchmarking_pytorch.py --network resnet152 --iterations 1 --output-dir . --batch-size {batch}",
        0.2,
    ),
]

fleetctl, checkouts, output = (Path(word).resolve() for word in sys.argv[1:4])
free_gib = 139.0
memory_freed = threading.Condition()
writing = threading.Lock()


@contextlib.contextmanager
def book_memory(gib: float) -> Iterator[None]:
    global free_gib
    with memory_freed:
        memory_freed.wait_for(lambda: free_gib >= gib)
        free_gib -= gib
    try:
        yield
    finally:
        with memory_freed:
            free_gib += gib
            memory_freed.notify_all()


def report(script: Script, method: str, **fields: object) -> None:
    line = json.dumps({"script": script.name, "method": method, **fields})
    with writing, (output / "runs.jsonl").open("a") as file:
        print(line, file=file)
        print(line, flush=True)


def copy_checkout(script: Script, method: str) -> Path:
    """Gives each search a folder of its own, since the scripts write files."""
    folder = output / f"{script.name}-{method}"
    shutil.copytree(checkouts / script.folder, folder)
    if script.name == "lstm":  # a smaller corpus, so that reading it does not dominate
        text = (folder / "data/wikitext-2/test.txt").read_text()
        (folder / "short").mkdir()
        for part, length in ("train", len(text)), ("valid", 5000), ("test", 5000):
            (folder / f"short/{part}.txt").write_text(text[:length])
    return folder


def run_fleetctl(arguments: str, command: str, folder: Path) -> subprocess.CompletedProcess[str]:
    words = [str(fleetctl), *arguments.split(), "--", sys.executable, *command.split()]
    return subprocess.run(words, cwd=folder, capture_output=True, text=True, env=os.environ | {"OMP_NUM_THREADS": "2"}, check=False)


def predict(script: Script) -> None:
    folder = copy_checkout(script, "vary")
    with book_memory(32):
        began = time.monotonic()
        done = run_fleetctl(f"measure --json --vary batch=2,4,6 --certify --cap {CAP}", script.command, folder)
    if done.returncode != 0:
        report(script, "vary", error=done.stderr[-1000:])
        return
    answer = json.loads(done.stdout)
    runs = answer["runs"] + answer["certified"]["runs"]
    for run in runs:
        report(script, "vary", batch=run["value"], passed=run["outcome"] == "passed", seconds=round(run["seconds"], 1))
    report(
        script,
        "vary",
        predicted=answer["certified"]["predicted"],
        largest=answer["largest"],
        runs=len(runs),
        gpu_seconds=round(sum(run["seconds"] for run in runs), 1),
        wall_seconds=round(time.monotonic() - began, 1),
    )


def bisect(script: Script) -> None:
    folder = copy_checkout(script, "bisect")
    fits, fails, batch = 0, 0, 2
    seconds: list[float] = []
    while fails != fits + 1:
        with book_memory(min(32, 2 + batch * script.gib_per_sample)):
            began = time.monotonic()
            done = run_fleetctl(f"run --cap {CAP}", script.command.format(batch=batch), folder)
            seconds.append(time.monotonic() - began)
        if done.returncode != 0 and "out of memory" not in done.stderr:
            report(script, "bisect", batch=batch, error=done.stderr[-1000:])
            return
        report(script, "bisect", batch=batch, passed=done.returncode == 0, seconds=round(seconds[-1], 1))
        fits, fails = (batch, fails) if done.returncode == 0 else (fits, batch)
        batch = (fits + fails) // 2 if fails else 2 * batch
    report(script, "bisect", largest=fits, runs=len(seconds), gpu_seconds=round(sum(seconds), 1))


output.mkdir(parents=True)
subprocess.run([sys.executable, "-c", "import torchvision"], check=True)  # the first import is slow, and belongs to neither
with ThreadPoolExecutor(2 * len(SCRIPTS)) as pool:
    for search in [pool.submit(method, script) for script in SCRIPTS for method in (predict, bisect)]:
        search.result()
