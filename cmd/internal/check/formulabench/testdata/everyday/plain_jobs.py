"""Three small jobs in plain torch that pad each batch to its longest input. Weights and data are random.

    python plain_jobs.py NAME --max-length 384 --batch 8 [--data SEED] [--max-steps 5 --pad]

--data chooses a data set: a distribution of lengths, and an order. Its last batch is smaller than the others.
"""

from __future__ import annotations

import argparse
import math
import random

import torch
from torch import nn
from torch.nn import functional

SHORTEST = 8
DISTRIBUTIONS = ("lognormal", "uniform", "bimodal", "long tail", "nearly full")
ORDERS = ("shuffled", "shortest first", "longest first", "bucketed", "sorted in chunks")


def draw_share(draw: random.Random, distribution: str, typical: float) -> float:
    """Returns the length of one input, as a share of the limit. It may exceed 1."""
    if distribution == "lognormal":
        return typical * draw.lognormvariate(0, 0.7)
    if distribution == "uniform":
        return draw.random()
    if distribution == "bimodal":
        return draw.gauss(0.8, 0.1) if draw.random() < typical / 3 else draw.gauss(typical / 2, 0.03)
    if distribution == "long tail":
        return typical / 3 * draw.paretovariate(2)
    return 1 - draw.expovariate(3 / typical)


