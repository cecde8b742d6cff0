"""Save a pilot Monte Carlo run as JSON, then size the main run from the saved report."""
import json
import math
import tempfile
from pathlib import Path

import torch

torch.manual_seed(5)


def payoffs(paths):
    noise = torch.randn(paths, 128, device="cuda")
    walk = noise.cumsum(1)
    return (walk[:, -1] / math.sqrt(128)).clamp(min=0)


def pilot(path):
    sample = payoffs(10000)
    path.write_text(json.dumps({"mean": sample.mean().item(), "std": sample.std().item()}))


def price(path, standard_error=0.0005):
    report = json.loads(path.read_text())
    paths = max(10000, math.ceil((report["std"] / standard_error) ** 2))
    print("paths", paths, "price", payoffs(paths).mean().item())


with tempfile.TemporaryDirectory() as folder:
    report_path = Path(folder) / "pilot.json"
    pilot(report_path)
    price(report_path)
