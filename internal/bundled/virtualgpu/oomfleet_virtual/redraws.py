"""Ends the loop in which torch.nn.init.trunc_normal_ draws again until all its values are in range.

Made-up values would end it at once, which takes too little memory, or never. But it is known how likely a value is to
be drawn again, so the loop runs for as long as it may on a real card.
"""

from __future__ import annotations

import sys
import threading
from types import FrameType

from .reports import PACKAGE

# The loop goes on while the chance that a real card would do so is above this.
NEGLIGIBLE = 1e-6
# Each round frees what the last one took, so later rounds find their memory in the allocator's cache.
MAX_ROUNDS = 8
# Up to this share of normal values in range, torch draws uniform ones instead. We do not compute how many it keeps.
LEAST_NORMAL_SHARE = 0.3

progress = threading.local()


def find_loop() -> FrameType | None:
    """Returns the frame of trunc_normal_, if that has called the running function of torch."""
    frame = sys._getframe(1)
    while frame.f_back and frame.f_code.co_filename.startswith(PACKAGE):
        frame = frame.f_back
    is_loop = frame.f_code.co_name == "_no_grad_trunc_normal_" and frame.f_code.co_filename.endswith("/nn/init.py")
    return frame if is_loop else None


def draws_again(loop: FrameType, size: int) -> bool:
    """Returns whether any of so many values is taken to be out of range in this round."""
    rounds = getattr(progress, "rounds", 0) + 1
    share_in_range = loop.f_locals.get("p", 0)
    share_redrawn = 1 - share_in_range if share_in_range > LEAST_NORMAL_SHARE else 1
    goes_on = rounds <= MAX_ROUNDS and size * share_redrawn**rounds > NEGLIGIBLE
    progress.rounds = rounds if goes_on else 0
    return bool(goes_on)
