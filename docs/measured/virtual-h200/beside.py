"""Compares dry runs with real ones on an H200, and prints a line of JSON for each job. Usage: FLEETCTL OUT JOBS

Each line of the file JOBS has a name, a folder and Python's arguments. A job is recorded and dry-run. Then it runs under
the dry run's cap, and under its boundary plus 1 %. WORKERS jobs run at once.
"""

from __future__ import annotations

import concurrent.futures
import json
import os
import re
import subprocess
import sys
from pathlib import Path
from typing import Any

fleetctl, out = os.path.abspath(sys.argv[1]), Path(sys.argv[2]).resolve()


def compare(line: str) -> None:
    name, folder, *arguments = line.split()
    row: dict[str, Any] = {"job": name}

    def call(tag: str, *flags: str) -> tuple[int, str]:
        with open(out / f"{name}.{tag}.log", "w") as log:
            command = [fleetctl, *flags, "--", "python3", *arguments]
            done = subprocess.run(command, cwd=folder, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=log, text=True, check=False)
            log.write(done.stdout)
        return done.returncode, done.stdout

    for tag, flags in (("dry", ["--no-gpu", "--no-sandbox", "--gpu", "H200"]), ("real", [])):
        code, text = call(tag, "measure", "--json", "-o", str(out / f"{name}.{tag}.parquet"), *flags)
        needs = json.loads(text)["needs"] if text else []
        answer = needs[0]["answer"] if needs else {}
        amounts = {key: (answer.get(f"{key}_bytes") or 0) >> 20 for key in ("boundary", "boundary_with_workspaces", "allocator_cap", "card")}
        row[tag] = {"exit": code, **amounts}
    if row["dry"]["allocator_cap"]:
        for tag, cap in (("under_cap", row["dry"]["allocator_cap"]), ("under_boundary", int(row["dry"]["boundary"] * 1.01) + 2)):
            code, text = call(tag, "run", "--cap", f"{cap}MiB")
            row[tag] = {"cap": cap, "exit": code, "step_ms": next(map(float, re.findall(r"^step (\S+) ms", text, re.MULTILINE)), None)}
    print(json.dumps(row), flush=True)


out.mkdir(exist_ok=True)
with concurrent.futures.ThreadPoolExecutor(int(os.environ.get("WORKERS", "1"))) as pool:
    list(pool.map(compare, Path(sys.argv[3]).read_text().splitlines()))
