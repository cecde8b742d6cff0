"""Runs the scripts of steering.txt in one process, and prints those for which flow.py contradicts their title.

An argument selects the scripts whose title has it. The test runs only serve the probes: no allocations are compared.
"""

import ast
import contextlib
import io
import linecache
import os
import pathlib
import random
import re
import sys
import tempfile

import numpy
import torch
from oomfleet_virtual import chains, libraries, made_up, probes, rewriting, sites


def list_scripts():
    start, *scripts = pathlib.Path(__file__).with_suffix(".txt").read_text().split("\n-- ")[1:]
    for script in scripts:
        title, text = script.split(" --\n", 1)
        yield title, start.split(" --\n", 1)[1] + "\n" + text


def only_after_imports(watch):
    """A library's classes stay watched, so it is enough to search for them again when there are new modules."""
    modules = set()

    def watch_again(note_read):
        if not modules.issuperset(sys.modules):
            modules.update(sys.modules)
            watch(note_read)

    return watch_again


def observe(text, values="usual", first=None, shared=None):
    """Runs a script, as a test run if the first run's verdict is given."""
    probes.VALUES, made_up.KIND, made_up.IS_TEST = values, values, bool(first)
    sites.judged, probes.has_read = None, False
    for state in (sites.instructions, probes.kinds, probes.checksums, probes.turns, made_up.draws):
        state.clear()
    random.seed(0)
    numpy.random.seed(0)
    torch.manual_seed(0)
    variables = {"__name__": "job"}
    with tempfile.TemporaryDirectory() as folder, contextlib.redirect_stdout(io.StringIO()):
        os.chdir(folder)
        linecache.cache["job.py"] = (len(text), None, text.splitlines(True), "job.py")
        probes.wanted = first.flow.probes if first else set()
        code = rewriting.compile_for_test("job.py", [])
        with contextlib.suppress(*[SystemExit, Exception] if first else []):  # milder values would be tried then
            exec(code, variables)  # noqa: S102
    sites.judged = None
    observations = sites.observe({key: kinds for key, kinds in sites.list_seen().items() if key[0] == "job.py"}, set())
    observations.plain_globals = {name for name, value in variables.items() if sites.is_plain(value)}
    observations.inherited = libraries.list_inherited({"job"}) if "class " in text else {}
    observations.probed = probes.compare_runs(shared) if first else None
    return observations


def find_fault(title, text):
    def judge(vouched):
        observations.is_exit_code_seen = "under a shell" in title
        return chains.judge_source({"job.py": ast.parse(text)}, observations, vouched)

    lines = list(enumerate(text.splitlines(), 1))
    marked = {word: f"job.py:{number}" for number, line in lines for word in re.findall(r"# (\w+)$", line)}
    vouched = [marked[word] for word in ("vouched", "needless") if word in marked]
    observations = observe(text)
    found = first = judge(vouched)
    with tempfile.NamedTemporaryFile() as shared:
        for values in ["small", "large"] + ["mixed"] * ("EarlyStopping" in text):
            if not found.doubts:
                observations = observe(text, values, first, shared.name)
                found = judge(vouched)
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
    sys.path.append(str(pathlib.Path(__file__).resolve().with_name("site-packages")))
    libraries.watch_early_stopping = only_after_imports(libraries.watch_early_stopping)
    faults = {title: find_fault(title, text) for title, text in list_scripts() if "".join(sys.argv[1:]) in title}
    sys.exit("\n".join(f"{title}: {fault}" for title, fault in faults.items() if fault) or 0)
