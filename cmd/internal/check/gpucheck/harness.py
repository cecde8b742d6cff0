"""What the jobs of check.py are made of."""
from __future__ import annotations

import contextlib
import dataclasses
import json
import os
import pathlib
import re
import subprocess
import sys
from collections.abc import Iterator
from typing import Any, Callable

HERE = pathlib.Path(__file__).resolve().parent
RUNNER = HERE.parents[3] / "agent" / "runner"
MIB = 1 << 20
OUT_OF_MEMORY = re.compile(r"OutOfMemoryError|CUDA (error: )?out of memory|_ALLOC_FAILED")


@dataclasses.dataclass
class Result:
    """One run under a recommended cap. The outcome is fits, out_of_memory or error."""

    name: str
    outcome: str
    cap_mib: int = 0
    need_mib: int = 0
    details: dict[str, Any] = dataclasses.field(default_factory=dict)
    expected: str = "fits"

    @classmethod
    def of(cls, name: str, process: subprocess.CompletedProcess[str], cap_mib: int, need_mib: int) -> Result:
        """Judges a run. An out-of-memory error counts even if the job caught it."""
        output = process.stdout + process.stderr
        outcome = "out_of_memory" if OUT_OF_MEMORY.search(output) else "error" if process.returncode else "fits"
        return cls(name, outcome, cap_mib, need_mib, {} if outcome == "fits" else {"output": output[-1500:]})


@dataclasses.dataclass
class Job:
    """Jobs run side by side while their gpu_mib fit the card. One that uses ballast or measures time must run alone."""

    name: str
    run: Callable[[], Result | list[Result]]
    gpu_mib: int
    alone: bool = False


@dataclasses.dataclass
class Context:
    """The programs under test, and a scratch folder."""

    fleetctl: str
    scratch: pathlib.Path
    python: str = sys.executable

    def folder(self, name: str) -> pathlib.Path:
        path = self.scratch / re.sub(r"\W+", "-", name)
        path.mkdir(exist_ok=True)
        return path

    def ask(self, *args: object) -> str:
        """Returns what fleetctl prints. Exit code 3 is an answer too."""
        done = subprocess.run([self.fleetctl, *map(str, args)], capture_output=True, text=True, check=False)
        if done.returncode not in (0, 3):
            raise RuntimeError(done.stderr)
        return done.stdout

    def ask_json(self, *args: object) -> Any:
        return json.loads(self.ask(*args, "--json"))

    def shell(self, script: str) -> subprocess.CompletedProcess[str]:
        """Runs lines as a user would paste them."""
        return subprocess.run(["bash", "-ec", script], capture_output=True, text=True, errors="replace", check=False,
                              stdin=subprocess.DEVNULL, cwd=self.scratch, timeout=540)

    @contextlib.contextmanager
    def ballast(self, usable_mib: int) -> Iterator[None]:
        """Occupies all of the card but usable_mib."""
        code = f"import runner; runner.ballast({usable_mib * MIB}, 1)"
        with subprocess.Popen([self.python, "-c", code], stdout=subprocess.PIPE, text=True, env={**os.environ, "PYTHONPATH": str(RUNNER)}) as holder:
            try:
                assert holder.stdout
                said = holder.stdout.read().split()
                if said[:1] != ["ok"] or abs(int(said[1]) / MIB - usable_mib) > 4:
                    raise RuntimeError(f"the ballast did not leave {usable_mib} MiB: {' '.join(said)}")
                yield
            finally:
                holder.kill()
