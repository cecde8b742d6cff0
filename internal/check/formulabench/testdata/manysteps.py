"""A hundred steps of training an encoder, for a long recording."""
from torch import nn
from training import draw, length, train

net = nn.TransformerEncoder(nn.TransformerEncoderLayer(512, 8, 2048, batch_first=True), 8)
train(net, lambda: net(draw(length, 512)).square().mean(), steps=100)
