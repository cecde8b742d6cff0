"""An ESMFold script as users write it, with random weights. It sets no cap, and prints what it used as JSON."""
from __future__ import annotations

import argparse
import collections
import importlib
import json
import random
import sys
from typing import Any

import torch
from harness import MIB, RUNNER
from transformers import EsmForProteinFolding

sys.path.insert(0, str(RUNNER))
runner = importlib.import_module("runner")


def load_model(line: str, name: str) -> Any:
    """Runs the line that fleetctl prints. The model starts without storage, so cuda() allocates as usual but copies nothing."""
    with torch.device("meta"):
        model = EsmForProteinFolding(runner.esmfold_config(name)).float()  # as the published checkpoint loads
    model.cuda = lambda: model.to_empty(device="cuda")
    exec(line, {"model": model, "torch": torch, "from_pretrained": lambda *_: model})  # noqa: S102
    for parameter in model.parameters():
        parameter.data.normal_(0, 0.02)
    runner.fill_buffers(model, torch, "cuda")
    return model.eval()


def make_batches(lengths: list[int], size: int, max_tokens: int) -> list[list[int]]:
    if not max_tokens:
        return [lengths[i:i + size] for i in range(0, len(lengths), size)]
    batches: list[list[int]] = []
    for length in sorted(lengths):
        if not batches or sum(batches[-1]) + length > max_tokens:
            batches.append([])
        batches[-1].append(length)
    return batches


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("lengths", type=int, nargs="+")
    parser.add_argument("--load", required=True, help="Python that puts `model` on the GPU")
    parser.add_argument("--model", default="esmfold_v1")
    parser.add_argument("--recycles", type=int, default=1)
    parser.add_argument("--batch", type=int, default=1)
    parser.add_argument("--max-tokens-per-batch", type=int, default=0)
    parser.add_argument("--keep-results", type=int, default=1)
    parser.add_argument("--empty-cache", action="store_true")
    args = parser.parse_args()
    model = load_model(args.load, args.model)
    model.trunk.config.max_recycles = args.recycles + 1  # infer() takes the number of passes from here
    kept: collections.deque[Any] = collections.deque(maxlen=0 if args.empty_cache or args.max_tokens_per_batch else args.keep_results)
    for batch in make_batches(args.lengths, args.batch, args.max_tokens_per_batch):
        kept.append(model.infer(["".join(random.choices("ACDEFGHIKLMNPQRSTVWY", k=n)) for n in batch]))
        torch.cuda.synchronize()
        if args.empty_cache:
            torch.cuda.empty_cache()
    stats = torch.cuda.memory_stats()
    limit = torch.cuda.get_per_process_memory_fraction(0) * torch.cuda.get_device_properties(0).total_memory
    print(json.dumps({"cap_in_force_mib": round(limit / MIB), "peak_allocated_mib": stats["allocated_bytes.all.peak"] // MIB,
                      "peak_reserved_mib": stats["reserved_bytes.all.peak"] // MIB, "retries": stats["num_alloc_retries"], "torch": torch.__version__}))


if __name__ == "__main__":
    main()
