"""Scoring pairs of texts with a model that has the shapes of MiniLM."""
import torch
import transformers
from training import draw_tokens

config = transformers.BertConfig(hidden_size=384, num_hidden_layers=6, intermediate_size=1536, num_labels=1)
with torch.device("cuda"):
    net = transformers.BertForSequenceClassification(config).eval()
with torch.inference_mode():
    for _ in range(2):
        net(draw_tokens())
