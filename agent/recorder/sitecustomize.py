"""Python loads this file when it starts, wherever PYTHONPATH begins with its folder.

It waits for torch to be imported, caps its allocator at $OOMFLEET_CAP_BYTES, has
recorder.py watch it if a recording was ordered, and hands on to the sitecustomize
that it stands in front of. The cap needs no other file once cap.go has put in the
parts that explain and report a job's end, and works from Python 3.7 and torch 1.12
on. This file imports next to nothing: what it imported, a program's own module of
that name would no longer hide.
"""

from __future__ import annotations

import os
import sys

from oomfleet_ending import Ending
from oomfleet_firstuse import FirstUse, find_cuda_starter, is_card_question
from oomfleet_settings import SettingsWatch

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Sequence
    from importlib.machinery import ModuleSpec
    from types import ModuleType
    from typing import Any

FOLDER = os.path.dirname(os.path.abspath(__file__))
# From this release of torch on, setting the current device's memory fraction creates no CUDA context.
CAPS_WITHOUT_CONTEXT = (2, 10)


def warn(what: str, error: Exception) -> None:
    print(f"oomfleet: {what}: {type(error).__name__}: {error}", file=sys.stderr)


class Cap:
    """Limits the allocator to the same bytes on each GPU. The script may lower the limit, but not raise it."""

    def __init__(self, torch: Any, limit: int) -> None:
        self.torch = torch
        self.cuda, self.core, self.limit = torch.cuda, torch._C, limit
        self.capped: set[int] = set()
        self.limits: dict[int, int] = {}  # by GPU: the cap, or a lower limit of the script's
        self.chose_device = False

    def install(self) -> None:
        set_fraction, set_device = self.core._cuda_setMemoryFraction, getattr(self.core, "_cuda_setDevice", None)

        def lower_fraction(fraction: float, i: int) -> None:
            total = self.cuda.get_device_properties(i).total_memory
            set_fraction(min(fraction, (self.limit + 0.5) / total), i)  # torch truncates the product
            self.capped.add(i)
            self.limits[i] = min(int(fraction * total), self.limit)

        self.core._cuda_setMemoryFraction = lower_fraction
        if set_device:

            def set_capped_device(i: int) -> None:
                self.chose_device = True
                set_device(i)
                self.apply(i)

            self.core._cuda_setDevice = set_capped_device
        self.cuda._lazy_call(self.start_or_wait)

    def start_or_wait(self) -> None:
        """A launcher that only asks about the card must not get a context from the cap."""
        release = tuple(int(part) for part in self.torch.__version__.split(".")[:2])
        can_wait = hasattr(self.core, "_cuda_hasPrimaryContext") and hasattr(self.core, "_cuda_getDevice")
        if can_wait and release < CAPS_WITHOUT_CONTEXT and is_card_question(*find_cuda_starter()):
            FirstUse(self.torch, self.start).wait()
        else:
            self.start()

    def apply(self, i: int) -> None:
        if i in self.capped or i < 0:
            return
        self.capped.add(i)
        try:
            self.cuda.set_per_process_memory_fraction(1.0, i)
        except Exception as error:  # noqa: BLE001  the job goes on
            warn(f"no memory cap is set on GPU {i}", error)

    def start(self) -> None:
        """Setting a fraction may create a CUDA context of some hundred MiB. So of several GPUs, only those that the
        process is likely to use are capped at once, and the others when it first uses them."""
        import multiprocessing
        import threading

        devices = range(self.cuda.device_count())
        now = [i for i in devices if str(i) in os.environ.get("OOMFLEET_RECORD_DEVICES", "").split()]
        is_worker = "LOCAL_RANK" in os.environ or multiprocessing.current_process().name != "MainProcess"
        if len(devices) == 1 or not hasattr(self.core, "_cuda_hasPrimaryContext"):
            now = list(devices)
        elif not (now or is_worker or self.chose_device):
            now = [0]
        for i in now:
            with self.cuda.device(i):  # setting a fraction makes its device the current one
                self.apply(i)
        if len(now) < len(devices):
            threading.Thread(target=self.follow, args=(devices,), daemon=True).start()

    def follow(self, devices: range) -> None:
        import time

        while len(self.capped) < len(devices):
            time.sleep(0.1 if self.capped else 0.01)
            for i in devices:
                if i not in self.capped and self.core._cuda_hasPrimaryContext(i):
                    self.apply(i)


def watch(torch: ModuleType) -> None:
    """Caps and records torch as the environment says. Nothing that goes wrong here stops the program."""
    limit = 0
    try:
        asked = [int(os.environ.get(name) or 0) for name in ("OOMFLEET_CAP_BYTES", "OOMFLEET_RECORD_QUOTA")]
        if max(asked) > 0 and hasattr(torch._C, "_cuda_init"):  # a build for the CPU has nothing to cap
            cap = Cap(torch, min(n for n in asked if n > 0))
            if ending:  # first, since setting the cap may already fail on a full card
                ending.prepare(torch, cap)
            cap.install()
            limit = cap.limit
    except Exception as error:  # noqa: BLE001
        warn("no memory cap is set", error)
    folder = os.environ.get("OOMFLEET_RECORD_DIR")
    try:
        if folder:
            settings_watch.watch_torch(torch)
            load_recorder().watch(torch, folder, limit)
    except Exception as error:  # noqa: BLE001
        try:
            with open(f"{folder}/problem", "w", encoding="utf-8") as file:
                file.write(f"{type(error).__name__}: {error}")
        except OSError:
            warn("this process is not recorded", error)


def load_recorder() -> Any:
    import importlib.util

    spec: Any = importlib.util.spec_from_file_location("oomfleet_recorder", os.path.join(FOLDER, "recorder.py"))
    module = sys.modules[spec.name] = importlib.util.module_from_spec(spec)
    spec.loader.exec_module(module)
    return module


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


def restore_working_directory() -> None:
    """An empty PYTHONPATH that a script extends, as with $PYTHONPATH:src, gains the working directory, and jobs rely on
    that. With this file's folder in it, it does not. The directory comes last, so that it hides nothing."""
    if not os.environ.get("OOMFLEET_EMPTY_PATH"):
        return
    try:
        if any(os.path.abspath(entry) != FOLDER for entry in os.environ.get("PYTHONPATH", "").split(os.pathsep)):
            sys.path.append(os.getcwd())
    except OSError:
        pass  # the directory has been removed


def keep_journal(journal: str) -> None:
    """Has the files that this process opens noted for the agent that started it."""
    try:
        for ending in (".py", ".looks.py"):
            with open(journal + ending, encoding="utf-8") as script:
                exec(compile(script.read(), script.name, "exec"), {})  # noqa: S102  the agent wrote it
    except OSError as error:
        warn("this process's files are not watched", error)


ending = Ending() if os.environ.get("OOMFLEET_CAP_BYTES") and not os.environ.get("OOMFLEET_RECORD_DIR") else None
settings_watch = SettingsWatch()
if os.environ.get("OOMFLEET_RECORD_DIR") or os.environ.get("OOMFLEET_JOURNAL"):
    settings_watch.watch_variables()
if os.environ.get("OOMFLEET_JOURNAL"):
    keep_journal(os.environ["OOMFLEET_JOURNAL"])
    sys.modules["oomfleet_hook"] = sys.modules[__name__]  # a fork of an agent's warm interpreter calls watch itself
if os.environ.get("OOMFLEET_RECORD_DIR") or os.environ.get("OOMFLEET_CAP_BYTES"):
    sys.meta_path.insert(0, Lookout())
if __name__ == "sitecustomize":
    hand_on()
    restore_working_directory()
