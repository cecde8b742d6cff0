"""Records and times the built-in workloads on this machine's GPU, which needs 130 GiB: record.py FOLDER.

Each run is one JSON line. Its "use" says what it is for:

  template  derive.py builds a memory model from it; the turns of its loops are marked
  check     held out: the Go tests compare the model with it
  time      the GPU did nothing else; derive.py fits the time model to it

In "ops" a positive number allocates so many bytes, and -n frees the n-th latest allocation. All weights are loaded, but most
runs execute only the first few of the trunk's 48 identical blocks. It needs Python 3.11, and agent/runner on PYTHONPATH.
"""

import gc
import itertools
import json
import multiprocessing
import random
import sys
import time
from collections.abc import Iterable, Iterator
from dataclasses import asdict, dataclass
from pathlib import Path
from typing import Any

import runner
import torch
from transformers.models.esm import modeling_esmfold
from transformers.models.esm.openfold_utils import chunk_utils, rigid_utils
from transformers.models.esmfold2 import modeling_esmfold2, protein_utils

DEVICE = "cuda:0"
ALL_RESIDUES = "ACDEFGHIKLMNPQRSTVWY"
CHECK_SECONDS = 32  # no further random run starts after this


@dataclass
class Run:
    use: str
    seq_len: int
    batch: int = 1
    chunk: int = 0
    passes: int = 3
    blocks: int = 3
    residues: str = ""  # repeated to the length. ESMFold's batch is then padded, and a check goes through infer()


class Recorder:
    """Loads one model and records runs of it as if each were the first of its process."""

    def __init__(self, workload: str, params: dict[str, str]) -> None:
        self.workload, self.params, self.run = workload, params, Run("load", 0)
        self.start_recording()
        if workload == "esmfold":
            self.model = runner.load_esmfold(torch, params, DEVICE)
            blocks = self.model.trunk.blocks
        else:
            self.model = runner.load_esmfold2(torch, params, DEVICE, 64)
            blocks = self.model.folding_trunk.layers
        self.load = self.stop_recording()
        self.buffers = {name for name, _ in self.model.named_buffers()}
        whole = list(blocks)
        blocks.__class__ = type("Blocks", (type(blocks),), {"__iter__": lambda _: self.mark_turns("blocks", whole[:self.run.blocks])})
        self.chunked = [m for m in self.model.modules() if getattr(m, "chunk_size", None)] if workload == "esmfold2" else [self.model.trunk]
        for module in (modeling_esmfold, chunk_utils, modeling_esmfold2):
            module.range = self.mark_range

    def mark_range(self, *args: int) -> Iterable[int]:
        """Stands in for range() in the models' modules, to see their loops over passes and chunks."""
        caller, turns = sys._getframe(1).f_code.co_qualname, range(*args)  # type: ignore[attr-defined]
        if caller in ("EsmFoldingTrunk.forward", "EsmFold2Model._run_trunk_loops"):
            return self.mark_turns("passes", turns)
        if caller == "chunk_layer" or len(args) == 3 and turns.step == self.run.chunk:
            return self.mark_turns("chunks", turns)
        return turns

    def mark_turns(self, loop: str, turns: Iterable[Any]) -> Iterator[Any]:
        for i, turn in enumerate(turns):
            self.mark("turn" if i else loop)
            yield turn
        self.mark("end")

    def mark(self, what: str) -> None:
        if self.run.use == "template":
            self.marks.append((count_ops() - self.ops_before, what))

    def start_recording(self) -> None:
        torch.cuda.init()
        torch.cuda.memory._record_memory_history(enabled="all", context=None, stacks="python", max_entries=runner.MAX_TRACE_ENTRIES)
        self.ops_before = count_ops()
        self.marks: list[tuple[int, str]] = []

    def stop_recording(self) -> dict[str, Any]:
        count, events = count_ops() - self.ops_before, torch.cuda.memory._snapshot()["device_traces"][0]
        torch.cuda.memory._record_memory_history(enabled=None)
        ops, number, allocations = [], {}, 0
        for e in [e for e in events if e["action"] in ("alloc", "free_requested")][-count:]:
            if e["action"] == "alloc":
                ops.append(e["size"])
                number[e["addr"]], allocations = allocations, allocations + 1
            else:
                ops.append(number.pop(e["addr"]) - allocations)
        segments = [(e["addr"], e["size"]) for e in events if e["action"] == "segment_alloc" and self.run.use == "load"]
        return {"ops": ops, "marks": self.marks, "segments": segments}

    def drop_caches(self) -> None:
        """Frees what the first run of a process allocates for good."""
        for name, _ in list(self.model.named_buffers()):
            if name not in self.buffers:
                owner, _, leaf = name.rpartition(".")
                delattr(self.model.get_submodule(owner), leaf)
        for function in vars(rigid_utils).values():
            if hasattr(function, "cache_clear"):
                function.cache_clear()
        torch._C._cuda_clearCublasWorkspaces()
        gc.collect()

    def fold(self, run: Run, protein: str) -> Any:
        if self.workload == "esmfold2":
            return self.model.infer_protein(protein, num_loops=run.passes - 1, num_diffusion_samples=run.batch)
        if protein and run.use == "check":
            return self.model.infer([protein[i:] for i in range(run.batch)])
        self.input = torch.randint(0, 20, (run.batch, run.seq_len), device=DEVICE)
        mask = torch.ones_like(self.input)
        if protein:
            mask[1:, -1].zero_()
        return self.model(self.input, attention_mask=mask, num_recycles=run.passes - 1)

    def measure(self, run: Run) -> dict[str, Any]:
        self.run, self.input, result = run, None, asdict(run)
        for module in self.chunked:
            module.chunk_size = run.chunk or None
        protein = "".join(itertools.islice(itertools.cycle(run.residues), run.seq_len))
        if self.workload == "esmfold2":
            result["atoms"] = protein_utils.prepare_protein_features(protein)["ref_pos"].shape[1]
        recorded = run.use != "time" or run.batch * run.seq_len**2 > 250_000  # recording slows a run that waits for Python
        if recorded:
            self.drop_caches()
            self.start_recording()
        began = time.monotonic()
        output = self.fold(run, protein)
        torch.cuda.synchronize()
        if run.use == "time":
            result["seconds"] = round(time.monotonic() - began, 4)
            free, total = torch.cuda.mem_get_info()
            result["outside"] = total - free - torch.cuda.memory_reserved()
        if recorded:
            result |= self.stop_recording()
        del output
        return result


