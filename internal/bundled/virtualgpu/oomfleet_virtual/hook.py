"""Puts the virtual GPU under torch. It is installed as sitecustomize.py, in a folder on PYTHONPATH.

Like the recorder's file of that name, it imports next to nothing, and then loads the sitecustomize that it hides.
"""

from __future__ import annotations

import atexit
import os
import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from importlib.machinery import ModuleSpec
    from types import ModuleType
    from typing import Any

FOLDER = os.path.dirname(os.path.abspath(__file__))
IS_COMPARED = bool(os.environ.get("OOMFLEET_VIRTUAL_COMPARED"))
SEED = int(os.environ["RANK"]) if os.environ.get("RANK", "").isdigit() else 0


class Finder:
    """Finds nothing itself, but has a module executed by a function of ours, which is given the usual way to do it."""

    asking = False

    def __init__(self, name: str, wrapper: Callable[[Callable[[ModuleType], None], Any], None]) -> None:
        self.name, self.wrapper = name, wrapper

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name != self.name or self.asking:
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

        def exec_module(module: ModuleType) -> None:
            vars(spec.loader).pop("exec_module", None)
            sys.meta_path.remove(self)
            self.wrapper(execute, module)

        spec.loader.exec_module = exec_module
        return spec


def load_torch(execute: Callable[[ModuleType], None], torch: Any) -> None:
    """Loads the stand-in for CUDA just before torch."""
    from oomfleet_virtual import start

    library = start.before_torch(os.path.dirname(torch.__spec__.origin))
    execute(torch)
    if IS_COMPARED:
        torch.default_generator.manual_seed(SEED)
    start.after_torch(torch, library)


def load_seeded(execute: Callable[[ModuleType], None], module: Any) -> None:
    """Seeds Python's or NumPy's generators, before the job can. Runs must differ in nothing but the made-up values."""
    execute(module)
    if hasattr(module, "seed"):  # it may be the job's own random.py
        module.seed(SEED)
    if hasattr(module, "bit_generator"):  # where default_rng() gets its seed
        import random

        module.bit_generator.randbits = random.Random(SEED).getrandbits


def report_exception() -> None:
    """Reports the error that ended the process. The recorder does so only once CUDA has started."""
    if (error := getattr(sys, "last_value", None)) is not None:
        from oomfleet_virtual import failures

        failures.report_exception(error)


class Mover:
    """os.rename or os.replace for a sandbox, which may refuse to move between folders. Triton stores every kernel so.

    It is no function, since pathlib before Python 3.11 would make a method of one.
    """

    def __init__(self, rename: Callable[..., None]) -> None:
        self.rename, self.__name__ = rename, rename.__name__

    def __call__(self, src: Any, dst: Any, **folders: Any) -> None:
        try:
            self.rename(src, dst, **folders)
        except OSError as error:
            from oomfleet_virtual import failures

            if any(folders.values()) or not failures.move_by_copy(error, os.fsdecode(src), os.fsdecode(dst), self.rename):
                raise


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
    sys.meta_path.insert(0, Finder("torch", load_torch))  # last, so that it stands in front of the recorder's finder
    if IS_COMPARED:
        sys.meta_path[:0] = [Finder("random", load_seeded), Finder("numpy.random", load_seeded)]
        atexit.register(report_exception)
        if str(os.getppid()) == os.environ.get("OOMFLEET_VIRTUAL_STARTED_BY"):
            os.environ["OOMFLEET_VIRTUAL_FIRST_PROCESS"] = str(os.getpid())
        os.rename, os.replace = Mover(os.rename), Mover(os.replace)
        if "random" in sys.modules:
            sys.modules["random"].seed(SEED)
    if "OOMFLEET_VIRTUAL_LEFT_OUT" in os.environ:  # in a test run
        from oomfleet_virtual import rewriting

        rewriting.rewrite_users_files(os.environ["OOMFLEET_VIRTUAL_LEFT_OUT"].split("/"))
