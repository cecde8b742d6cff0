"""A sweep of a shortened training job, which runs in a sandbox. Only a real driver shows that CUDA works in there.

To try it on a virtual GPU: jobs_sandbox.py FLEETCTL.
"""
from __future__ import annotations

import functools
import json
import pathlib
import shlex
import sys
import tempfile

from harness import MIB, Context, Job, Result

NAME = "a shortened job leaves its checkpoint alone"
MATRIX = """{apiVersion: oomfleet/v1, name: sandbox, workload: {command: train},
  axes: {seq_len: [256, 384, 512], batch: 16}, search: {checks: 0}}
"""
COMMAND = "train=python train.py --length {seq_len} --steps 1000 sweep: --steps 3"
SCRIPT = """import argparse, torch
parser = argparse.ArgumentParser()
parser.add_argument("--length", type=int)
parser.add_argument("--steps", type=int)
args = parser.parse_args()
layer = torch.nn.TransformerEncoderLayer(1024, nhead=16, batch_first=True).cuda()
optimizer = torch.optim.AdamW(layer.parameters())
for _ in range(args.steps):
    layer(torch.randn(16, args.length, 1024, device="cuda")).mean().backward()
    optimizer.step()
    optimizer.zero_grad()
torch.save(layer.state_dict(), "model.pt")
"""
CHECKPOINT = b"the result of a whole run"


def sweep(ctx: Context, agent: str) -> Result:
    folder = ctx.folder(NAME)
    (folder / "train.py").write_text(SCRIPT)
    (folder / "matrix.yaml").write_text(MATRIX)
    (folder / "model.pt").write_bytes(CHECKPOINT)

    words = [ctx.fleetctl, "dev", *shlex.split(agent), "--python", ctx.python, "--submit", "matrix.yaml", "--json"]
    done = ctx.shell(f"cd {shlex.quote(str(folder))}; {shlex.join([*words, '--command', COMMAND])}")
    if done.returncode:
        return Result(NAME, "error", details={"output": done.stderr[-1500:]})
    if (folder / "model.pt").read_bytes() != CHECKPOINT:
        return Result(NAME, "error", details={"output": "the sweep has overwritten model.pt"})

    status = json.loads(done.stdout)
    if status.get("fresh_because"):
        return Result(NAME, "error", details={"output": "its runs were not forked: " + status["fresh_because"]})
    boundaries = [cell["boundary_bytes"] // MIB for cell in status["cells"]]
    return Result(NAME, "fits", details={"boundaries_mib": boundaries})


def jobs(ctx: Context) -> list[Job]:
    return [Job(NAME, functools.partial(sweep, ctx, "--agent gpu"), 3000, alone=True)]


def rehearse(fleetctl: str) -> int:
    with tempfile.TemporaryDirectory() as scratch:
        ctx = Context(str(pathlib.Path(fleetctl).resolve()), pathlib.Path(scratch))
        result = sweep(ctx, "--agent virtual --gpu 'RTX 5090'")
    print(result)
    return int(result.outcome != "fits")


if __name__ == "__main__":
    sys.exit(rehearse(sys.argv[1]))
