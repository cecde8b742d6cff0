"""A small job whose memory grows with the length. Usage: job.py LENGTH"""

import sys

import torch

layer = torch.nn.Linear(4096, 4096, device="cuda")
layer(torch.zeros(int(sys.argv[1]) * 64, 4096, device="cuda"))
