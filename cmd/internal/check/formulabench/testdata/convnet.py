"""Training a network like AlexNet, whose convolutions and pools have little padding. The length is a picture's side."""
from torch import nn
from training import draw, length, train

net = nn.Sequential(nn.Conv2d(3, 96, 7, stride=2), nn.ReLU(), nn.MaxPool2d(3, 2), nn.Conv2d(96, 256, 5), nn.ReLU(),
                    nn.MaxPool2d(3, 2), nn.Conv2d(256, 384, 3), nn.ReLU(), nn.Conv2d(384, 256, 3, stride=2), nn.ReLU(),
                    nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(256, 1000))
train(net, lambda: net(draw(3, length, length)).square().mean())
