"""Fits ESMFold's time model. time.go evaluates the same formula and explains the terms."""

import math

from templates import Run

# Seconds. The fit starts here.
GUESS = {"start": 0.04, "residue": 1e-5, "residue_float32": 1e-4, "pair": 1e-7, "pass": 0.05, "launch": 5e-3, "launch_chunk": 1e-3,
         "block_residue": 2e-6, "block_pair": 7e-8, "block_triple": 1e-10, "block_chunk": 1e-4}


def predict_seconds(c: dict[str, float], run: Run) -> float:
    length, residues = run["seq_len"], run["seq_len"] * run["batch"]
    chunks = math.ceil(residues / run["chunk"]) if run["chunk"] else 1
    python = c["launch"] + chunks * c["launch_chunk"]
    gpu = residues * (c["block_residue"] + length * (c["block_pair"] + length * c["block_triple"])) + chunks * c["block_chunk"]
    per_residue = c["residue_float32" if run["params"]["stem"] == "float32" else "residue"]
    return c["start"] + residues * (per_residue + length * c["pair"]) + run["passes"] * (c["pass"] + run["blocks"] * (python**8 + gpu**8) ** (1 / 8))


def fit_times(runs: list[Run]) -> dict[str, float]:
    """Least squares of the relative errors, by changing one coefficient at a time in ever smaller steps."""
    def sum_errors(c: dict[str, float]) -> float:
        return sum(math.log(predict_seconds(c, run) / run["seconds"]) ** 2 for run in runs)

    best = GUESS
    for step in range(200):
        factor = 1 + 0.3 * 0.97**step
        for name in GUESS:
            best = min([best | {name: best[name] * f} for f in (1, factor, 1 / factor)], key=sum_errors)
    return {name: float(f"{value:.4g}") for name, value in best.items()}