def draw_batches(args: argparse.Namespace, inputs: int, part: str) -> list[tuple[int, int]]:
    """Returns the rows and the width of each batch. Any 25 seeds in a row have each distribution in each order."""
    distribution = DISTRIBUTIONS[args.data % 5]
    order = ORDERS[args.data // 5 % 5]
    typical = random.Random(args.data).uniform(0.1, 0.6)

    draw = random.Random(f"{args.data} {part}")
    lengths = [round(args.max_length * draw_share(draw, distribution, typical)) for _ in range(inputs)]
    lengths = [min(max(length, SHORTEST), args.max_length) for length in lengths]
    lengths[draw.randrange(inputs)] = args.max_length

    if order == "sorted in chunks":
        chunk = 6 * args.batch
        lengths = [length for at in range(0, inputs, chunk) for length in sorted(lengths[at : at + chunk])]
    elif order != "shuffled":
        lengths.sort(reverse=order == "longest first")

    groups = [lengths[at : at + args.batch] for at in range(0, inputs, args.batch)]
    batches = [(len(group), args.max_length if args.pad else max(group)) for group in groups]
    if order == "bucketed":
        batches = draw.sample(batches[:-1], len(batches) - 1) + batches[-1:]

    print(f"{part}: {distribution}, {order}: {batches}", flush=True)
    return batches


def count_inputs(args: argparse.Namespace, batches: int) -> int:
    """Returns a number of inputs that leaves the last of so many batches partly empty."""
    return batches * args.batch - random.Random(args.data).randint(1, max(1, args.batch - 1))


def load_tokens(rows: int, width: int) -> torch.Tensor:
    return torch.ones(rows, width, dtype=torch.int64).cuda()


def evaluate_tagger(args: argparse.Namespace, model: nn.Module) -> torch.Tensor:
    """Returns the scores of 101 sentences. They stay on the GPU until the end, as in transformers' Trainer."""
    model.eval()
    kept = []
    with torch.no_grad(), torch.autocast("cuda", torch.bfloat16):
        for rows, width in draw_batches(args, 101, "evaluation"):
            kept.append(model(load_tokens(rows, width)).float())

    widest = max(scores.shape[1] for scores in kept)
    return torch.cat([functional.pad(scores, (0, 0, 0, widest - scores.shape[1])) for scores in kept]).argmax(2).cpu()


def tag(args: argparse.Namespace) -> None:
    """Trains a tagger of words with gradient accumulation, and evaluates it after each of two epochs."""
    with torch.device("cuda"):
        layer = nn.TransformerEncoderLayer(768, 12, 3072, activation="gelu", batch_first=True)
        model = nn.Sequential(nn.Embedding(30_000, 768), layer, nn.Linear(768, 400))
    optimizer = torch.optim.AdamW(model.parameters())

    updates = 0
    for epoch in range(2):
        model.train()
        batches = draw_batches(args, count_inputs(args, 11), f"epoch {epoch}")
        for number, (rows, width) in enumerate(batches, 1):
            with torch.autocast("cuda", torch.bfloat16):
                scores = model(load_tokens(rows, width))
                loss = functional.cross_entropy(scores.flatten(0, 1), load_tokens(rows, width).flatten())
            (loss / 3).backward()

            if number % 3 == 0 or number == len(batches):
                optimizer.step()
                optimizer.zero_grad()
                updates += 1
            if updates == args.max_steps:
                break

        evaluate_tagger(args, model)
        if updates == args.max_steps:
            return


class EagerAttention(nn.Module):
    """Attention that keeps its whole matrix of scores, with the residual connection."""

    def __init__(self) -> None:
        super().__init__()
        self.query = nn.Linear(512, 512, bias=False)
        self.key_and_value = nn.Linear(512, 1024, bias=False)

    def forward(self, asking: torch.Tensor, asked: torch.Tensor) -> torch.Tensor:
        query = self.query(asking).unflatten(2, (8, 64)).transpose(1, 2)
        key, value = self.key_and_value(asked).unflatten(2, (16, 64)).transpose(1, 2).chunk(2, dim=1)
        weights = (query @ key.transpose(2, 3) / 8).softmax(3)
        return asking + (weights @ value).transpose(1, 2).flatten(2)


class Translator(nn.Module):
    def __init__(self) -> None:
        super().__init__()
        self.words = nn.Embedding(58_101, 512)
        self.encoder = EagerAttention()
        self.decoder = EagerAttention()
        self.across = EagerAttention()

    def forward(self, source: torch.Tensor, target: torch.Tensor) -> torch.Tensor:
        read = self.words(source)
        written = self.words(target)
        hidden = self.across(self.decoder(written, written), self.encoder(read, read))
        return functional.linear(hidden, self.words.weight)


def translate(args: argparse.Namespace) -> None:
    """Trains an encoder and a decoder with a large vocabulary. A translation is not as long as its source."""
    with torch.device("cuda"):
        model = Translator()
    optimizer = torch.optim.Adam(model.parameters())

    draw = random.Random(args.data)
    for rows, width in draw_batches(args, count_inputs(args, 30), "training")[: args.max_steps]:
        translated = min(math.ceil(width * draw.uniform(0.7, 1.3)), args.max_length)
        target = load_tokens(rows, args.max_length if args.pad else translated)
        loss = functional.cross_entropy(model(load_tokens(rows, width), target).flatten(0, 1), target.flatten())
        loss.backward()
        optimizer.step()
        optimizer.zero_grad()


def transcribe(args: argparse.Namespace) -> None:
    """Transcribes spectrograms with two convolutions and a recurrent layer. The length counts frames."""
    with torch.device("cuda"):
        front = nn.Sequential(nn.Conv2d(1, 64, 3, 2, 1), nn.ReLU(), nn.Conv2d(64, 64, 3, 2, 1), nn.ReLU())
        recurrent = nn.GRU(64 * 20, 512, batch_first=True, bidirectional=True)
        letters = nn.Linear(1024, 1000)

    with torch.inference_mode():
        for rows, width in draw_batches(args, count_inputs(args, 30), "recordings")[: args.max_steps]:
            sound = torch.empty(rows, width, 80).cuda()
            hidden, _ = recurrent(front(sound.unsqueeze(1)).transpose(1, 2).flatten(2))
            letters(hidden).log_softmax(2).argmax(2).cpu()


def main() -> None:
    jobs = {job.__name__: job for job in (tag, translate, transcribe)}
    parser = argparse.ArgumentParser()
    parser.add_argument("name", choices=jobs)
    parser.add_argument("--max-length", type=int, required=True)
    parser.add_argument("--batch", type=int, required=True)
    parser.add_argument("--data", type=int, default=0)
    parser.add_argument("--max-steps", type=int, help="of the optimizer, if the job trains")
    parser.add_argument("--pad", action="store_true", help="pad every batch to --max-length")
    args = parser.parse_args()
    jobs[args.name](args)


if __name__ == "__main__":
    main()
