"""Runs a network of timm for a few steps, and prints the fastest. Usage: MODEL BATCH SIZE [train] [half] [last] [benchmark]"""

import sys
import time

import timm
import torch

name, batch, size, *options = sys.argv[1:]
torch.backends.cudnn.benchmark = "benchmark" in options
layout = torch.channels_last if "last" in options else torch.contiguous_format
trains = "train" in options
with torch.device("cuda"):
    net = timm.create_model(name).to(memory_format=layout).train(trains)
optimizer = torch.optim.SGD(net.parameters(), 1e-4, momentum=0.9)
seconds = []
for _ in range(4):
    images = torch.randn(int(batch), 3, int(size), int(size), device="cuda").contiguous(memory_format=layout)
    torch.cuda.synchronize()
    start = time.perf_counter()
    with torch.set_grad_enabled(trains), torch.autocast("cuda", enabled="half" in options):
        loss = net(images).float().mean()
    if trains:
        loss.backward()
        optimizer.step()
        optimizer.zero_grad()
    torch.cuda.synchronize()
    seconds.append(time.perf_counter() - start)
    del images
print(f"step {1000 * min(seconds):.1f} ms")
