"""Runs the scripts of steering.txt in one process, and prints those for which flow.py does not find what their title says."""

import ast
import contextlib
import io
import os
import pathlib
import re
import sys
import tempfile

import torch  # noqa: F401
from oomfleet_virtual import chains, sites


def list_scripts():
    start, *scripts = pathlib.Path(__file__).with_suffix(".txt").read_text().split("\n-- ")[1:]
    for script in scripts:
        title, text = script.split(" --\n", 1)
        yield title, start.split(" --\n", 1)[1] + "\n" + text


def observe(text):
    with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stdout(io.StringIO()):
        os.chdir(folder)
        sites.instructions.clear()
        variables = {}
        exec(compile(text, "job.py", "exec"), variables)  # noqa: S102
    sites.judged = len(sites.instructions)
    seen = {key: kinds for key, kinds in sites.list_seen().items() if key[0] == "job.py"}
    return chains.Observations(seen, set(), {name for name, value in variables.items() if sites.is_plain(value)})


def find_fault(title, text, observations):
    def judge(vouched):
        return chains.judge_source({"job.py": ast.parse(text)}, observations, vouched)

    observations.is_exit_code_seen = "under a shell" in title
    lines = list(enumerate(text.splitlines(), 1))
    marked = {word: f"job.py:{number}" for number, line in lines for word in re.findall(r"# (\w+)$", line)}
    found = judge([marked[word] for word in ("vouched", "needless") if word in marked])
    verdict = "steers" if found.doubts else "exits" if found.early_exits else "reports"
    if verdict != title.partition(":")[0]:
        return f"{verdict} {found.doubts}"
    if marked.get("needless") in found.relied_on:
        return f"it relies on {found.relied_on}"
    if "vouched" in marked and marked["vouched"] not in found.relied_on:
        return f"it relies only on {found.relied_on}"
    chain = tuple(marked.get(link, "") for link in ("read", "branch", "use"))
    if "use" in marked and chain != (found.doubts[0].read, found.doubts[0].branch, found.doubts[0].use):
        return f"the chain is {found.doubts[0]}, want {chain}"
    if "use" in marked and judge(found.to_vouch).doubts:
        return f"it is not enough to vouch for {found.to_vouch}"
    return ""


if __name__ == "__main__":
    faults = {title: find_fault(title, text, observe(text)) for title, text in list_scripts()}
    sites.judged = None
    sys.exit("\n".join(f"{title}: {fault}" for title, fault in faults.items() if fault) or 0)
