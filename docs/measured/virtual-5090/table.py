"""Repeats the ESMFold table of danielLuo2/bioharbor (gpu-setup.md) on a virtual RTX 5090.

They called infer() with a float16 language model and TF32, and added 0.6 GiB of context to the reserved peak.
"""

import os
import sys

import runner
import torch
import transformers.models.esm.modeling_esmfold  # noqa: F401  imported once, for all forks

EXPANDABLE = "expandable_segments:True"
# Length, chunk size, allocator settings, published GiB.
ROWS = [(300, 64, EXPANDABLE, 9.23), (500, 64, EXPANDABLE, 10.57), (800, 64, EXPANDABLE, 13.68), (1000, 64, EXPANDABLE, 16.6),
        (1200, 64, EXPANDABLE, 20.1), (1500, 64, EXPANDABLE, 26.6), (600, 64, "", 13.0), (600, None, "", 17.4)]  # fmt: skip

for length, chunk, settings, published in ROWS:
    if os.fork() == 0:
        os.environ["PYTORCH_CUDA_ALLOC_CONF"] = settings
        torch.set_grad_enabled(False)
        torch.backends.cuda.matmul.allow_tf32 = True
        model = runner.load_esmfold(torch, {"stem": "float16"}, "cuda:0")
        model.trunk.config.max_recycles = 4
        model.trunk.set_chunk_size(chunk)
        model.infer("A" * length)
        ours = torch.cuda.max_memory_reserved() / 2**30 + 0.6
        print(f"length {length} chunk {chunk} {settings or 'default'}: published {published}, virtual {ours:.2f} GiB", flush=True)
        os._exit(abs(ours - published) > 0.05)
    if os.wait()[1] != 0:
        sys.exit("that run failed, or is more than 0.05 GiB off")
