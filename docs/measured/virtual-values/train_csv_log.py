"""Train a regressor and log the loss and gradient norm to a CSV file."""
import csv
import statistics
import tempfile

import torch
from torch import nn

torch.manual_seed(8)
model = nn.Sequential(nn.Linear(1024, 4096), nn.GELU(), nn.Linear(4096, 4096), nn.GELU(), nn.Linear(4096, 1)).cuda()
optimizer = torch.optim.AdamW(model.parameters(), lr=1e-4)
losses = []
with tempfile.TemporaryFile("w", newline="") as log:
    writer = csv.writer(log)
    writer.writerow(["step", "loss", "grad_norm"])
    for step in range(10):
        x = torch.randn(2048, 1024, device="cuda")
        loss = nn.functional.mse_loss(model(x), x[:, :1])
        optimizer.zero_grad()
        loss.backward()
        norm = nn.utils.clip_grad_norm_(model.parameters(), 1.0)
        optimizer.step()
        losses.append(loss.item())
        writer.writerow([step, f"{losses[-1]:.4f}", round(float(norm), 3)])
print("mean loss", statistics.fmean(losses))
