"""Fine-tuning a model with the shapes of DistilGPT2."""
import torch
import transformers
from training import draw_tokens, train

with torch.device("cuda"):
    net = transformers.GPT2LMHeadModel(transformers.GPT2Config(n_layer=6, use_cache=False)).train()
train(net, lambda: net(draw_tokens(), labels=draw_tokens()).loss)
