"""Training twelve feed-forward blocks with activation checkpointing."""
from torch import nn
from torch.utils.checkpoint import checkpoint_sequential
from training import draw, length, train

net = nn.Sequential(*[nn.Sequential(nn.LayerNorm(768), nn.Linear(768, 3072), nn.GELU(), nn.Linear(3072, 768)) for _ in range(12)])
train(net, lambda: checkpoint_sequential(net, 4, draw(length, 768), use_reentrant=False).square().mean())