def count_ops() -> int:
    counts = torch.cuda.memory_stats_as_nested_dict()["allocation"]["all"]
    return counts["allocated"] + counts["freed"]


def record_runs(path: Path, workload: str, params: dict[str, str], runs: Iterable[Run]) -> None:
    torch.set_grad_enabled(False)
    torch.set_num_threads(1)
    recorder = Recorder(workload, params)
    gc.freeze()
    with path.open("w") as out:
        subject = {"workload": workload, "params": params}
        print(json.dumps(subject | {"use": "load"} | recorder.load), file=out, flush=True)
        for run in runs:
            print(json.dumps(subject | recorder.measure(run)), file=out, flush=True)
            torch.cuda.empty_cache()


def list_templates(workload: str, batched: bool, padded: bool = False) -> Iterator[Run]:
    """Four runs of each code path: no chunks, three chunks, and three of which the last has one row."""
    for length, batch, residues in ((131, 3, "W"), (137, 5, "L"), (149, 7, "A"), (163, 3, "R")):
        batch = batch if batched else 1
        rows = length * batch if workload == "esmfold" else length
        for chunk in (0, rows // 3 + 8, rows // 2):
            yield Run("template", length, batch, chunk, residues=residues if workload == "esmfold2" or padded else "")


def draw_checks(workload: str, batched: bool, seed: int, deadline: float) -> Iterator[Run]:
    draw = random.Random(seed)
    while time.monotonic() < deadline:
        length = int(2 ** draw.uniform(0, 7)) if draw.random() < 0.4 else draw.randint(100, 280 if batched else 560)
        batch = draw.randint(2, max(2, min(48, 200_000 // length**2))) if batched else 1
        residues = draw.choice(["G", "W", "LS", ALL_RESIDUES]) if workload == "esmfold2" else ""
        yield Run("check", length, batch, draw.choice([0, 16, 32, 64, 128]), draw.choice([1, 1, 2, 5]), draw.choice([1, 2, 4]), residues)


def list_timings() -> Iterator[tuple[str, dict[str, str], list[Run]]]:
    """The first run of each list loads the kernels."""
    whole = [(20, 1, 0), (40, 64, 0), (100, 16, 0), (167, 7, 0), (203, 1, 0), (301, 3, 0), (333, 1, 0), (397, 2, 0), (537, 1, 0), (537, 1, 128),
             (733, 1, 128), (512, 1, 32), (128, 1, 0), (384, 1, 0), (150, 1, 64), (275, 1, 32), (275, 1, 0), (90, 8, 64), (200, 1, 16), (110, 4, 0)]
    large = [(1025, 1, 64), (1069, 1, 128), (1200, 1, 128), (901, 1, 0), (1501, 1, 32), (2049, 1, 128), (100, 150, 0), (611, 4, 64), (30, 600, 0)]
    yield "esmfold", {"stem": "float16"}, [
        Run("check", 1), Run("check", 200, 2), *(Run("time", *shape, 1, 48) for shape in whole), Run("time", 128, 1, 0, 4, 48), Run("time", 384, 1, 0, 3, 48),
        *(Run("time", *shape, 1, 2) for shape in [(128, 1, 0), (733, 1, 128), *large]), Run("time", 1069, 1, 128, 2, 4), Run("time", 2900, 1, 64, 1, 1),
        *(Run("check", *shape, 4, 2, ALL_RESIDUES) for shape in [(100, 10, 0), (250, 4, 64), (450, 1, 64), (600, 1, 128)])]
    yield "esmfold2", {"dtype": "bfloat16"}, [Run("check", 100, 2, residues="W"), *(Run("time", *shape, ALL_RESIDUES) for shape in [
        (100, 1, 64, 4, 48), (100, 1, 0, 1, 48), (250, 1, 64, 1, 48), (400, 1, 64, 4, 48), (520, 1, 0, 1, 48), (200, 32, 64, 1, 2), (350, 32, 64, 1, 2),
        (700, 1, 64, 1, 48), (600, 5, 128, 1, 2), (1001, 1, 64, 2, 2), (1500, 1, 64, 1, 2)])]
    yield "esmfold", {"stem": "float32"}, [Run("check", 200, 2), Run("time", 100, 16, 0, 1, 48), Run("time", 40, 64, 0, 1, 48), Run("time", 1200, 1, 128, 1, 2)]
    yield "esmfold2", {"dtype": "float32"}, [Run("check", 100, 2, residues="W"), *(Run("time", *shape, ALL_RESIDUES) for shape in [
        (300, 1, 64, 1, 48), (200, 8, 64, 1, 2), (700, 1, 64, 1, 2)])]


def main(folder: Path) -> None:
    folder.mkdir(parents=True, exist_ok=True)
    gc.freeze()
    numbers, deadline = itertools.count(), time.monotonic() + CHECK_SECONDS

    def start(workload: str, params: dict[str, str], *runs: Iterable[Run]) -> Any:
        process = multiprocessing.get_context("fork").Process(
            target=record_runs, args=(folder / f"{next(numbers):02}.jsonl", workload, params, itertools.chain(*runs)))
        process.start()
        return process

    side_by_side = [("esmfold", {"stem": "bfloat16"}, True), ("esmfold", {"stem": "float32"}, True), ("esmfold2", {"dtype": "bfloat16"}, True),
                    ("esmfold2", {"dtype": "float32"}, True), ("esmfold", {"stem": "float16", "convert": "gpu"}, False),
                    ("esmfold2", {"dtype": "bfloat16"}, False)]
    processes = []
    for seed, (workload, params, with_templates) in enumerate(side_by_side):
        templates = [list_templates(workload, batched) for batched in (False, True) if with_templates]
        if with_templates and workload == "esmfold":
            templates.append(list_templates(workload, batched=True, padded=True))
        checks = zip(*(draw_checks(workload, batched, 2 * seed + batched, deadline) for batched in (False, True)))
        processes.append(start(workload, params, *templates, itertools.chain.from_iterable(checks)))
    for process in processes:
        process.join()
    for workload, params, runs in list_timings():
        processes.append(start(workload, params, runs))
        processes[-1].join()
    if any(process.exitcode for process in processes):
        sys.exit("some runs failed; see above")


if __name__ == "__main__":
    main(Path(sys.argv[1]))
