"""Puts the virtual GPU under torch. It is installed as sitecustomize.py, in a folder on PYTHONPATH.

Like the recorder's file of that name, it imports next to nothing, and then loads the sitecustomize that it hides.
"""

from __future__ import annotations

import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from importlib.machinery import ModuleSpec
    from types import ModuleType
    from typing import Any

FOLDER = os.path.dirname(os.path.abspath(__file__))


class TorchFinder:
    """Finds nothing itself, but loads the stand-in for CUDA just before torch is executed."""

    asking = False

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name != "torch" or self.asking:
            return None
        import importlib.util

        self.asking = True
        try:
            spec: Any = importlib.util.find_spec(name)
        finally:
            self.asking = False
        if spec is None or spec.origin is None:
            return spec
        execute = spec.loader.exec_module

        def exec_module(torch: ModuleType) -> None:
            vars(spec.loader).pop("exec_module", None)
            sys.meta_path.remove(self)
            from oomfleet_virtual import start

            library = start.before_torch(os.path.dirname(spec.origin))
            execute(torch)
            start.after_torch(torch, library)

        spec.loader.exec_module = exec_module
        return spec


# The package stays importable from a folder of its own, while this folder makes way for the next sitecustomize.
sys.path[:] = [os.path.dirname(FOLDER) if os.path.abspath(entry) == FOLDER else entry for entry in sys.path]
this = sys.modules.pop("sitecustomize")
try:
    import sitecustomize  # noqa: F401
except ModuleNotFoundError as error:
    if error.name != "sitecustomize":
        raise
finally:
    sys.modules.setdefault("sitecustomize", this)
    # Inductor starts its workers with sys.path as their PYTHONPATH.
    sys.path.insert(sys.path.index(os.path.dirname(FOLDER)), FOLDER)
    sys.meta_path.insert(0, TorchFinder())  # last, so that it stands in front of the recorder's finder
