"""Sweeps of a script, whose runs must be forked from a warm interpreter. Only a real driver shows that they can be.

To try them on a virtual GPU: jobs_forks.py FLEETCTL.
"""
from __future__ import annotations

import functools
import json
import pathlib
import shlex
import sys
import tempfile

from harness import MIB, Context, Job, Result

MATRIX = """{apiVersion: oomfleet/v1, name: forks, workload: {command: encode},
  axes: {seq_len: [256, 384, 512], batch: 16}, search: {checks: 0}}
"""
SCRIPT = """import sys, torch, library
layer = torch.nn.TransformerEncoderLayer(1024, nhead=16, batch_first=True).cuda().eval()
with torch.no_grad():
    layer(torch.randn(16, int(sys.argv[1]), 1024, device="cuda"))
"""
# What the script's installed library does when it is imported. Neither makes torch.cuda.is_initialized() true.
LIBRARIES = {
    "an import asks for a GPU": "import torch\nassert torch.cuda.is_available()\n",
    "an import starts the driver": "import ctypes\nassert ctypes.CDLL('libcuda.so.1').cuInit(0) == 0\n",
}


def sweep(ctx: Context, name: str, agent: str) -> Result:
    folder = ctx.folder(name)
    packages = folder / "site-packages"
    packages.mkdir()
    (packages / "library.py").write_text(LIBRARIES[name])
    (folder / "encode.py").write_text(SCRIPT)
    (folder / "matrix.yaml").write_text(MATRIX)

    data = ctx.folder(name + " data")
    words = [ctx.fleetctl, "dev", *shlex.split(agent), "--python", ctx.python, "--submit", "matrix.yaml", "--json"]
    words += ["--command", "encode=python encode.py {seq_len}", "--data-dir", str(data)]
    done = ctx.shell(f"cd {shlex.quote(str(folder))}; PYTHONPATH={shlex.quote(str(packages))} {shlex.join(words)}")
    if done.returncode:
        return Result(name, "error", details={"output": done.stderr[-1500:]})

    status = json.loads(done.stdout)
    problem = status.get("fresh_because") or find_problem((data / "logs" / "agent-0.log").read_text())
    if problem:
        return Result(name, "error", details={"output": "its runs were not forked: " + problem})
    boundaries = [cell["boundary_bytes"] // MIB for cell in status["cells"]]
    return Result(name, "fits", details={"boundaries_mib": boundaries})


def find_problem(log: str) -> str:
    """A sweep that has never tried a fork gives no reason for its fresh runs."""
    if "started a warm interpreter" not in log:
        return "the agent started no warm interpreter"
    return next((line for line in log.splitlines() if "a forked run does not count" in line), "")


def jobs(ctx: Context, agent: str = "--agent gpu") -> list[Job]:
    return [Job(name, functools.partial(sweep, ctx, name, agent), 2000, alone=True) for name in LIBRARIES]


def rehearse(fleetctl: str) -> int:
    with tempfile.TemporaryDirectory() as scratch:
        ctx = Context(str(pathlib.Path(fleetctl).resolve()), pathlib.Path(scratch))
        results = [job.run() for job in jobs(ctx, "--agent virtual --gpu 'RTX 5090'")]
    print(*results, sep="\n")
    return int(not all(isinstance(result, Result) and result.outcome == "fits" for result in results))


if __name__ == "__main__":
    sys.exit(rehearse(sys.argv[1]))
