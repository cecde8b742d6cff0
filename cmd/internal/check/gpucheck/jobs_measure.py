"""Measures each job once, then starts it afresh with the line that `fleetctl measure` printed.

If $PUBLIC_SCRIPTS names a folder with checkouts of pytorch/examples, karpathy/nanoGPT and
huggingface/pytorch-image-models, six of their scripts run too, unchanged, on random data.
"""
from __future__ import annotations

import os
import pathlib
import random
import re
import shlex
import shutil
import struct
from concurrent import futures

from harness import HERE, Context, Job, Result

AT_ONCE = 3  # so that every job fits a card of 32 GB


def read_screen(screen: str) -> tuple[str, int, int]:
    """Returns the command that measure printed, its cap, and the boundary. The command may follow some lines of advice."""
    line = re.search(r"(?m)^(?:next)? +(.*fleetctl run --cap (\d+)MiB .*)", screen)
    boundary = re.search(r"(?m)^boundary +\D*(\d+)", screen)
    if not line or not boundary:
        raise RuntimeError(screen[-3000:])
    return line[1], int(line[2]), int(boundary[1])


def make_job(ctx: Context, name: str, arguments: str, mib: int, runs: int = 3) -> Job:
    """arguments follow `fleetctl measure`; mib is roughly what one run takes."""
    def start_in(seed: int) -> str:
        folder = shlex.quote(str(ctx.folder(name)))
        return (f"mkdir -p {folder}/{seed}; cd {folder}/{seed}; find .. -maxdepth 1 -name '[a-z]*' -exec ln -s {{}} . ';'\n"
                f"export SEED={seed} TORCHINDUCTOR_CACHE_DIR={folder}/.compiled\n")

    def run() -> list[Result]:
        measured = ctx.shell(f"{start_in(2)}fleetctl measure {arguments}")
        if measured.returncode:
            raise RuntimeError(measured.stderr[-3000:])
        command, cap_mib, boundary_mib = read_screen(measured.stderr)
        with futures.ThreadPoolExecutor(AT_ONCE) as pool:
            fresh = pool.map(ctx.shell, [start_in(11 + i) + command for i in range(runs)])
            results = [Result.of(f"{name}, run {i + 1}", process, cap_mib, boundary_mib) for i, process in enumerate(fresh)]
        results[0].details["answer"] = dict(re.findall(r"(?m)^(reserve|certified|warning|note) +(.*(?:\n {11}.*)*)", measured.stderr))
        return results

    return Job(name, run, mib * min(runs, AT_ONCE))


def write_random_data(data: pathlib.Path) -> None:
    """Writes words, tokens and digits where the public scripts look for their data sets."""
    rng, files = random.Random(1), {}
    for part in ("train", "valid", "test"):
        files[f"wikitext-2/{part}.txt"] = " ".join(f"w{rng.randrange(30000)}" for _ in range(20000)).encode()
    for part in ("train", "val"):
        files[f"openwebtext/{part}.bin"] = struct.pack("<50000H", *rng.choices(range(50257), k=50000))
    for part in ("train", "t10k"):
        files[f"MNIST/raw/{part}-images-idx3-ubyte"] = struct.pack(">4I", 2051, 2000, 28, 28) + rng.randbytes(2000 * 28 * 28)
        files[f"MNIST/raw/{part}-labels-idx1-ubyte"] = struct.pack(">2I", 2049, 2000) + bytes(rng.choices(range(10), k=2000))
    for name, content in files.items():
        (data / name).parent.mkdir(parents=True, exist_ok=True)
        (data / name).write_bytes(content)


def public_jobs(ctx: Context, root: pathlib.Path) -> list[Job]:
    found = []
    for name, source, arguments, mib in [
        ("nanoGPT compiled", "nanoGPT", "--certify -- python bench.py --batch_size=4", 6000),
        ("timm benchmark", "pytorch-image-models", "--certify -- python benchmark.py --model resnet50 --bench train -b 32 --amp --num-bench-iter 10", 6000),
        ("DCGAN", "examples/dcgan", "--certify -- python main.py --dataset fake --accel --niter 1", 2000),
        ("word Transformer", "examples/word_language_model", "-- python main.py --accel --model Transformer --epochs 1 --lr 1", 1500),
        ("MNIST", "examples/mnist", "-- python main.py --epochs 1", 1500),
        ("nanoGPT torchrun", "nanoGPT", ("-- python -m torch.distributed.run --standalone train.py --compile=False --n_layer=4 --batch_size=4 "
                                         "--max_iters=5 --eval_iters=2 --gradient_accumulation_steps=2"), 6000),
    ]:
        for script in (root / source).glob("*.py"):
            shutil.copy(script, ctx.folder(name))
        write_random_data(ctx.folder(name) / "data")
        found.append(make_job(ctx, name, arguments, mib))
    return found


def jobs(ctx: Context) -> list[Job]:
    script, public = f"python {shlex.quote(str(HERE / 'training.py'))}", os.environ.get("PUBLIC_SCRIPTS")
    return [
        *(public_jobs(ctx, pathlib.Path(public)) if public else []),
        make_job(ctx, "shuffled batches", f"-- {script} shuffled", 10000, runs=10),
        make_job(ctx, "gradient checkpointing", f"-- {script} checkpointed", 4000, runs=1),
        make_job(ctx, "cudnn.benchmark", f"--certify -- {script} convolutions", 4000, runs=1),
        make_job(ctx, "shrinks its batch", f"--certify -- {script} shrinking", 2000, runs=1),
    ]
