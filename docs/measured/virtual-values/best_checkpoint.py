"""Train an autoencoder and save a checkpoint whenever the validation loss improves."""
import tempfile
from pathlib import Path

import torch
import torch.nn.functional as F
from torch import nn

torch.manual_seed(11)
data = torch.randn(32768, 2048, device="cuda")
train, valid = data[:28672], data[28672:]
model = nn.Sequential(nn.Linear(2048, 1024), nn.ReLU(), nn.Linear(1024, 2048)).cuda()
optimizer = torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9)
best = float("inf")
with tempfile.TemporaryDirectory() as folder:
    for epoch in range(3):
        for batch in train.split(4096):
            optimizer.zero_grad()
            F.mse_loss(model(batch), batch).backward()
            optimizer.step()
        with torch.no_grad():
            score = F.mse_loss(model(valid), valid).item()
        print(f"epoch {epoch}: validation {score:.4f}")
        if score < best:
            best = score
            torch.save({"model": model.state_dict(), "score": best}, Path(folder) / "best.pt")
