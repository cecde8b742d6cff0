# The part of sitecustomize.py that tells a process that uses the GPU from one that only asks about it, as a launcher
# does. Both start torch's CUDA state, but a question needs neither a context nor memory.

from __future__ import annotations

import sys
from _thread import RLock, start_new_thread  # now, before gevent can replace them
from time import sleep

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

# All questions about a card, such as is_bf16_supported and get_device_name, go through these functions of torch.cuda.
CARD_QUESTIONS = ("current_device", "get_device_properties")
POLL_SECONDS = 0.05


def find_cuda_starter() -> tuple[str, str]:
    """Returns the module and the function that called torch.cuda._lazy_init, which must be running.

    If torch's C++ code called it, as it does before the first tensor, that is the function that wants the tensor.
    """
    frame: Any = sys._getframe()
    starter = ("", "")
    while frame.f_back:
        if frame.f_code.co_name == "_lazy_init":
            starter = (frame.f_back.f_globals.get("__name__", ""), frame.f_back.f_code.co_name)
        frame = frame.f_back
    return starter


def is_card_question(module: str, function: str) -> bool:
    return module == "torch.cuda" and function in CARD_QUESTIONS


def list_contexts(torch: Any) -> list[int]:
    """Returns the devices on which the process has a CUDA context."""
    return [i for i in range(torch.cuda.device_count()) if torch._C._cuda_hasPrimaryContext(i)]


def call_when(is_due: Callable[[], bool], action: Callable[[], None]) -> None:
    """Waits in a thread that threading does not list."""

    def wait() -> None:
        try:
            while not is_due():
                sleep(POLL_SECONDS)
            action()
        except Exception:  # noqa: BLE001, S110  the job goes on
            pass

    start_new_thread(wait, ())


class FirstUse:
    """Calls a function just before a process that has only asked about the card first uses it.

    Torch's C++ code calls torch.cuda._lazy_init before its first use of CUDA, even if that has run already. But it does
    so only once, and a question for the current device would use that call up. So until then, we give the answer.
    """

    def __init__(self, torch: Any, action: Callable[[], None]) -> None:
        self.torch = torch
        self.action = action
        self.is_waiting = True
        self.lock = RLock()  # no other thread may allocate before the action is done
        self.lazy_init = torch.cuda._lazy_init
        self.get_device = torch._C._cuda_getDevice

    def wait(self) -> None:
        self.torch.cuda._lazy_init = self.initialise
        self.torch._C._cuda_getDevice = self.find_device
        # An extension, or torch.jit.load, can allocate without that call.
        call_when(self.is_overdue, self.arrive)

    def is_overdue(self) -> bool:
        if not self.is_waiting:
            return True
        return bool(self.torch.cuda.is_initialized()) and bool(list_contexts(self.torch))

    def initialise(self) -> None:
        self.lazy_init()
        caller = sys._getframe(1)
        if not is_card_question(caller.f_globals.get("__name__", ""), caller.f_code.co_name):
            self.arrive()

    def find_device(self) -> int:
        """A process that has chosen no device is on the first. Choosing one in another library creates its context."""
        if self.is_waiting and not list_contexts(self.torch):
            return 0
        self.arrive()
        return int(self.get_device())

    def arrive(self) -> None:
        with self.lock:
            if not self.is_waiting:
                return
            self.is_waiting = False
            try:
                self.action()
            finally:
                self.torch.cuda._lazy_init = self.lazy_init
                self.torch._C._cuda_getDevice = self.get_device
