"""A job that holds memory of its card on the pretend driver, and waits while the file "gate" exists."""

import fcntl
import os
import sys
import time
from pathlib import Path

import torch

machine = Path(os.environ["LD_LIBRARY_PATH"])
card = os.environ["CUDA_VISIBLE_DEVICES"].split("-")[1].removeprefix("a")
mib = int(sys.argv[1])
tensor = torch.hold(mib)
with (machine / f"card-{card}" / f"run-{os.getpid()}-{time.time_ns()}").open("w") as holder:
    print(Path("/proc/self/ns/pid").stat().st_ino, os.getpid(), 500 + mib, file=holder, flush=True)
    fcntl.flock(holder, fcntl.LOCK_EX)
    while (machine / "gate").exists():
        time.sleep(0.1)
