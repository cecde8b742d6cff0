"""Python loads this file when it starts, wherever PYTHONPATH begins with its folder.

It waits for torch to be imported, has recorder.py watch it, and hands on to the
sitecustomize that it stands in front of. It imports next to nothing: what it
imported, a program's own module of that name would no longer hide.
"""

from __future__ import annotations

import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from importlib.machinery import ModuleSpec
    from types import ModuleType

FOLDER = os.path.dirname(os.path.abspath(__file__))


def watch(torch: ModuleType) -> None:
    """Has the recorder watch torch. Whatever goes wrong there is no business of the program's."""
    import importlib.util

    spec = importlib.util.spec_from_file_location("oomfleet_recorder", os.path.join(FOLDER, "recorder.py"))
    if spec is None or spec.loader is None:
        return
    module = importlib.util.module_from_spec(spec)
    sys.modules[spec.name] = module
    spec.loader.exec_module(module)
    module.watch(torch)


class Lookout:
    """A finder that finds nothing itself: it sees torch coming, and steps aside once torch is loaded. Not sooner: libraries
    like transformers first ask whether torch is there, and drop what they found."""

    asking = False  # another finder may ask all finders in turn

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name != "torch" or self.asking:
            return None
        self.asking = True
        try:
            for finder in sys.meta_path:
                spec = finder.find_spec(name, path, target) if hasattr(finder, "find_spec") else None
                if spec is not None:
                    self.follow(spec)
                    return spec
            return None
        finally:
            self.asking = False

    def follow(self, spec: ModuleSpec) -> None:
        """Lets the loader do its work and looks at the module then. The loader stays torch's own."""
        loader = spec.loader
        run = getattr(loader, "exec_module", None)
        if run is None or "exec_module" in vars(loader):
            return

        def exec_module(module: ModuleType) -> None:
            vars(loader).pop("exec_module", None)
            if self in sys.meta_path:
                sys.meta_path.remove(self)
            run(module)
            watch(module)

        vars(loader)["exec_module"] = exec_module


def hand_on() -> None:
    """Loads the sitecustomize that would have been loaded without this one, if there is any."""
    sys.path[:] = [entry for entry in sys.path if os.path.abspath(entry) != FOLDER]
    this = sys.modules.pop("sitecustomize", None)
    try:
        import sitecustomize  # noqa: F401
    except ModuleNotFoundError as error:
        if error.name != "sitecustomize":
            raise
    finally:
        if this is not None:
            sys.modules.setdefault("sitecustomize", this)


if os.environ.get("OOMFLEET_RECORD_DIR"):
    sys.meta_path.insert(0, Lookout())
if __name__ == "sitecustomize":
    hand_on()
