"""Training a small vision transformer on patches of 16 pixels. The length is a picture's side."""
from torch import nn
from training import draw, length, train

layer = nn.TransformerEncoderLayer(384, 6, 1536, batch_first=True)
net = patches, encoder = nn.ModuleList([nn.Conv2d(3, 384, 16, 16), nn.TransformerEncoder(layer, 6)])
train(net, lambda: encoder(patches(draw(3, length, length)).flatten(2).mT).square().mean(), autocast=True)
