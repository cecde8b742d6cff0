"""ESMFold with random weights for jobs_plan.py. Needs agent/runner on PYTHONPATH.

    plan_model.py checkpoint|tiny FOLDER    saves a checkpoint, without a GPU
    plan_model.py published FOLDER          the same, as pytorch_model.bin like facebook/esmfold_v1
    plan_model.py baseline LENGTH...        folds one at a time in chunks of 64, and prints the seconds of each
"""
from __future__ import annotations

import sys
import time

import runner
import torch
from transformers import EsmForProteinFolding


def save_checkpoint(folder: str, tiny: bool, pickled: bool = False) -> None:
    config = runner.esmfold_config("esmfold_v1")
    config.esmfold_config.fp16_esm = False  # as published
    if tiny:
        config.update({"hidden_size": 32, "num_hidden_layers": 1, "num_attention_heads": 2, "intermediate_size": 32})
        vars(config.esmfold_config.trunk).update(num_blocks=1, sequence_state_dim=32, pairwise_state_dim=32)
        vars(config.esmfold_config.trunk.structure_module).update(num_blocks=1, sequence_dim=32, pairwise_dim=8, num_heads_ipa=2)
    with torch.device("meta"):
        model = EsmForProteinFolding(config)
    model.esm.half()
    model.to_empty(device="cpu")
    torch.manual_seed(0)
    # One pool of noise is much faster than 3.5 billion draws. A tiny model needs larger weights to depend on its input.
    noise = torch.randn(max(p.numel() for p in model.parameters()) + 10000) * (0.3 if tiny else 0.02)
    for i, parameter in enumerate(model.parameters()):
        parameter.copy_(noise[i:i + parameter.numel()].view_as(parameter))
    runner.fill_buffers(model, torch, "cpu")
    if pickled:
        config.save_pretrained(folder)
        torch.save(model.state_dict(), f"{folder}/pytorch_model.bin")
    else:
        model.save_pretrained(folder)


def time_baseline(lengths: list[int]) -> None:
    model = runner.load_esmfold(torch, {"stem": "float16"}, "cuda:0")
    model.trunk.set_chunk_size(64)
    for length in lengths:
        residues = torch.randint(0, 20, (1, length), device="cuda")
        start = time.perf_counter()
        model(residues, attention_mask=torch.ones_like(residues), num_recycles=0).positions.cpu()
        print(f"{time.perf_counter() - start:.3f}", flush=True)


if __name__ == "__main__":
    torch.set_grad_enabled(False)
    if sys.argv[1] == "baseline":
        time_baseline([int(length) for length in sys.argv[2:]])
    else:
        save_checkpoint(sys.argv[2], tiny=sys.argv[1] == "tiny", pickled=sys.argv[1] == "published")
