"""Makes up the values that the virtual GPU does not compute.

A job that reads such values runs again with other ones, to test whether its allocations depend on them. Package
virtualgpu in Go describes each kind of run under the type Values.
"""

from __future__ import annotations

import contextlib
import os
from collections import Counter

import torch
from torch import Tensor

from . import host
from .reports import find_frame, name_line

KIND, _, MILD = os.environ.get("OOMFLEET_VIRTUAL_VALUES", "usual").partition(" ")
IS_TEST = KIND in ("small", "large", "mixed")
# With up to so many classes, each wins in turn in the mixed run.
MAX_CLASSES = 64

noise = torch.Generator().manual_seed(0)
draws: Counter[str] = Counter()  # by line


def fill_placeholder(tensor: Tensor, most: int = 0) -> None:
    """Replaces a small tensor's leftover bytes: 0 is a valid index, and 1.0 is safe to divide by.

    most is the largest integer that the tensor's function can give.
    """
    if tensor.numel() <= host.MAX_UNKNOWN_FLOATS or not tensor.is_floating_point() and host.is_small(tensor):
        with contextlib.suppress(RuntimeError, ValueError):
            if tensor.is_floating_point() or tensor.is_complex():
                host.on_host(tensor).fill_(1)
            else:
                fill_integers(host.on_host(tensor), most)


def fill_integers(values: Tensor, most: int) -> None:
    if KIND == "mixed" and not MILD and most:
        values.random_(0, most + 1, generator=noise)
    else:
        values.fill_(most if KIND == "large" and not MILD else 0)


def count_selected(mask: Tensor) -> int:
    """Returns how many elements an unknown mask is taken to select: all, except in the run that tests the opposite."""
    return min(int(bool(MILD)), mask.numel()) if KIND == "empty" else int(mask.numel())


def make_scores(shape: torch.Size, turn: int, ordered: bool = True) -> Tensor:
    """Returns scores from 0 to 1, of which the first wins in the small run and the last in the large run, along every axis.

    Other scores depend on the shape and the turn alone, so a checkpointed layer chooses the same twice.
    """
    if ordered and KIND in ("small", "large") and not MILD and shape.numel() > 1:
        ramps = [torch.linspace(0, 0.5 / len(shape), size, device="cpu").view(-1, *[1] * (len(shape) - 1 - axis)) for axis, size in enumerate(shape)]
        ramps[-1][-1] += 0.5
        return sum((ramp.flip(0) if KIND == "small" else ramp for ramp in ramps), torch.zeros((), device="cpu"))
    seed = len(KIND + MILD) + ord(KIND[0]) + (0 if MILD else turn) if IS_TEST else 0
    scores = torch.rand(shape, generator=torch.Generator().manual_seed(seed), device="cpu")
    if KIND == "mixed" and not MILD and shape.numel() > 1 and shape[-1] <= MAX_CLASSES:
        rows = scores.mul_(0.5).view(-1, shape[-1])
        numbers = torch.arange(len(rows), device="cpu")
        rows[numbers, (numbers + turn + 1) % shape[-1]] += 0.5
    return scores


def is_distribution(values: Tensor) -> bool:
    """Returns whether rows look like the result of a softmax, which libraries may insist on."""
    if values.dim() == 0 or values.shape[-1] < 2 or values.numel() > host.MAX_UNKNOWN_FLOATS:
        return False
    return bool((values >= 0).all() and ((values.float().sum(-1) - 1).abs() < 0.02).all())


def draw_floats(values: Tensor) -> None:
    """Overwrites made-up floats on the host with those of this run, just before the job looks at them.

    A line's numbers fall from one time to the next, as a loss does, except in the large run, where they rise.
    """
    if not IS_TEST and values.numel() != 1:
        return
    line = name_line(find_frame())
    turn, draws[line] = draws[line], draws[line] + 1
    falling = (1 + turn / 100) ** -2
    with contextlib.suppress(RuntimeError):  # an expanded tensor cannot be written
        if not IS_TEST:
            values.mul_(falling)
        elif values.numel() > host.MAX_INTEGERS:  # most likely weights, so a pattern is repeated
            flat, pattern = values.as_strided([values.numel()], [1]), make_floats(torch.Size([65521]), values.dtype, turn, falling)
            for part in flat.split(len(pattern)):
                part.copy_(pattern[: len(part)])
        elif is_distribution(values):
            sharpness = {"small": 0.01, "large": 30, "mixed": 30 * torch.rand((*values.shape[:-1], 1), generator=noise, device="cpu") ** 2}[KIND]
            values.copy_((make_scores(values.shape, turn) * sharpness).softmax(-1))
        else:
            values.copy_(make_floats(values.shape, values.dtype, turn, falling))


def make_floats(shape: torch.Size, dtype: torch.dtype, turn: int, falling: float) -> Tensor:
    """Returns floats that exp and log can take, unless they are mixed. Mild ones are valid as probabilities."""
    scores = make_scores(shape, turn) if shape.numel() > 1 or KIND == "mixed" else torch.zeros(shape, device="cpu")
    if MILD and shape.numel() > 1:  # most lie near one end, and some do not, since metrics divide by their number
        return 0.01 + 0.98 * {"small": scores**4, "large": 1 - scores**4, "mixed": scores}[KIND]
    if KIND == "small":
        return ((1 + scores) * falling * (1e-2 if dtype is torch.float16 or MILD else 1e-6)).clamp_(min=min(torch.finfo(dtype).tiny, 1e-4))
    if KIND == "large":
        return scores + 0.99 - 0.01 * falling if MILD else 20 * (1 + scores) * (2 - falling)
    if MILD:
        return 0.01 + 0.98 * scores
    if shape.numel() == 1:
        return 10 ** (3 * scores - 2)
    return (2 * scores - 1) * 10 ** (2 * torch.rand((*shape[:-1], 1), generator=noise, device="cpu") - 1)


def vary_rows(values: Tensor) -> None:
    """Makes the rows of made-up floats on the host differ, since a solver like scikit-learn's SVC may never end on equal ones.

    It writes zeros and ones, which are also valid as labels and masks. Rows that already differ are left alone.
    """
    if values.dim() > 1 and values.shape[-1] > 1 and 0 < values.numel() <= 16 * host.MAX_INTEGERS and not is_distribution(values):
        sums = values.sum(-1)
        if len(sums.unique()) < sums.numel() or sums.numel() == 1 and values.min() == values.max():
            values[..., :64].bernoulli_(0.5, generator=noise)
