"""Hash vectors into codes, keep the codes seen often, and train a classifier over them."""
from collections import Counter

import torch
import torch.nn.functional as F
from torch import nn

torch.manual_seed(3)
x = torch.randn(200000, 64, device="cuda")
planes = torch.linalg.qr(torch.randn(64, 13)).Q.cuda()
codes = ((x @ planes > 0).long() * 2 ** torch.arange(13, device="cuda")).sum(1).tolist()

counts = Counter(codes)
vocabulary = {code: i + 1 for i, code in enumerate(sorted(c for c in counts if counts[c] >= 5))}
labels = torch.tensor([vocabulary.get(code, 0) for code in codes], device="cuda")

model = nn.Sequential(nn.Linear(64, 256), nn.ReLU(), nn.Linear(256, len(vocabulary) + 1)).cuda()
optimizer = torch.optim.Adam(model.parameters())
for start in range(0, 3 * 16384, 16384):
    logits = model(x[start:start + 16384])
    loss = F.cross_entropy(logits, labels[start:start + 16384])
    optimizer.zero_grad()
    loss.backward()
    optimizer.step()
print("classes", len(vocabulary) + 1, "loss", loss.item())
