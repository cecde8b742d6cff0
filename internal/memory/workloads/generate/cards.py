"""Records a grid of runs of the built-in workloads on a virtual card: cards.py FOLDER. `make card-margins` calls it."""

import gc
import json
import multiprocessing
import sys
from pathlib import Path

import record
import runner
import torch

# Length, batch and chunk size.
GRID = {
    "esmfold": [(64, 1, 0), (256, 1, 0), (384, 1, 0), (600, 1, 0), (850, 1, 0), (1300, 1, 0), (200, 5, 0), (700, 1, 128)],
    "esmfold2": [(64, 1, 0), (300, 1, 0), (700, 1, 256), (1400, 1, 0), (200, 8, 0)],
}
PARAMS = {"esmfold": {"stem": "float16"}, "esmfold2": {"dtype": "bfloat16"}}


def record_grid(path: Path, workload: str) -> None:
    """Writes one JSON line for each run, with the operations of loading the model and of the run."""
    torch.set_grad_enabled(False)
    recorder = record.Recorder(workload, PARAMS[workload])
    runner.skip_values(torch, recorder.model.trunk if workload == "esmfold" else recorder.model.folding_trunk)
    gc.freeze()
    with path.open("w") as out:
        for shape in GRID[workload]:
            run = recorder.measure(record.Run("check", *shape, passes=2, blocks=2, residues="G" if workload == "esmfold2" else ""))
            print(json.dumps({"torch": torch.__version__, "shape": shape, "ops": recorder.load["ops"] + run["ops"]}), file=out)


if __name__ == "__main__":
    for name in GRID:
        process = multiprocessing.get_context("fork").Process(target=record_grid, args=(Path(sys.argv[1], f"{name}.jsonl"), name))
        process.start()
        process.join()
        if process.exitcode:
            sys.exit(f"{name} failed; see above")
