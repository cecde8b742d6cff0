"""Evaluate a picture classifier and print a small report."""
import json
from collections import Counter

import numpy as np
import torch
from torch import nn

torch.manual_seed(9)
model = nn.Sequential(
    nn.Conv2d(3, 64, 3, padding=1), nn.ReLU(), nn.Conv2d(64, 128, 3, stride=2, padding=1), nn.ReLU(),
    nn.AdaptiveAvgPool2d(1), nn.Flatten(), nn.Linear(128, 10),
).cuda().eval()

predicted, truth = [], []
with torch.inference_mode():
    for _ in range(5):
        pictures = torch.randn(64, 3, 128, 128, device="cuda")
        predicted.append(model(pictures).argmax(1).cpu().numpy())
        truth.append(torch.randint(0, 10, (64,)).numpy())
predicted, truth = np.concatenate(predicted), np.concatenate(truth)
print(json.dumps({
    "accuracy": float((predicted == truth).mean()),
    "most_predicted": Counter(predicted.tolist()).most_common(3),
}))
