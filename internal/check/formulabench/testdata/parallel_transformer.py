"""Train a 12-layer language model with rotary attention and a gated feed-forward side by side, in mixed precision."""
import sys

import torch
import torch.nn.functional as F
from torch import nn

length, batch = int(sys.argv[1]), int(sys.argv[2])
WORDS, WIDTH, HEADS, SHARED_HEADS, HEAD_WIDTH, INNER = 16000, 512, 8, 2, 64, 1536


def rotate(heads, angles):
    first, second = heads.chunk(2, dim=-1)
    cosine, sine = angles.cos().to(heads.dtype), angles.sin().to(heads.dtype)
    return torch.cat([first * cosine - second * sine, first * sine + second * cosine], dim=-1)


class Layer(nn.Module):
    def __init__(self):
        super().__init__()
        self.norm = nn.LayerNorm(WIDTH)
        self.parts = [WIDTH, SHARED_HEADS * HEAD_WIDTH, SHARED_HEADS * HEAD_WIDTH, INNER, INNER]
        self.project = nn.Linear(WIDTH, sum(self.parts), bias=False)
        self.combine = nn.Linear(WIDTH + INNER, WIDTH, bias=False)
        self.dropout = nn.Dropout(0.1)

    def forward(self, hidden, angles):
        *attention_parts, gate, content = self.project(self.norm(hidden)).split(self.parts, dim=-1)
        query, key, value = (part.unflatten(-1, (-1, HEAD_WIDTH)).transpose(1, 2) for part in attention_parts)
        # Four query heads share each key and value head.
        key = rotate(key, angles).repeat_interleave(HEADS // SHARED_HEADS, dim=1)
        value = value.repeat_interleave(HEADS // SHARED_HEADS, dim=1)
        attended = F.scaled_dot_product_attention(rotate(query, angles), key, value, is_causal=True)
        both = torch.cat([attended.transpose(1, 2).flatten(2), F.silu(gate) * content], dim=-1)
        return hidden + self.dropout(self.combine(both))


class LanguageModel(nn.Module):
    def __init__(self):
        super().__init__()
        self.embedding = nn.Embedding(WORDS, WIDTH)
        nn.init.normal_(self.embedding.weight, std=0.02)
        self.layers = nn.ModuleList(Layer() for _ in range(12))
        self.norm = nn.LayerNorm(WIDTH)
        self.register_buffer("speeds", 10000.0 ** (-torch.arange(0, HEAD_WIDTH, 2) / HEAD_WIDTH))

    def forward(self, tokens):
        angles = torch.arange(tokens.shape[1], device=tokens.device)[:, None] * self.speeds
        hidden = self.embedding(tokens)
        for layer in self.layers:
            hidden = layer(hidden, angles)
        return F.linear(self.norm(hidden), self.embedding.weight)


model = LanguageModel().to("cuda")
optimizer = torch.optim.AdamW(model.parameters(), lr=3e-4, betas=(0.9, 0.95))

for step in range(3):
    tokens = torch.randint(WORDS, (batch, length + 1), device="cuda")
    with torch.autocast("cuda", dtype=torch.bfloat16):
        loss = F.cross_entropy(model(tokens[:, :-1]).flatten(0, 1), tokens[:, 1:].flatten())
    loss.backward()
    optimizer.step()
    optimizer.zero_grad()
