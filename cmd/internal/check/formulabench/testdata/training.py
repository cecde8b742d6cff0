"""What the small jobs share. It does without torch.optim, whose import takes longer than they do."""
import sys
from collections.abc import Callable

import torch

length, batch = map(int, sys.argv[1:])


def train(net: torch.nn.Module, find_loss: Callable[[], torch.Tensor], steps: int = 2, autocast: bool = False) -> None:
    """Runs some steps of gradient descent with momentum."""
    weights = list(net.cuda().parameters())
    momenta = [torch.zeros_like(weight) for weight in weights]
    for _ in range(steps):
        with torch.autocast("cuda", torch.bfloat16, enabled=autocast):
            loss = find_loss()
        loss.backward()
        with torch.no_grad():
            for weight, momentum in zip(weights, momenta):
                if weight.grad is not None:
                    weight.add_(momentum.mul_(0.9).add_(weight.grad), alpha=-1e-3)
                weight.grad = None


def draw(*shape: int) -> torch.Tensor:
    return torch.rand(batch, *shape, device="cuda")


def draw_tokens() -> torch.Tensor:
    return torch.zeros(batch, length, dtype=torch.long, device="cuda")
