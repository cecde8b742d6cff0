"""Prints the peak host memory of a plan's fold.py while it loads a checkpoint, without cached file pages.

    plan_host_memory.py PLAN CHECKPOINT

"plan_model.py published CHECKPOINT" writes a checkpoint of the published size and format. No GPU is needed.
"""
import re
import subprocess
import sys
import time
from pathlib import Path

# The forward pass that ends load_model runs on the GPU, so it is left out here.
LOAD = """import sys
sys.path.insert(0, sys.argv[1])
import fold
fold.transformers.EsmForProteinFolding.forward = lambda *args, **kwargs: None
model = fold.load_model(sys.argv[2], "cpu")
print(f"loaded {sum(p.nbytes for p in model.parameters()) / 2**30:.2f} GiB of weights")
"""

if __name__ == "__main__":
    peak_kib = 0
    with subprocess.Popen([sys.executable, "-c", LOAD, *sys.argv[1:]]) as child:
        while child.poll() is None:
            status = Path(f"/proc/{child.pid}/status").read_text()
            peak_kib = max(peak_kib, sum(map(int, re.findall(r"Rss(?:Anon|Shmem):\s*(\d+)", status))))
            time.sleep(0.02)
    print(f"peak {peak_kib / 2**20:.2f} GiB")
    sys.exit(child.returncode)
