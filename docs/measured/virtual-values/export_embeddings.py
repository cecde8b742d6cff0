"""Embed sequences in batches, save them with numpy, and summarise the saved file."""
import tempfile
from pathlib import Path

import numpy as np
import torch
from scipy import stats
from torch import nn

torch.manual_seed(10)
table = nn.Embedding(50000, 512).cuda()
project = nn.Linear(512, 512).cuda()
chunks = []
with torch.no_grad():
    for _ in range(6):
        tokens = torch.randint(0, 50000, (256, 256), device="cuda")
        embedded = table(tokens)
        hidden = project(embedded).tanh()
        chunks.append(hidden.mean(1).cpu().numpy())

with tempfile.TemporaryDirectory() as folder:
    path = Path(folder) / "embeddings.npy"
    np.save(path, np.concatenate(chunks))
    norms = np.linalg.norm(np.load(path), axis=1)
print("median norm", np.median(norms), "IQR", stats.iqr(norms))
