# Notices that a job concerns itself with the settings of PyTorch's allocator. No variable can carry the cap of such a
# job. Comparing values would not show it: a job may assign the value that it was given, or look for a variable only to
# do something else if it is set. This is a part of both the runner and the recorder's hook.

from __future__ import annotations

import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

SETTINGS_VARIABLES = ("PYTORCH_CUDA_ALLOC_CONF", "PYTORCH_ALLOC_CONF", "PYTORCH_HIP_ALLOC_CONF")
# Every public function for the settings or for the memory fraction calls one of these in torch._C.
SETTINGS_FUNCTIONS = (
    "_accelerator_setAllocatorSettings",
    "_cuda_cudaCachingAllocator_set_allocator_settings",
    "_cuda_setMemoryFraction",
)
# These modules act only for their callers.
SETTINGS_GO_BETWEENS = ("os", "collections.abc", "_collections_abc", "torch.cuda", "torch.cuda.memory")


def is_called_by_job() -> bool:
    """Tells a job's call of the function that asks this from a call by the runner, the hook or the recorder."""
    frame: Any = sys._getframe(1)
    while frame.f_back and frame.f_code.co_name in ("notice", "watched"):
        frame = frame.f_back
    # An agent's journal has put get_variable in the place of os.environ[name].
    while frame.f_back and (
        frame.f_globals.get("__name__") in SETTINGS_GO_BETWEENS or frame.f_code.co_name == "get_variable"
    ):
        frame = frame.f_back
    has_this_module = "SettingsWatch" in frame.f_globals  # as the runner and the hook do
    return not has_this_module and frame.f_globals.get("__name__") != "oomfleet_recorder"


class SettingsWatch:
    def __init__(self) -> None:
        self.is_touched = False

    def watch_variables(self) -> None:
        """os.environ encodes a name whenever it is looked up, set or removed, and decodes those that it lists."""
        environ: Any = os.environ
        decode = environ.decodekey

        # A copy of the environment looks up each name that is listed. These objects tell that from a job's own lookup.
        listed = {os.fsencode(name): "".join(name) for name in SETTINGS_VARIABLES}
        listed_ids = {id(name) for name in listed.values()}
        environ.decodekey = lambda key: listed.get(key) or decode(key)
        self.wrap(environ, "encodekey", lambda name: name in SETTINGS_VARIABLES and id(name) not in listed_ids)

        for function in ("putenv", "unsetenv"):
            self.wrap(os, function, lambda name, *_: os.fsdecode(name) in SETTINGS_VARIABLES)
        self.wrap(environ, "clear", lambda: True)

    def watch_torch(self, torch: Any) -> None:
        core = getattr(torch, "_C", None)
        for function in SETTINGS_FUNCTIONS:
            if hasattr(core, function):
                self.wrap(core, function, lambda *_: True)

        if self.is_touched:  # by an import of the warm interpreter that this process was forked from
            self.report()

    def wrap(self, owner: Any, name: str, is_about_settings: Callable[..., bool]) -> None:
        plain = getattr(owner, name)

        def watched(*args: Any, **options: Any) -> Any:
            if is_about_settings(*args):
                self.notice()
            return plain(*args, **options)

        setattr(owner, name, watched)

    def notice(self) -> None:
        if not self.is_touched and is_called_by_job():
            self.is_touched = True
            self.report()

    def report(self) -> None:
        """Tells an agent through the run's journal, and fleetctl measure through a file beside the recording."""
        if hasattr(sys, "audit"):
            sys.audit("allocator settings", "/")
        try:
            os.close(os.open(os.environ["OOMFLEET_RECORD_DIR"] + "/touches-settings", os.O_CREAT | os.O_WRONLY, 0o600))
        except (KeyError, OSError):
            return  # nothing is recorded, or the recording fails as well
