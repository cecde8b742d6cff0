"""Prints the workspaces of attention on an H100 or a B200, forward and backward, for some sizes.

The first argument is the card. With the second argument "planned", the real cuDNN plans them from a description of the card. Otherwise PyTorch allocates them.
"""

from __future__ import annotations

import json
import sys
from collections.abc import Callable
from typing import Any

# Batch, query heads, key heads, length and head size.
SIZES = [(2, 32, 8, 4096, 128), (2, 32, 32, 4096, 128), (1, 16, 1, 1000, 64), (3, 14, 2, 333, 64), (2, 8, 4, 2048, 256), (1, 8, 8, 1000, 256), (3, 4, 1, 4096, 256)]
H100 = {
    "deviceVer": 900, "driverVer": 13000, "multiProcessorCount": 132, "maxGridSize": [2**31 - 1, 65535, 65535], "maxBlockSize": [1024, 1024, 64],
    "regsPerBlock": 65536, "warpSize": 32, "maxSharedMemoryPerBlock": 49152, "maxSharedMemoryPerBlockOptin": 232448, "oversizedSharedMemoryPerBlock": 0,
    "reservedSharedMemoryPerBlock": 1024, "maxRegistersPerSM": 65536, "maxCtasPerSM": 32, "maxThreadsPerBlock": 1024, "maxThreadsPerSM": 2048,
    "totalGlobalMem": 85 * 10**9, "pciDeviceId": 0, "isTccDriver": 0, "supportCoopLaunch": 1, "smClockRateKHz": 1980000, "memClockRateKHz": 2619000,
    "smCountOrigin": 0, "memoryBusWidth": 5120, "l2CacheSize": 50 << 20, "cudaDeviceId": 0, "deviceName": "NVIDIA H100 80GB HBM3",
}  # fmt: skip
CARD = H100 if sys.argv[1] == "H100" else {**H100, "deviceVer": 1000, "multiProcessorCount": 148, "l2CacheSize": 126 << 20, "deviceName": "NVIDIA B200"}


def plan(batch: int, heads: int, key_heads: int, length: int, size: int, *, backward: bool) -> int:
    import cudnn

    types = cudnn.data_type
    card = cudnn.create_device_properties(json.dumps(CARD))
    graph = cudnn.pygraph(io_data_type=types.BFLOAT16, intermediate_data_type=types.FLOAT, compute_data_type=types.FLOAT, device_property=card, sm_version=CARD["deviceVer"] // 10)

    def lay_out(count: int, width: int = size) -> dict[str, list[int]]:
        return {"dim": [batch, count, length, width], "stride": [count * length * width, length * width, width, 1]}

    q, k, v = (graph.tensor(**lay_out(count)) for count in (heads, key_heads, key_heads))
    if backward:
        o, do, stats = graph.tensor(**lay_out(heads)), graph.tensor(**lay_out(heads)), graph.tensor(**lay_out(heads, 1), data_type=types.FLOAT)
        outputs = graph.sdpa_backward(q=q, k=k, v=v, o=o, dO=do, stats=stats, attn_scale=0.1, use_causal_mask=True)
        layouts = [lay_out(count) for count in (heads, key_heads, key_heads)]
    else:
        outputs, layouts = graph.sdpa(q=q, k=k, v=v, generate_stats=True, attn_scale=0.1, use_causal_mask=True), [lay_out(heads), lay_out(heads, 1)]
        outputs[1].set_data_type(types.FLOAT)
    for output, layout in zip(outputs, layouts):
        output.set_output(True).set_dim(layout["dim"]).set_stride(layout["stride"])
    graph.build([cudnn.heur_mode.A])
    return int(graph.get_workspace_size())


def allocate(batch: int, heads: int, key_heads: int, length: int, size: int) -> tuple[int, int]:
    import torch

    torch.autograd.set_multithreading_enabled(False)  # autograd's thread would free the last gradients at any time

    def measure(step: Callable[[], Any]) -> tuple[Any, int]:
        torch.cuda.reset_peak_memory_stats()
        result, stats = step(), torch.cuda.memory_stats()
        return result, stats["requested_bytes.all.peak"] - stats["requested_bytes.all.current"]

    q, k, v = (torch.empty(batch, count, length, size, device="cuda", dtype=torch.bfloat16, requires_grad=True) for count in (heads, key_heads, key_heads))
    output, forward = measure(lambda: torch.nn.functional.scaled_dot_product_attention(q, k, v, is_causal=True, enable_gqa=True))
    return forward, measure(lambda: torch.autograd.grad(output, (q, k, v), output, retain_graph=True))[1]


for sizes in SIZES:
    print(*((plan(*sizes, backward=False), plan(*sizes, backward=True)) if "planned" in sys.argv else allocate(*sizes)), flush=True)
