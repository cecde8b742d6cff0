"""A tenth of manysteps.py, to show how the cost of a fit grows with the recording."""
from torch import nn
from training import draw, length, train

net = nn.TransformerEncoder(nn.TransformerEncoderLayer(512, 8, 2048, batch_first=True), 8)
train(net, lambda: net(draw(length, 512)).square().mean(), steps=10)
