"""Training a text encoder with a loss over all pairs of a batch."""
import torch
from torch import nn
from training import batch, draw_tokens, train

net = nn.Sequential(nn.Embedding(30000, 256), nn.TransformerEncoder(nn.TransformerEncoderLayer(256, 4, 1024, batch_first=True), 3))


def find_loss() -> torch.Tensor:
    scores = net(draw_tokens()).mean(1) @ net(draw_tokens()).mean(1).T
    return nn.functional.cross_entropy(scores, torch.arange(batch, device="cuda"))


train(net, find_loss, autocast=True)
