"""Processes that ask about the card, under a cap of 500 MiB. Each case runs in a forked child, and prints its name.

With an argument, torch claims to be of that release. The cap then waits as it must on a release that would give the
process a context.
"""

import os
import sys

import torch

torch.__version__ = sys.argv[1] if sys.argv[1:] else torch.__version__


def ask():
    torch.cuda.is_bf16_supported()
    torch.cuda.get_device_name()
    torch.cuda.get_device_capability(torch.cuda.current_device())
    torch.manual_seed(1)


def take(mib):
    return torch.empty(mib << 20, dtype=torch.uint8, device="cuda")


def assert_refused(allocate):
    try:
        allocate()
    except torch.cuda.OutOfMemoryError:
        return
    raise AssertionError("the cap came too late")


def only_asks():
    ask()
    assert not torch._C._cuda_hasPrimaryContext(0)


def asks_and_allocates():
    ask()
    assert_refused(lambda: take(600))


def asks_and_moves():
    ask()
    assert_refused(torch.empty(600 << 20, dtype=torch.uint8).cuda)


def asks_and_chooses_a_device():
    ask()
    torch.cuda.set_device(0)
    assert_refused(lambda: torch.UntypedStorage(600 << 20, device="cuda"))


def launches_a_worker():
    """The worker was forked before CUDA started, and allocates after the launcher has asked."""
    reader, writer = os.pipe()
    if os.fork() == 0:
        os.read(reader, 1)
        ask()
        take(20)
        os._exit(0)
    ask()
    os.write(writer, b"!")
    assert os.wait()[1] == 0


for case in only_asks, asks_and_allocates, asks_and_moves, asks_and_chooses_a_device, launches_a_worker:
    if os.fork() == 0:
        case()
        print(case.__name__, flush=True)
        os._exit(0)
    assert os.wait()[1] == 0
