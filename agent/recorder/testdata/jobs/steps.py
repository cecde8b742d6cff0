"""Runs each job below in a process of its own, and prints its name and the process's id."""

from __future__ import annotations

import os
from collections.abc import Callable

import torch
from torch import nn

WIDTHS = (140, 301, 96)


def build() -> nn.Module:
    return nn.Sequential(nn.Embedding(800, 256), nn.Linear(256, 800)).cuda()


def tokens(width: int, rows: int = 16) -> torch.Tensor:
    return torch.zeros(rows, width, dtype=torch.int64).cuda()


def one_line_for_both_phases() -> None:
    net = build()
    for trains, widths in ((True, WIDTHS), (False, (512, 77))):
        for width in widths:
            torch.cuda.reset_accumulated_memory_stats()
            with torch.set_grad_enabled(trains):
                loss = net(tokens(width)).mean()
            if trains:
                loss.backward()


def compiled() -> None:
    net = torch.compile(build(), backend="eager", fullgraph=True)
    for rows in (16, 16, 5):
        net(tokens(512, rows)).mean().backward()


def without_modules() -> None:
    table = torch.zeros(800, 256, device="cuda", requires_grad=True)
    for width in WIDTHS:
        nn.functional.embedding(tokens(width), table).square().mean().backward()


def keeping(result: Callable[[torch.Tensor], torch.Tensor]) -> None:
    net = build()
    kept = []
    for _ in range(5):
        output = net(tokens(512))
        output.mean().backward()
        kept.append(result(output.detach()))


def keeps_outputs() -> None:
    keeping(lambda output: output)


def keeps_losses() -> None:
    keeping(torch.mean)


def loops_over_layers() -> None:
    layers = [nn.Linear(256, 256).cuda() for _ in range(6)]
    x = torch.zeros(16, 512, 256, device="cuda")
    for layer in layers:
        x = x + (layer(x) + 1).softmax(-1)
    x.mean().backward()


for job in (one_line_for_both_phases, compiled, without_modules, keeps_outputs, keeps_losses, loops_over_layers):
    if pid := os.fork():
        assert os.waitpid(pid, 0)[1] == 0, job.__name__
        print(job.__name__, pid, flush=True)
    else:
        job()
        os._exit(0)
