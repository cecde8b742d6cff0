"""Training a language model with two LSTM layers."""
from torch import nn
from training import draw_tokens, train

net = embed, lstm, head = nn.ModuleList([nn.Embedding(10000, 512), nn.LSTM(512, 512, 2, batch_first=True), nn.Linear(512, 10000)])
train(net, lambda: nn.functional.cross_entropy(head(lstm(embed(draw_tokens()))[0]).flatten(0, 1), draw_tokens().flatten()))
