"""Checks the made-up leaps of cuDNN's workspaces, and the memory of cuFFT's plans."""

import os

import torch

layer = torch.nn.Conv2d(16, 16, 3, padding=1, device="cuda")


def measure_share(side: int) -> float:
    """Returns a convolution's workspace as a share of its input and output."""
    image = torch.zeros(4, 16, side, side, device="cuda")
    torch.cuda.reset_peak_memory_stats()
    with torch.no_grad():
        output = layer(image)
    stats = torch.cuda.memory_stats()
    workspace = stats["requested_bytes.all.peak"] - stats["requested_bytes.all.current"]
    return round(workspace / (image.nbytes + output.nbytes), 2)


def read_outside() -> int:
    free, total = torch.cuda.mem_get_info()
    return total - free - torch.cuda.memory_reserved()


shares = {measure_share(side) for side in range(200, 220)}
assert shares == {1}, shares
os.environ["OOMFLEET_VIRTUAL_LEAPS"] = "1"
shares = {measure_share(side) for side in range(220, 320)}
assert shares == {0.05, 1, 4}, shares

before = read_outside()
for length in range(100, 140):
    torch.fft.rfft(torch.zeros(length, device="cuda"))
assert 19 <= (read_outside() - before) / 2**20 <= 20, read_outside() - before
torch.backends.cuda.cufft_plan_cache.clear()
assert read_outside() == before
