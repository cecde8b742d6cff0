"""Imports a job's installed packages once, and runs its script in each fork as a new interpreter would."""

import atexit
import builtins
import collections.abc
import contextlib
import ctypes
import fcntl
import gc
import importlib
import importlib.machinery
import io
import json
import os
import runpy
import stat
import sys
import threading
import types
import weakref
from typing import Any, NoReturn

from oomfleet_departures import shared_modules
from oomfleet_driver import ask_nvml, has_started_driver
from oomfleet_seeds import unseeded_generators

WARM_OPTION = "--warm"
BUFFERED_FILES = (io.TextIOWrapper, io.BufferedWriter, io.BufferedRandom)
STANDARD_LIBRARY = os.path.dirname(os.__file__) + "/"


class CannotFork(Exception):
    """Its text says why, as a clause about the job."""


def find_script_folder(target: "list[str]") -> "list[str]":
    """Returns what Python puts in front of sys.path for a script, or for -m or -c and their argument."""
    if getattr(sys.flags, "safe_path", False):
        return []
    if target[0] == "-c":
        return [""]
    return [os.getcwd() if target[0] == "-m" else os.path.dirname(os.path.realpath(target[0]))]


def list_written_files() -> "set[str]":
    """Returns the descriptors of the ordinary files that this process has open for writing."""
    found = set()
    for number in os.listdir("/proc/self/fd"):
        with contextlib.suppress(OSError):  # that of the listing itself is closed by now
            is_writable = fcntl.fcntl(int(number), fcntl.F_GETFL) & (os.O_WRONLY | os.O_RDWR)
            if is_writable and stat.S_ISREG(os.fstat(int(number)).st_mode):
                found.add(number)
    return found


class WatchedArguments(list):
    """Stands in for sys.argv while the arguments are not known. Only the program's name can be read unnoticed."""

    def __init__(self, program: str, on_read: "collections.abc.Callable[[], None]") -> None:
        super().__init__([program])
        self.on_read = on_read

    def __getitem__(self, index: Any) -> Any:
        if index != 0:
            self.on_read()
        return super().__getitem__(index)

    def __iter__(self) -> Any:
        self.on_read()
        return super().__iter__()

    def __len__(self) -> int:
        self.on_read()
        return super().__len__()

    def __contains__(self, word: object) -> bool:
        self.on_read()
        return super().__contains__(word)

    def __bool__(self) -> bool:
        return True

    def copy(self) -> list:
        return self[:]

    def __reduce__(self) -> tuple:
        """multiprocessing sends the arguments to each worker that it does not fork, which knows only plain lists."""
        return list, (self[:],)


class QuickExit:
    """Ends a script's fork without taking the shared packages apart, which takes longer than most short jobs.

    Python has by then printed any error, waited for the script's threads, and called what was registered with atexit.
    """

    def __init__(self) -> None:
        self.code: int | None = None
        self.pid = 0
        self.shared_modules: set[str] = set()

    @contextlib.contextmanager
    def follow(self) -> "collections.abc.Iterator[None]":
        """Learns the exit code of the script that runs inside."""
        self.pid = os.getpid()
        self.shared_modules = set(sys.modules)
        try:
            yield
        except SystemExit as stop:
            self.code = stop.code if isinstance(stop.code, int) else int(stop.code is not None)
            raise
        except Exception:
            self.code = 1
            raise

    def leave(self) -> None:
        """The script's own objects are still released, since some write the end of a file when they are."""
        if self.code is None or self.pid != os.getpid():
            return
        for name in ("last_exc", "last_value", "last_traceback"):
            vars(sys).pop(name, None)
        variables = vars(sys.modules["__main__"])
        while variables:
            variables.popitem()  # the newest first, so that it still finds what it was made with
        for name in set(sys.modules) - self.shared_modules:
            del sys.modules[name]
        gc.collect()
        files = (found for found in gc.get_objects() if type(found) in BUFFERED_FILES)
        for file in (*files, sys.stdout, sys.stderr):
            with contextlib.suppress(Exception):  # it is closed, or its reader is gone
                file.flush()
        ctypes.CDLL(None).fflush(None)
        os._exit(self.code & 0xFF)


quick_exit = QuickExit()


def keep_operators_registered() -> None:
    """Otherwise torch would unregister the thousands of operators of the shared packages at the end of each fork."""
    library = getattr(sys.modules.get("torch.library"), "Library", ())
    for finalizer in list(weakref.finalize._registry):  # type: ignore[attr-defined]
        owner, *_ = finalizer.peek() or [None]
        if isinstance(owner, library):
            finalizer.atexit = False


@contextlib.contextmanager
def collect_garbage_once() -> "collections.abc.Iterator[None]":
    """Imports make little garbage, but each collection during them searches all that they have made so far."""
    usual = gc.get_threshold()
    gc.set_threshold(0)
    yield
    if gc.get_threshold()[0] == 0:  # unless a package has chosen its own
        gc.set_threshold(usual[0])
    gc.collect()


