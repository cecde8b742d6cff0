"""Training the feature encoder of wav2vec 2.0. The length is the number of samples of sound."""
from torch import nn
from training import draw, length, train

shapes = [(1, 10, 5)] + 4 * [(512, 3, 2)] + 2 * [(512, 2, 2)]
net = nn.Sequential(*[nn.Sequential(nn.Conv1d(inputs, 512, kernel, stride), nn.GELU()) for inputs, kernel, stride in shapes])
train(net, lambda: net(draw(1, length)).square().mean())
