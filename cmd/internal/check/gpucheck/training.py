"""Small jobs of the kinds that make memory hard to measure: training.py KIND. $SEED orders the batches."""
import os
import random
import sys

import torch


def train_gpt2(lengths: list[int], checkpointing: bool = False) -> None:
    from transformers import GPT2Config, GPT2LMHeadModel

    with torch.device("cuda"):
        net = GPT2LMHeadModel(GPT2Config(n_layer=4))
    if checkpointing:
        net.gradient_checkpointing_enable()
    optimizer = torch.optim.AdamW(net.parameters())
    for n in lengths:
        x = torch.randint(0, 50257, (8, n), device="cuda")
        with torch.autocast("cuda", dtype=torch.bfloat16):
            loss = net(input_ids=x, labels=x).loss
        loss.backward()
        optimizer.step()
        optimizer.zero_grad()


def shuffled() -> None:
    """Batches that are padded to their longest text."""
    lengths = list(range(100, 900, 20))
    random.Random(int(os.environ["SEED"])).shuffle(lengths)
    train_gpt2(lengths)


def checkpointed() -> None:
    train_gpt2([256] * 3, checkpointing=True)


def convolutions() -> None:
    """cuDNN tries algorithms with large workspaces, and does without those that are refused."""
    torch.backends.cudnn.benchmark = True
    net = torch.nn.Sequential(*(torch.nn.Conv2d(64, 64, 3) for _ in range(3))).cuda()
    for _ in range(3):
        net(torch.randn(32, 64, 64, 64, device="cuda")).sum().backward()


def shrinking() -> None:
    """Halves its batch after an out-of-memory error."""
    net = torch.nn.Linear(4096, 4096).cuda()
    for batch in (8192, 4096):
        try:
            net(torch.randn(batch, 4096, device="cuda")).square().sum().backward()
            return
        except RuntimeError as error:
            print(error)


if __name__ == "__main__":
    globals()[sys.argv[1]]()
    torch.cuda.synchronize()
