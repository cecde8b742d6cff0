# The part of sitecustomize.py that checks whether a job has arrived where its cap was made for. A scheduler reads only
# the job's script or manifest, and cannot see what an image or the program itself changes.

from __future__ import annotations

import os

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Mapping
    from typing import Any

ALLOCATOR_SETTINGS = "PYTORCH_CUDA_ALLOC_CONF"


def read_setting(environ: Mapping[str, str], name: str, torch_version: str) -> str:
    """Returns the value that torch goes by. Version 2.10 added a second name for the allocator's settings."""
    if name != ALLOCATOR_SETTINGS or name in environ:
        return environ.get(name, "")
    release = tuple(int(part) for part in torch_version.split(".")[:2])
    return environ.get("PYTORCH_ALLOC_CONF", "") if release >= (2, 10) else ""


def normalize_setting(value: str) -> str:
    """Leaves out what makes no difference: spaces, the order, defaults that are often spelt out, and the cap itself."""
    import re

    items = re.findall(r"(?:\[[^\]]*\]|[^,])+", "".join(value.split()))
    ignored = ("per_process_memory_fraction:", "expandable_segments:False", "backend:native")
    return ",".join(sorted(item for item in items if not item.startswith(ignored)))


def describe_setting(name: str, value: str) -> str:
    return f"{name}={value}" if value else f"no {name}"


class Arrival:
    """Compares a process with what jobreport.Job says of its cap."""

    def __init__(self) -> None:
        self.first_environ = dict(os.environ)

    def find_differences(self, job: dict[str, Any], card: str, torch_version: str) -> list[tuple[str, str]]:
        """Returns pairs of what the cap was made for, and what the process has."""
        differences = []
        cards = job.get("cards", [])
        words = card.upper().replace("-", " ").replace("_", " ").split()
        if cards and not any(known["model"] in words for known in cards):
            differences.append((" or ".join(known["name"] for known in cards), card))
        # What a swept program sets itself was also set while it was measured.
        environ = self.first_environ if job.get("swept_program") else os.environ
        for name, value in sorted(job.get("settings", {}).items()):
            wanted = normalize_setting(value)
            found = normalize_setting(read_setting(environ, name, torch_version))
            if wanted != found:
                differences.append((describe_setting(name, wanted), describe_setting(name, found)))
        return differences

    def check(self, job: dict[str, Any], card: str, torch_version: str) -> str:
        """Returns the line to print, or nothing if all is as expected."""
        differences = self.find_differences(job, card, torch_version)
        if not differences:
            return ""
        wanted, found = (" and ".join(side) for side in zip(*differences))
        return f"this job's cap was made for {wanted}, but it has {found}, so it may not fit. Ask for that instead."
