"""What happens where made-up values leave the card: the line is reported, and gets the values of this run."""

from __future__ import annotations

import contextlib
import os
import sys

import torch
from torch import Tensor

from . import caught, failures, host, made_up, readers, sites
from .reports import list_own_folders, report_line

IS_COMPARED = bool(os.environ.get("OOMFLEET_VIRTUAL_COMPARED"))


def note_site(kind: str) -> None:
    if IS_COMPARED:
        sites.note(kind)


def is_copying_weights() -> bool:
    """Returns whether torch is moving a model, or loading its state."""
    frame = sys._getframe(1)
    while frame.f_back and frame.f_code.co_filename.startswith(list_own_folders()):
        if frame.f_code.co_name in ("_apply", "_load_from_state_dict"):
            return True
        frame = frame.f_back
    return False


class Reads:
    def __init__(self, knowledge: host.Knowledge) -> None:
        self.knowledge = knowledge
        self.count = 0

    def note(self, tensors: list[Tensor]) -> bool:
        """Reports that the running line reads made-up values. Returns false if it is known to need what they hold now."""
        first = tensors[0]
        is_number = len(tensors) == 1 and first.numel() == 1 and first.is_floating_point() and host.covers_storage(first)
        if not report_line("number" if is_number else "array"):
            return False
        self.count += 1
        note_site("read")
        if IS_COMPARED:
            readers.note_reader(sys._getframe())
            caught.watch_running_tries()
        return True

    def settle(self, tensors: list[Tensor]) -> None:
        """Gives small floats on the card the values of this run, before they are read, compared or rounded."""
        for tensor in tensors:
            if self.knowledge.is_open(tensor) and host.is_small(tensor) and host.storage_of(tensor):
                values = host.on_host(tensor)
                if tensor.element_size() > 1:
                    values.nan_to_num_(1.0, 1.0, 1.0)  # leftover bytes can read as NaN
                is_whole = host.covers_storage(tensor)
                if made_up.IS_TEST or is_whole and tensor.numel() == 1:
                    made_up.draw_floats(values)
                    self.knowledge.set(tensor, False, is_whole)

    def make_copy(self, tensor: Tensor) -> Tensor:
        copy = torch.ones(tensor.shape, dtype=tensor.dtype, device="cpu")
        made_up.draw_floats(copy)
        return copy

    def copy_to_host(self, sources: list[Tensor], output: Tensor, is_copy: bool) -> None:
        """Fills a CPU tensor that a function has made from tensors on the card."""
        is_made_up = not all(map(self.knowledge.is_known, sources)) and self.note(sources)
        if not is_copy or not host.storage_of(output):
            return
        if is_made_up and IS_COMPARED and is_copying_weights():
            self.knowledge.set_unknown_on_host(output)
        source, values = sources[-1], output.data
        is_open = is_made_up and any(map(self.knowledge.is_open, sources))
        is_small = len(sources) == 1 and host.is_small(source) and host.storage_of(source)
        with contextlib.suppress(RuntimeError), torch.inference_mode(output.is_inference()):
            if is_small:  # a slice or a cast passes through a kernel on its way
                self.settle(sources if is_made_up else [])
                values.copy_(host.on_host(source))
                if not is_made_up:
                    failures.true_copies.append(failures.list_first_items(values))
            elif is_open and values.is_floating_point() and values.element_size() > 1:
                made_up.draw_floats(values.nan_to_num_(1.0, 1.0, 1.0))
            elif is_made_up and made_up.IS_TEST and len(sources) == 1 and not values.is_floating_point():
                made_up.fill_integers(values, 1)
            if is_open and values.is_floating_point() and not made_up.IS_TEST:
                made_up.vary_rows(values)
