"""Training a PointNet. The length is the number of points."""
from torch import nn
from training import draw, length, train

widths = [3, 64, 128, 1024]
layers = [nn.Sequential(nn.Conv1d(a, b, 1), nn.BatchNorm1d(b), nn.ReLU()) for a, b in zip(widths, widths[1:])]
net = nn.Sequential(*layers, nn.AdaptiveMaxPool1d(1), nn.Flatten(), nn.Linear(1024, 40))
train(net, lambda: net(draw(3, length)).square().mean())
