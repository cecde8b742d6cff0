"""Training linear attention in chunks of 64 positions, so that longer inputs loop more often."""
import torch
from torch import nn
from training import draw, length, train

net = nn.ModuleList(nn.Linear(512, 3 * 512) for _ in range(4))


def find_loss() -> torch.Tensor:
    x = draw(length, 512)
    for layer in net:
        state, outputs = x.new_zeros(len(x), 512, 512), []
        for chunk in layer(x).split(64, dim=1):
            q, k, v = chunk.chunk(3, dim=-1)
            outputs.append(q @ state + (q @ k.mT).tril() @ v)
            state = state + k.mT @ v
        x = x + torch.cat(outputs, dim=1)
    return x.square().mean()


train(net, find_loss)
