"""Train an inverted-bottleneck image classifier with channel gates; LENGTH is the picture's side."""
import sys

import torch
import torch.nn.functional as F
from torch import nn

side, batch = int(sys.argv[1]), int(sys.argv[2])


def convolution(inputs, outputs, kernel=1, stride=1, groups=1, activate=True):
    layers = [nn.Conv2d(inputs, outputs, kernel, stride, kernel // 2, groups=groups, bias=False), nn.BatchNorm2d(outputs)]
    if activate:
        layers.append(nn.SiLU())
    return nn.Sequential(*layers)


class Block(nn.Module):
    def __init__(self, inputs, outputs, kernel, stride):
        super().__init__()
        wide = 4 * inputs
        self.widen = convolution(inputs, wide)
        self.mix = convolution(wide, wide, kernel, stride, groups=wide)
        self.gate = nn.Sequential(
            nn.AdaptiveAvgPool2d(1), nn.Conv2d(wide, inputs // 4, 1), nn.SiLU(), nn.Conv2d(inputs // 4, wide, 1), nn.Sigmoid()
        )
        self.narrow = convolution(wide, outputs, activate=False)
        self.has_shortcut = stride == 1 and inputs == outputs

    def forward(self, features):
        hidden = self.mix(self.widen(features))
        hidden = self.narrow(hidden * self.gate(hidden))
        return features + hidden if self.has_shortcut else hidden


layers, width = [convolution(3, 32, 3, stride=2), nn.MaxPool2d(3, 2, 1)], 32
# Each stage: channels, kernel, first stride, blocks.
for channels, kernel, stride, blocks in [(32, 3, 1, 2), (56, 5, 2, 3), (112, 3, 2, 4), (192, 5, 2, 3)]:
    for index in range(blocks):
        layers.append(Block(width, channels, kernel, stride if index == 0 else 1))
        width = channels
layers += [convolution(width, 1024), nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Dropout(0.2), nn.Linear(1024, 200)]
model = nn.Sequential(*layers).to("cuda")
optimizer = torch.optim.SGD(model.parameters(), lr=0.05, momentum=0.9, weight_decay=1e-5)

for step in range(3):
    images = torch.randn(batch, 3, side, side, device="cuda")
    labels = torch.randint(200, (batch,), device="cuda")
    optimizer.zero_grad()
    F.cross_entropy(model(images), labels, label_smoothing=0.1).backward()
    optimizer.step()
