"""Training a U-Net with four levels. The length is a picture's side."""
import torch
from torch import nn
from training import draw, length, train


def make_block(inputs: int, outputs: int) -> nn.Module:
    return nn.Sequential(nn.Conv2d(inputs, outputs, 3, padding=1), nn.BatchNorm2d(outputs), nn.ReLU(),
                         nn.Conv2d(outputs, outputs, 3, padding=1), nn.ReLU())


down = [make_block(a, b) for a, b in [(3, 32), (32, 64), (64, 128), (128, 256)]]
up = [make_block(3 * width, width) for width in (128, 64, 32)]


def find_loss() -> torch.Tensor:
    skips = [down[0](draw(3, length, length))]
    for block in down[1:]:
        skips.append(block(nn.functional.max_pool2d(skips[-1], 2)))
    x = skips.pop()
    for block in up:
        x = block(torch.cat([nn.functional.interpolate(x, skips[-1].shape[2:]), skips.pop()], dim=1))
    return x.square().mean()


train(nn.ModuleList(down + up), find_loss)
