"""Tells the reads of made-up values that need test runs from those that do not.

flow.py follows the values through the user's code, but only a test run shows what a library does with them. So a read
needs none if the user's code makes it, or a library that is known only to return, log or save what it reads.
"""

from __future__ import annotations

import functools
import re
from collections.abc import Iterator
from types import FrameType
from typing import Any

from . import sites
from .names import DATA_PACKAGES, PLAIN_PACKAGES
from .reports import PACKAGE, name_users_line, report

# Functions of libraries, as FILE:FUNCTION, whose allocations do not depend on the values that pass through them.
PASSIVE_PATTERNS = (
    # torch passes calls on, and saves. A gradient scaler can only skip a step, which the first run never does.
    r"/torch/(_tensor|overrides|functional|nn/functional|nn/modules/module|utils/_contextlib|utils/_device)\.py:",
    r"/torch/(serialization|storage|amp/\w+|cuda/amp/\w+)\.py:",
    # Tokens become text.
    r"/transformers/(tokenization_\w+|utils/generic|processing_utils)\.py:",
    # Weights are saved.
    r"/safetensors/|/(transformers|peft)/[\w/]+\.py:save_pretrained$|/peft/utils/save_and_load\.py:",
    # The embeddings of each batch are collected.
    r"/sentence_transformers/[\w/]+\.py:(encode\w*|_inference|wrapper)$",
    # Trainer logs its losses. See is_plain_trainer for what else it may do.
    r"/transformers/trainer(_pt_utils|_utils|_callback)?\.py:",
    r"/accelerate/(accelerator|optimizer|utils/(memory|operations|other))\.py:",
)
PASSIVE = re.compile("|".join(PASSIVE_PATTERNS))
# What a Trainer can be given that gets its predictions or losses.
TRAINER_FUNCTIONS = ("compute_metrics", "compute_loss_func", "preprocess_logits_for_metrics")


@functools.lru_cache(maxsize=4096)
def is_passive(path: str, function: str) -> bool:
    """Returns whether a function that is not the user's only passes values on. Python's own library does."""
    _, is_in_package, inside = path.rpartition("-packages/")
    if is_in_package:
        is_followed = inside.partition("/")[0] in DATA_PACKAGES | PLAIN_PACKAGES
        return is_followed or bool(PASSIVE.search(f"/{inside}:{function}"))
    return path.startswith(PACKAGE) or bool(re.search(r"/(lib(64)?/python[\d.]+|oomfleet-hook)/|^<frozen ", path))


def is_plain_trainer(trainer: Any) -> bool:
    """Returns whether a Trainer shows its values only to code of transformers. Early stopping is watched elsewhere."""
    callbacks = getattr(getattr(trainer, "callback_handler", None), "callbacks", ())
    has_own_classes = any(not type(part).__module__.startswith("transformers.") for part in (trainer, *callbacks))
    return not has_own_classes and all(getattr(trainer, name, None) is None for name in TRAINER_FUNCTIONS)


def list_callers(frame: FrameType | None) -> Iterator[FrameType]:
    while frame:
        yield frame
        frame = frame.f_back


def note_reader(innermost: FrameType) -> None:
    """Notes a read of made-up values as one to test, unless all running code is the user's or passive."""
    callers = list(list_callers(innermost))
    of_libraries = [frame for frame in callers if not sites.is_users(frame.f_code.co_filename)]
    if len(of_libraries) == len(callers):  # there is no source to follow, and no line to vouch for
        report("to test", name_users_line(innermost))
        return

    is_active = not all(is_passive(frame.f_code.co_filename, frame.f_code.co_name) for frame in of_libraries)
    of_trainer = [frame for frame in of_libraries if frame.f_code.co_filename.endswith("/transformers/trainer.py")]
    if of_trainer:
        sites.trainer_reads.add(name_users_line(innermost))
        # The outermost, such as train(), holds no tensor that a look at its variables could keep alive.
        is_active = is_active or not is_plain_trainer(of_trainer[-1].f_locals.get("self"))
    if is_active:
        sites.active_reads.add(name_users_line(innermost))
