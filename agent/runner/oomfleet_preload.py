"""Imports torch and the built-in workloads' models once for all of the runner's forks, as far as they can share them.

Some packages start CUDA when they are imported, and transformers imports those wherever they are installed. An import
cannot be undone, so the runner then starts over and stops before it. Each fork makes the remaining imports itself.
"""

import contextlib
import importlib
import json
import os
import sys
from typing import Any, NoReturn

from oomfleet_driver import ask_nvml, has_started_driver

START_OVER_OPTION = "--start-over"
# In order. A dot stands before a class, whose module transformers imports when it is first asked for.
PRELOADED = ("torch", "transformers", "transformers.EsmForProteinFolding", "transformers.EsmFold2Model")


def preload(runner_file: str, earlier_attempt: "dict[str, str] | None") -> "dict[str, str]":
    """Returns what the event hello says of the libraries. Raises ImportError without torch."""
    environ = dict(os.environ)
    names = PRELOADED[: PRELOADED.index(earlier_attempt["starts_cuda"])] if earlier_attempt else PRELOADED

    imported: dict[str, Any] = {}
    starts_cuda = ""
    with ask_nvml():
        for name in names:  # all of them, so that the agent learns of each package that a run may use
            # Only torch is needed. A job may do without the others, and a built-in workload reports its own error.
            with contextlib.nullcontext() if name == "torch" else contextlib.suppress(Exception):
                imported[name] = import_library(name)
            if not starts_cuda and has_started_driver():
                starts_cuda = name

    libraries = earlier_attempt or describe_libraries(imported)
    if starts_cuda:
        start_over(runner_file, {**libraries, "starts_cuda": starts_cuda}, environ)
    return libraries


def import_library(name: str) -> Any:
    module, _, attribute = name.partition(".")
    found = importlib.import_module(module)
    return getattr(found, attribute) if attribute else found


def describe_libraries(imported: "dict[str, Any]") -> "dict[str, str]":
    torch = imported["torch"]
    has_esmfold = "transformers.EsmForProteinFolding" in imported
    return {
        "torch": str(torch.__version__),
        "cuda": torch.version.cuda or "",
        "transformers": imported["transformers"].__version__ if has_esmfold else "",
    }


def start_over(runner_file: str, attempt: "dict[str, str]", environ: "dict[str, str]") -> NoReturn:
    words = [sys.executable, "-u", runner_file, START_OVER_OPTION, json.dumps(attempt)]
    os.execve(words[0], words, environ)
