"""Workloads for the pretend driver."""

import os
from pathlib import Path

machine = Path(os.environ["LD_LIBRARY_PATH"])


def note_card(_run: object) -> None:
    (machine / "used_card").write_text(os.environ["CUDA_VISIBLE_DEVICES"])


def crash(_run: object) -> None:
    raise RuntimeError("CUDA error: unspecified launch failure")


def lose_card(run: object) -> None:
    (machine / "status").write_text("15")
    crash(run)


def mismatch(_run: object) -> None:
    (machine / "upgraded").write_text("1")
    raise RuntimeError("Error 803: system has unsupported display driver / cuda driver combination")
