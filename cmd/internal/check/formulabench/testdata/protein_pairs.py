"""Train a 10-block triangle-update distance predictor on proteins of LENGTH residues (32 to 256)."""
import sys

import torch
import torch.nn.functional as F
from torch import nn

WIDTH, BINS, MAX_OFFSET = 64, 32, 32


class PairBlock(nn.Module):
    def __init__(self, outgoing):
        super().__init__()
        self.equation = "bikc,bjkc->bijc" if outgoing else "bkic,bkjc->bijc"
        self.norm = nn.LayerNorm(WIDTH)
        self.edges = nn.Linear(WIDTH, 2 * WIDTH)
        self.gate = nn.Linear(WIDTH, WIDTH)
        self.out = nn.Sequential(nn.LayerNorm(WIDTH // 2), nn.Linear(WIDTH // 2, WIDTH))
        self.transition = nn.Sequential(
            nn.LayerNorm(WIDTH), nn.Linear(WIDTH, 4 * WIDTH), nn.ReLU(), nn.Linear(4 * WIDTH, WIDTH)
        )

    def forward(self, pair):
        normed = self.norm(pair)
        left, right = F.glu(self.edges(normed)).chunk(2, dim=-1)
        pair = pair + self.gate(normed).sigmoid() * self.out(torch.einsum(self.equation, left, right))
        return pair + self.transition(pair)


class DistancePredictor(nn.Module):
    def __init__(self):
        super().__init__()
        self.row = nn.Embedding(21, WIDTH)
        self.column = nn.Embedding(21, WIDTH)
        self.offset = nn.Embedding(2 * MAX_OFFSET + 1, WIDTH)
        self.blocks = nn.Sequential(*[PairBlock(outgoing=i % 2 == 0) for i in range(10)])
        self.head = nn.Linear(WIDTH, BINS)

    def forward(self, residues):
        position = torch.arange(residues.shape[1], device=residues.device)
        offsets = (position[:, None] - position[None, :]).clamp(-MAX_OFFSET, MAX_OFFSET) + MAX_OFFSET
        pair = self.row(residues)[:, :, None] + self.column(residues)[:, None, :] + self.offset(offsets)
        logits = self.head(self.blocks(pair))
        return logits + logits.transpose(1, 2)


length, batch = int(sys.argv[1]), int(sys.argv[2])
torch.manual_seed(0)
model = DistancePredictor().to("cuda")
optimizer = torch.optim.Adam(model.parameters(), lr=1e-3)
for step in range(2):
    residues = torch.randint(0, 21, (batch, length), device="cuda")
    distances = torch.randint(0, BINS, (batch, length, length), device="cuda")
    optimizer.zero_grad()
    loss = F.cross_entropy(model(residues).reshape(-1, BINS), distances.flatten())
    loss.backward()
    optimizer.step()
    print(f"step {step}: loss {loss.item():.4f}")
