"""Gives each job of the benchmark its command, and fetches the public scripts among them.

A public script's entry in sizes.json names a "repository" that programbench pins, the "folder" within it where the
script runs, and the "arguments" that follow `python`. These may hold {seq_len}, {batch} and the folder {inputs}.
"""

from __future__ import annotations

import pickle
import random
import shlex
import sys
from pathlib import Path
from typing import Any, NamedTuple

sys.path.append(str(Path(__file__).resolve().parents[1] / "programbench"))

from run_programs import check_out


class Command(NamedTuple):
    # Where the job runs.
    folder: Path
    # What follows `python`, with {seq_len} and {batch}.
    arguments: list[str]

    def fill_in(self, length: int, batch: int) -> list[str]:
        return [word.replace("{seq_len}", str(length)).replace("{batch}", str(batch)) for word in self.arguments]


def write_corpus(folder: Path) -> None:
    """Writes random words, enough for several steps at the largest size."""
    folder.mkdir(parents=True)
    generator = random.Random(0)
    for part, count in (("train", 50_000), ("valid", 7_000), ("test", 7_000)):
        words = (f"w{generator.randrange(5000)}" for _ in range(count))
        (folder / f"{part}.txt").write_text(" ".join(words))


def write_characters(folder: Path) -> None:
    """Writes a data set for nanoGPT. It draws its batches at random, so only the size of the alphabet matters."""
    folder.mkdir(parents=True, exist_ok=True)
    (folder / "meta.pkl").write_bytes(pickle.dumps({"vocab_size": 65}))
    for part in ("train", "val"):
        (folder / f"{part}.bin").write_bytes(bytes(18_000))


def prepare_commands(
    jobs: dict[str, dict[str, Any]], scripts: Path, work: Path, clones: Path | None
) -> dict[str, Command]:
    """Returns the command of each job. Public scripts and their inputs go into the folder work."""
    repositories = {facts["repository"] for facts in jobs.values() if "repository" in facts}
    for repository in sorted(repositories):
        check_out(repository, work, clones)
    write_corpus(work / "inputs/corpus")
    write_characters(work / "nanoGPT/data/shakespeare_char")
    commands = {}
    for job, facts in jobs.items():
        if "repository" in facts:
            folder = work / Path(facts["repository"]).name / facts["folder"]
            words = shlex.split(facts["arguments"])
            commands[job] = Command(folder, [word.replace("{inputs}", str(work / "inputs")) for word in words])
        else:
            commands[job] = Command(work, [str(scripts / f"{job}.py"), "{seq_len}", "{batch}"])
    return commands
