"""Predict phoneme durations, then decode as many frames as the longest utterance needs."""
import torch
from torch import nn

torch.manual_seed(0)
embed = nn.Embedding(80, 256).cuda()
duration_head = nn.Linear(256, 1).cuda()
decoder = nn.Sequential(nn.Linear(256, 2048), nn.ReLU(), nn.Linear(2048, 80)).cuda()

with torch.no_grad():
    hidden = embed(torch.randint(0, 80, (64, 200), device="cuda"))
    durations = (6 + 6 * duration_head(hidden).squeeze(-1).sigmoid()).round().long()
    ends = durations.cumsum(1)
    n_frames = max(ends[:, -1].tolist())
    frames = torch.arange(n_frames, device="cuda").repeat(64, 1)
    source = torch.searchsorted(ends, frames, right=True).clamp(max=199)
    expanded = hidden.gather(1, source.unsqueeze(-1).expand(-1, -1, 256))
    mel = decoder(expanded)
print("mel", tuple(mel.shape))
