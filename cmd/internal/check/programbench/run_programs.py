"""Dry-runs unchanged public programs, and prints each one's answer, the reason for an estimate and the processor time.

The Python needs the packages that docs/measured/programs.md lists.
The exit code is 1 if a program fails.
"""

from __future__ import annotations

import argparse
import json
import os
import resource
import shlex
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Any

from programs import (
    ADDED_LATER,
    COMMITS,
    FRAMEWORKS,
    FRAMEWORKS_ADDED_LATER,
    PROGRAMS,
    Program,
)

MIB = 2**20
CARD = "RTX 5090"
HEADER = """|Program|Answer, MiB|Test runs|Processor seconds|Reason for an estimate|
|---|---|---|---|---|"""
TABLES = {
    "programs": PROGRAMS,
    "programs added later": ADDED_LATER,
    "programs for frameworks": FRAMEWORKS,
    "programs for frameworks added later": FRAMEWORKS_ADDED_LATER,
}


def find_clone(repository: str, clones: Path) -> Path | None:
    """Returns the git folder, below clones, that has the repository's pinned commit."""
    for head in [*clones.glob("*/HEAD"), *clones.glob("*/*/HEAD"), *clones.glob("*/*/.git/HEAD")]:
        lookup = ["git", "--git-dir", str(head.parent), "cat-file", "-e", COMMITS[repository] + "^{tree}"]
        if subprocess.run(lookup, capture_output=True, check=False).returncode == 0:
            return head.parent
    return None


def check_out(repository: str, work: Path, clones: Path | None) -> None:
    """Puts the pinned files into WORK/NAME. An existing clone is only read."""
    folder = work / Path(repository).name
    folder.mkdir()
    if clones:
        clone = find_clone(repository, clones)
        if not clone:
            sys.exit(f"no clone in {clones} has commit {COMMITS[repository]} of {repository}; clone it there")
    else:
        clone = folder.with_suffix(".git")
        subprocess.run(["git", "init", "-q", "--bare", str(clone)], check=True)
        fetch = ["fetch", "-q", "--depth=1", f"https://github.com/{repository}", COMMITS[repository]]
        if subprocess.run(["git", "--git-dir", str(clone), *fetch], check=False).returncode != 0:
            sys.exit(f"cannot fetch {repository} from GitHub; with CLONES=folder, existing clones are used instead")
    git = ["git", "--git-dir", str(clone), "--work-tree", str(folder)]
    env = {**os.environ, "GIT_INDEX_FILE": str(folder.with_suffix(".index"))}
    subprocess.run([*git, "read-tree", COMMITS[repository]], env=env, check=True)
    # A partial clone may lack large files. A program that needs one of them fails later.
    subprocess.run([*git, "checkout-index", "--all"], env=env, check=False)


def count_child_seconds() -> float:
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(program: Program, work: Path, fleetctl: Path, python: str) -> dict[str, Any] | None:
    """Returns the document of `measure --json`, or None if the program failed."""
    root = work / Path(program.repository).name
    arguments = [word.format(inputs=work / "inputs", root=root) for word in shlex.split(program.arguments)]
    modules = root
    if program.package:
        modules = work / program.name / "site-packages"
        shutil.copytree(root / program.package, modules / program.package)
    env = {
        **os.environ,
        "PYTHONPATH": os.pathsep.join(filter(None, [str(modules), os.environ.get("PYTHONPATH")])),
        "TORCH_FORCE_NO_WEIGHTS_ONLY_LOAD": "1",  # ESM's checkpoints hold a Namespace
        "USE_HUB_KERNELS": "0",  # or else transformers downloads kernels while it runs
    }
    command = [str(fleetctl), "measure", "--no-gpu", "--gpu", CARD, "--json", "--", python, *arguments]
    done = subprocess.run(
        command,
        cwd=root / program.folder.format(inputs=work / "inputs"),
        env=env,
        stdin=subprocess.DEVNULL,
        capture_output=True,
        text=True,
        check=False,
    )
    if done.returncode != 0:
        print(f"{program.name} ended with exit code {done.returncode}:\n{done.stderr[-2000:]}", file=sys.stderr)
        return None
    return dict(json.loads(done.stdout))


def describe(measurement: dict[str, Any] | None) -> tuple[str, str]:
    """Returns the answer, and the first reason why it is no cap."""
    if not measurement:
        return "failed", ""
    answer = measurement["needs"][0]["answer"]
    if "allocator_cap_bytes" in answer:
        return f"cap {answer['allocator_cap_bytes'] // MIB}", ""
    reasons = [guess for guess in answer.get("guessed", []) if guess not in answer.get("safe_guesses", [])]
    return f"estimate {answer.get('estimate_bytes', 0) // MIB}", "".join(reasons[:1])


def parse_arguments() -> argparse.Namespace:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--fleetctl", type=Path, required=True)
    parser.add_argument("--python", required=True)
    parser.add_argument("--clones", type=Path, help="a folder of existing clones, to use in place of GitHub")
    parser.add_argument("names", nargs="*", help="the programs to run (default: all)")
    options = parser.parse_args()
    known = [program.name for programs in TABLES.values() for program in programs]
    if set(options.names) - set(known):
        parser.error("the programs are " + ", ".join(known))
    python = shutil.which(options.python)
    if not python:
        parser.error(f"there is no program {options.python}")
    options.python = os.path.abspath(python)
    return options


def print_table(programs: list[Program], title: str, work: Path, options: argparse.Namespace) -> list[str]:
    """Runs the programs, and returns their answers."""
    if not programs:
        return []
    print(HEADER, flush=True)
    answers = []
    for program in programs:
        before = count_child_seconds()
        measurement = measure(program, work, options.fleetctl.resolve(), options.python)
        seconds = count_child_seconds() - before
        answer, reason = describe(measurement)
        test_runs = (measurement or {}).get("test_runs", 0)
        print(f"|{program.name}|{answer}|{test_runs}|{seconds:.0f}|{reason}|", flush=True)
        answers.append(answer)
    caps = sum(answer.startswith("cap") for answer in answers)
    print(f"\n{caps} of {len(answers)} {title} got a cap on a virtual {CARD}.\n")
    return answers


def keep_named(programs: list[Program], names: list[str]) -> list[Program]:
    return [program for program in programs if program.name in names or not names]


def main() -> int:
    options = parse_arguments()
    tables = {title: keep_named(programs, options.names) for title, programs in TABLES.items()}
    chosen = [program for programs in tables.values() for program in programs]
    repositories = {program.repository for program in chosen}
    input_scripts = ["inputs.py"]
    if any(program in FRAMEWORKS + FRAMEWORKS_ADDED_LATER for program in chosen):
        repositories.add("huggingface/evaluate")
        input_scripts.append("framework_inputs.py")
    answers = []
    with tempfile.TemporaryDirectory(prefix="bench-programs-") as folder:
        work = Path(folder)
        for repository in sorted(repositories):
            check_out(repository, work, options.clones)
        for script in input_scripts:
            subprocess.run([options.python, "-B", str(Path(__file__).with_name(script)), folder], check=True)
        for title, programs in tables.items():
            answers += print_table(programs, title, work, options)
    return int("failed" in answers)


if __name__ == "__main__":
    sys.exit(main())
