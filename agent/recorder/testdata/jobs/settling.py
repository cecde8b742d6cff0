"""Trains in many ways, each in a process of its own, and prints the way's name and the process's id."""

from __future__ import annotations

import os
from collections.abc import Callable
from functools import partial

import torch
import torch._dynamo  # every optimizer imports it, so the processes share that work
from torch import nn
from torch.optim import SGD, Adagrad, AdamW
from torch.utils.checkpoint import checkpoint


class Replacing(torch.optim.Optimizer):
    """Keeps its state in an attribute of its own, and makes it anew in each step."""

    def __init__(self, parameters):
        super().__init__(parameters, {})
        self.averages = {}

    @torch.no_grad()
    def step(self):
        for at, parameter in enumerate(self.param_groups[0]["params"]):
            self.averages[at] = 0.9 * self.averages.get(at, 0) + parameter.grad


class Derived(AdamW):
    def step(self):
        super().step()


def build() -> nn.Module:
    layer = nn.TransformerEncoderLayer(256, 4, 1024, batch_first=True)
    return nn.Sequential(nn.Embedding(800, 256), nn.TransformerEncoder(layer, 2), nn.Linear(256, 300)).cuda()


def find_loss(net: nn.Module) -> torch.Tensor:
    # A batch has 256 tokens, so activations have the sizes of some weights.
    return net(torch.zeros(4, 64, dtype=torch.int64).cuda()).mean()


def train(passes: int, cycle: int = 1, make: Callable = AdamW, skipped: int = 0, net: nn.Module | None = None) -> None:
    net = net or build()
    optimizer = make(net.parameters())
    for done in range(1, passes + 1):
        find_loss(net).backward()
        if done % cycle == 0:
            if done > skipped:
                optimizer.step()
            optimizer.zero_grad()


def then_evaluates() -> None:
    net = build()
    train(1, net=net)
    with torch.no_grad():
        for _ in range(3):
            find_loss(net.eval())


def benchmark() -> None:
    net = build()
    kept = [find_loss(net) for _ in range(2)]
    for loss in kept:
        loss.backward()


def short_last_cycle() -> None:
    AdamW(build().parameters()).step()  # so that PyTorch watches the base class too
    net = build()
    optimizer = Derived(net.parameters())
    for cycle in (4, 1):
        for _ in range(cycle):
            find_loss(net).backward()
        optimizer.step()
        optimizer.zero_grad()


def two_optimizers(rounds: int, second_steps: bool = True) -> None:
    nets = [build(), build()]
    optimizers = [AdamW(net.parameters()) for net in nets]
    for _ in range(rounds):
        for net, optimizer in list(zip(nets, optimizers))[: 1 + second_steps]:
            find_loss(net).backward()
            optimizer.step()
            optimizer.zero_grad()


def replaced_optimizer() -> None:
    net = build()
    SGD(net.parameters())
    train(2, net=net)


def with_closure(steps: int) -> None:
    net = build()
    optimizer = AdamW(net.parameters())
    outputs = []

    def closure() -> torch.Tensor:
        optimizer.zero_grad()
        outputs.append(torch.zeros(1 << 18, device="cuda"))
        loss = find_loss(net)
        loss.backward()
        return loss

    for _ in range(steps):
        optimizer.step(closure)


def checkpointed(passes: int) -> None:
    layers = nn.ModuleList(nn.Linear(256, 256) for _ in range(4)).cuda()
    optimizer = AdamW(layers.parameters())
    for done in range(1, passes + 1):
        x = torch.zeros(8, 256, device="cuda", requires_grad=True)
        for layer in layers:
            x = checkpoint(layer, x, use_reentrant=True)
        x.mean().backward()
        if done % 2 == 0:
            optimizer.step()


def without_backward(steps: int) -> None:
    table = torch.zeros(800, 256, device="cuda", requires_grad=True)
    optimizer = AdamW([table])
    for _ in range(steps):
        (table.grad,) = torch.autograd.grad(table.square().mean(), table)
        optimizer.step()


def compiled_step(steps: int) -> None:
    net = nn.Linear(256, 256).cuda()
    optimizer = AdamW(net.parameters())

    @torch.compile(backend="eager")
    def step(x: torch.Tensor) -> None:
        net(x).mean().backward()
        optimizer.step()

    for _ in range(steps):
        step(torch.zeros(8, 256, device="cuda"))


MOMENTUM = partial(SGD, momentum=0.9)
JOBS = {
    "one_step": partial(train, 1),
    "two_steps": partial(train, 2),
    "five_steps": partial(train, 5),
    "one_fused_step": partial(train, 1, make=partial(AdamW, fused=True)),
    "two_fused_steps": partial(train, 2, make=partial(AdamW, fused=True)),
    "one_step_with_momentum": partial(train, 1, make=MOMENTUM),
    "two_steps_with_momentum": partial(train, 2, make=MOMENTUM),
    "one_step_without_state": partial(train, 1, make=SGD),
    "one_step_with_early_state": partial(train, 1, make=Adagrad),
    "one_replacing_step": partial(train, 1, make=Replacing),
    "two_replacing_steps": partial(train, 2, make=Replacing),
    "less_than_a_cycle": partial(train, 3, cycle=4),
    "one_cycle": partial(train, 4, cycle=4),
    "one_cycle_and_a_half": partial(train, 6, cycle=4),
    "two_cycles": partial(train, 8, cycle=4),
    "short_last_cycle": short_last_cycle,
    "skipped_steps": partial(train, 7, skipped=4),
    "then_evaluates": then_evaluates,
    "benchmark": benchmark,
    "one_round_of_two": partial(two_optimizers, 1),
    "two_rounds_of_two": partial(two_optimizers, 2),
    "second_optimizer_waits": partial(two_optimizers, 3, second_steps=False),
    "replaced_optimizer": replaced_optimizer,
    "one_closure": partial(with_closure, 1),
    "two_closures": partial(with_closure, 2),
    "checkpointed_cycle_and_a_half": partial(checkpointed, 3),
    "one_step_without_backward": partial(without_backward, 1),
    "two_steps_without_backward": partial(without_backward, 2),
    "one_compiled_step": partial(compiled_step, 1),
    "two_compiled_steps": partial(compiled_step, 2),
}

for name, job in JOBS.items():
    if pid := os.fork():
        assert os.waitpid(pid, 0)[1] == 0, name
        print(name, pid, flush=True)
    else:
        job()
        os._exit(0)
