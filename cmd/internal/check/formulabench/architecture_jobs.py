"""Runs the architectures. Each is also a workload function, such as architecture_jobs:qwen_train."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

import torch
import transformers
from architectures import ARCHITECTURES

SAMPLES_IN_10_MS = 160
DECODER_TOKENS = 64
GENERATED_TOKENS = 8


def find_class(name: str) -> Any:
    """Imports the architecture's module."""
    return getattr(transformers, ARCHITECTURES[name].model)


def make_inputs(name: str, model: Any, length: int, batch: int) -> dict[str, Any]:
    takes = ARCHITECTURES[name].takes
    if takes == "image":
        return {"pixel_values": torch.randn(batch, 3, length, length, device="cuda")}
    if takes == "audio":
        return {"input_values": torch.randn(batch, length * SAMPLES_IN_10_MS, device="cuda")}
    tokens = torch.full((batch, length), 7).cuda()
    if takes == "labels":
        return {"input_ids": tokens, "labels": tokens}
    if hasattr(model, "decoder") and model.config.is_encoder_decoder:
        return {"input_ids": tokens, "decoder_input_ids": tokens[:, :DECODER_TOKENS]}
    return {"input_ids": tokens}


def train(model: Any, optimizer: Any, inputs: dict[str, Any]) -> None:
    for _ in range(2):
        with torch.autocast("cuda", torch.bfloat16):
            loss = model(**inputs)[0].float().mean()
        loss.backward()
        optimizer.step()
        optimizer.zero_grad()


def run(name: str, lengths: list[int], batch: int) -> None:
    """Builds the model once, and gives it an input of each length."""
    kind = find_class(name)
    with torch.device("cuda"):
        model = kind(kind.config_class(**ARCHITECTURES[name].config))
    optimizer = torch.optim.AdamW(model.parameters()) if name.endswith("_train") else None
    model.train(optimizer is not None)
    for length in lengths:
        inputs = make_inputs(name, model, length, batch)
        if optimizer:
            train(model, optimizer, inputs)
        elif name.endswith("_generate"):
            count = {"max_new_tokens": GENERATED_TOKENS, "min_new_tokens": GENERATED_TOKENS}
            model.generate(**inputs, **count, do_sample=False, pad_token_id=0)
        else:
            with torch.no_grad():
                model(**inputs)
    torch.cuda.synchronize()


def __getattr__(name: str) -> Callable[[Any], Any]:
    if name not in ARCHITECTURES:
        raise AttributeError(name)

    def workload(cell: Any) -> Any:
        run(name, [cell.seq_len], cell.batch)
        return torch.zeros(1)

    return workload
