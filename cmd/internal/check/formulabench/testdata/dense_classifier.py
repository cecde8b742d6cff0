"""Train a DenseNet-121-style classifier on LENGTH x LENGTH pictures (LENGTH 64 to 448)."""
import sys

import torch
import torch.nn.functional as F
from torch import nn

GROWTH = 32


def norm_relu_conv(c_in, c_out, kernel):
    return nn.Sequential(
        nn.BatchNorm2d(c_in),
        nn.ReLU(inplace=True),
        nn.Conv2d(c_in, c_out, kernel, padding=kernel // 2, bias=False),
    )


class DenseLayer(nn.Module):
    def __init__(self, channels):
        super().__init__()
        self.squeeze = norm_relu_conv(channels, 4 * GROWTH, 1)
        self.grow = norm_relu_conv(4 * GROWTH, GROWTH, 3)

    def forward(self, x):
        return torch.cat([x, self.grow(self.squeeze(x))], dim=1)


def build_model():
    channels = 64
    layers = [
        nn.Conv2d(3, channels, 7, stride=2, padding=3, bias=False),
        nn.BatchNorm2d(channels),
        nn.ReLU(inplace=True),
        nn.MaxPool2d(3, stride=2, padding=1),
    ]
    for stage, depth in enumerate([6, 12, 24, 16]):
        if stage > 0:
            layers += [norm_relu_conv(channels, channels // 2, 1), nn.AvgPool2d(2)]
            channels //= 2
        for _ in range(depth):
            layers.append(DenseLayer(channels))
            channels += GROWTH
    layers += [nn.BatchNorm2d(channels), nn.ReLU(), nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(channels, 1000)]
    return nn.Sequential(*layers)


side, batch = int(sys.argv[1]), int(sys.argv[2])
torch.manual_seed(0)
model = build_model().to("cuda")
optimizer = torch.optim.SGD(model.parameters(), lr=0.05, momentum=0.9, weight_decay=1e-4)
for step in range(3):
    pictures = torch.randn(batch, 3, side, side, device="cuda")
    labels = torch.randint(0, 1000, (batch,), device="cuda")
    optimizer.zero_grad()
    loss = F.cross_entropy(model(pictures), labels)
    loss.backward()
    optimizer.step()
    print(f"step {step}: loss {loss.item():.4f}")
