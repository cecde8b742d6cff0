"""Train a SoundStream-style waveform autoencoder on clips of LENGTH samples (4,000 to 60,000)."""
import math
import sys

import torch
import torch.nn.functional as F
from torch import nn

STRIDES = [2, 4, 5, 8]
HOP = math.prod(STRIDES)


class ResidualUnit(nn.Module):
    def __init__(self, channels, dilation):
        super().__init__()
        self.body = nn.Sequential(
            nn.ELU(),
            nn.Conv1d(channels, channels, 7, dilation=dilation, padding=3 * dilation),
            nn.ELU(),
            nn.Conv1d(channels, channels, 1),
        )

    def forward(self, x):
        return x + self.body(x)


def residual_stack(channels):
    return [ResidualUnit(channels, dilation) for dilation in (1, 3, 9)]


class Codec(nn.Module):
    def __init__(self, channels=32, latent=128):
        super().__init__()
        encoder = [nn.Conv1d(1, channels, 7, padding=3)]
        for stride in STRIDES:
            down = nn.Conv1d(channels, 2 * channels, 2 * stride, stride, padding=(stride + 1) // 2)
            encoder += [*residual_stack(channels), nn.ELU(), down]
            channels *= 2
        self.encoder = nn.Sequential(*encoder, nn.ELU(), nn.Conv1d(channels, latent, 3, padding=1))

        decoder = [nn.Conv1d(latent, channels, 7, padding=3)]
        for stride in reversed(STRIDES):
            up = nn.ConvTranspose1d(
                channels, channels // 2, 2 * stride, stride, padding=(stride + 1) // 2, output_padding=stride % 2
            )
            channels //= 2
            decoder += [nn.ELU(), up, *residual_stack(channels)]
        self.decoder = nn.Sequential(*decoder, nn.ELU(), nn.Conv1d(channels, 1, 7, padding=3), nn.Tanh())

    def forward(self, wave):
        length = wave.shape[-1]
        padded = F.pad(wave, (0, -length % HOP))
        return self.decoder(self.encoder(padded))[..., :length]


samples, batch = int(sys.argv[1]), int(sys.argv[2])
torch.manual_seed(0)
model = Codec().to("cuda")
optimizer = torch.optim.Adam(model.parameters(), lr=3e-4)
for step in range(3):
    wave = 0.1 * torch.randn(batch, 1, samples, device="cuda")
    optimizer.zero_grad()
    loss = F.l1_loss(model(wave), wave)
    loss.backward()
    optimizer.step()
    print(f"step {step}: loss {loss.item():.4f}")