class SharedImports:
    """Imports the modules of a plan, which Plan in package forking describes, for as long as forks can share them.

    An import cannot be undone. So at the first one that cannot be shared, the process starts over and stops before it.
    """

    def __init__(self, arguments: "list[str]") -> None:
        self.plan_file, *earlier_attempt = arguments
        with open(self.plan_file, encoding="utf-8") as file:
            self.plan = json.load(file)
        self.modules = self.plan["modules"]
        self.why_no_more = "it does not import torch"
        if earlier_attempt:
            self.modules = self.modules[: int(earlier_attempt[0])]
            self.why_no_more = earlier_attempt[1]
        self.names = {module["name"] for module in self.modules}
        self.allowed_files = set(self.plan["files"])
        self.executed: set[str] = set()
        self.written_files = list_written_files()
        self.position = 0
        self.is_importing = False
        self.start_cuda: Any = None
        self.environ = dict(os.environ)
        self.folder = os.getcwd()
        self.interpreter = [sys.executable, *self.plan["options"]]
        self.runner = os.path.abspath(sys.argv[0])

    def load(self) -> None:
        """Raises CannotFork if torch is not among the shared modules, since the forks would then gain nothing."""
        target = self.plan["target"]
        if target:
            self.make_way_for_script(target)
        atexit.register(quick_exit.leave)  # first, so that it comes after all that the packages register
        sys.addaudithook(self.audit)
        self.is_importing = True
        with ask_nvml(), collect_garbage_once():
            with unseeded_generators.watch():
                for position, module in enumerate(self.modules):
                    self.position = position
                    if module["file"] not in self.executed and module["name"] not in sys.modules:
                        self.import_module(module["name"])
            shared_modules.find_patches()
        self.is_importing = False
        if "torch" not in sys.modules:
            raise CannotFork(self.why_no_more)
        if self.start_cuda:
            sys.modules["torch"]._C._cuda_init = self.start_cuda
        keep_operators_registered()
        sys.stdout.flush()
        sys.stderr.flush()
        gc.freeze()  # a collection in a fork would copy every page

    def make_way_for_script(self, target: "list[str]") -> None:
        """Gives the packages the __main__, the search path and the program's name that they would find."""
        self.runner_module = sys.modules["__main__"]
        sys.modules["__main__"] = types.ModuleType("__main__")
        script_folder = find_script_folder(target)
        sys.path[: len(script_folder)] = script_folder
        sys.argv = WatchedArguments(target[0], self.note_command_line)
        for name in list(sys.modules):
            own = importlib.machinery.PathFinder.find_spec(name, script_folder) if name.isidentifier() else None
            if own and own.has_location and name not in ("__main__", "sitecustomize"):
                raise CannotFork(f"its module {name} has the name of one of Python's")

    def note_command_line(self) -> None:
        if self.is_importing:
            self.start_over("reads the command line")

    def import_module(self, name: str) -> None:
        with contextlib.suppress(Exception, SystemExit):  # it failed in the job too, which went on
            importlib.import_module(name)
        shared_modules.add_root(name, self.names)
        if threading.active_count() > 1:
            self.start_over("starts a thread")
        if list_written_files() - self.written_files:
            self.start_over("keeps a file open for writing")
        if has_started_driver():
            self.start_over("starts CUDA")

    def audit(self, event: str, args: tuple) -> None:
        if not self.is_importing:
            return
        if event == "open" and args[2] & (os.O_WRONLY | os.O_RDWR):  # torch writes a module, and imports it
            self.allowed_files.add(args[0])
        elif event == "exec":
            self.check_code(args[0].co_filename)
            shared_modules.add_code(args[0])
        elif event == "import" and args[1]:  # an extension module
            self.check_code(args[1])

    def check_code(self, file: str) -> None:
        """Runs before a file's code does."""
        self.executed.add(file)
        is_standard = file.startswith(STANDARD_LIBRARY) and "-packages/" not in file
        is_allowed = is_standard or os.path.abspath(file) in self.allowed_files
        # An empty file has no code. torch finds a folder named cuda in many a job, for instance.
        if not is_allowed and os.path.isfile(file) and os.path.getsize(file) > 0:
            name = os.path.join(*file.split(os.sep)[-2:])
            self.start_over(f"runs {name}, which is not part of the job's installed packages")
        core: Any = getattr(sys.modules.get("torch"), "_C", None)
        if self.start_cuda is None and hasattr(core, "_cuda_init"):
            self.start_cuda = core._cuda_init
            core._cuda_init = lambda: self.start_over("starts CUDA")

    def start_over(self, what_it_does: str) -> NoReturn:
        self.is_importing = False
        why = f"importing {self.modules[self.position]['name']} {what_it_does}"
        os.chdir(self.folder)
        words = [*self.interpreter, self.runner, WARM_OPTION, self.plan_file, str(self.position), why]
        os.execve(words[0], words, self.environ)


def run_script(words: "list[str]") -> NoReturn:
    """Runs what follows the interpreter and its options on a command line. An error ends the process as usual."""
    if hasattr(sys, "orig_argv"):
        sys.orig_argv[sys.orig_argv.index(WARM_OPTION) - 1 :] = words
    main = vars(sys.modules["__main__"])
    main["__builtins__"] = builtins
    if words[0] == "-m":
        sys.argv[:] = ["-m", *words[2:]]
        runpy._run_module_as_main(words[1])  # type: ignore[attr-defined]  # Python itself calls it for -m
    elif words[0] == "-c":
        sys.argv[:] = ["-c", *words[2:]]
        exec(compile(words[1], "<string>", "exec", dont_inherit=True), main)  # noqa: S102  it is the job
    else:
        sys.argv[:] = words
        path = os.path.join(os.getcwd(), words[0])
        main.update(__file__=path, __cached__=None, __loader__=importlib.machinery.SourceFileLoader("__main__", path))
        with open(path, "rb") as file:
            code = compile(file.read(), path, "exec", dont_inherit=True)
        exec(code, main)  # noqa: S102  as above
    sys.exit(0)
