"""Training attention that keeps its whole matrix of scores."""
import torch
from torch import nn
from training import draw, length, train

net = nn.ModuleList(nn.Linear(512, 3 * 512) for _ in range(4))


def find_loss() -> torch.Tensor:
    x = draw(length, 512)
    for layer in net:
        q, k, v = layer(x).unflatten(-1, (3, 8, 64)).permute(2, 0, 3, 1, 4)
        x = x + ((q @ k.mT).softmax(-1) @ v).transpose(1, 2).flatten(2)
    return x.square().mean()


train(net, find_loss)
