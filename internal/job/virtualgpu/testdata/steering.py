"""Runs the scripts of steering.txt in one process, and prints those for which flow.py does not find what their title says."""

import contextlib
import io
import os
import pathlib
import sys
import tempfile

import torch  # noqa: F401
from oomfleet_virtual import flow, sites

start, *scripts = pathlib.Path(__file__).with_suffix(".txt").read_text().split("\n-- ")[1:]
wrong = 0
for script in scripts:
    title, text = script.split(" --\n", 1)
    text = start.split(" --\n", 1)[1] + "\n" + text
    with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stdout(io.StringIO()):
        os.chdir(folder)
        sites.instructions.clear()
        exec(compile(text, "job.py", "exec"), {})  # noqa: S102
    found = flow.Flow({"job.py": flow.ast.parse(text)}, {key: kinds for key, kinds in sites.list_seen().items() if key[0] == "job.py"}, set())
    found.follow()
    verdict = "steers" if found.doubts else "exits" if found.early_exits else "reports"
    if verdict != title.partition(":")[0]:
        wrong += 1
        print(f"{title}: {verdict}", [text.splitlines()[int(place.partition(":")[2]) - 1] for place in found.doubts])
sites.judged = None
sys.exit(wrong)
