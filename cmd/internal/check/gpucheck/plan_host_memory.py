"""Runs a plan's fold.py, and prints its peak host memory with and without mapped files.

    plan_host_memory.py PLAN CHECKPOINT

"plan_model.py published CHECKPOINT" writes a checkpoint of the published size and format.
Without a GPU, start this below "fleetctl internal virtual --gpu NAME --no-values --".
"""
import re
import subprocess
import sys
import time
from pathlib import Path


def sum_gib(status: str, kinds: str) -> float:
    return sum(map(int, re.findall(rf"Rss(?:{kinds}):\s*(\d+)", status))) / 2**20


if __name__ == "__main__":
    peak = peak_with_files = 0.0
    with subprocess.Popen([sys.executable, f"{sys.argv[1]}/fold.py", "--model", sys.argv[2]]) as child:
        while child.poll() is None:
            status = Path(f"/proc/{child.pid}/status").read_text()
            peak = max(peak, sum_gib(status, "Anon|Shmem"))
            peak_with_files = max(peak_with_files, sum_gib(status, "Anon|Shmem|File"))
            time.sleep(0.02)
    print(f"peak {peak:.2f} GiB, or {peak_with_files:.2f} GiB with the pages of mapped files")
    sys.exit(child.returncode)
