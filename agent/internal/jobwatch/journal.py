"""Notes the paths that this process uses in the journal of its run, which $OOMFLEET_JOURNAL names.

An entry is a letter, a path and a zero byte; journal.go explains the letters. The program behaves as before, and
nothing that goes wrong here reaches it. This file imports only what Python has loaded already, so it hides no module.
"""

from __future__ import annotations

import os
import sys

TYPE_CHECKING = False  # as in typing, which must not be imported here
if TYPE_CHECKING:
    from collections.abc import Iterator, Sequence

# The letters of the events whose first argument is a path.
LETTERS = {"ctypes.dlopen": "r", "os.listdir": "d", "os.scandir": "d", "os.chdir": "l", "os.readlink": "l"}
LETTERS.update({"missing module": "m", "missing submodule": "u", "missing variable": "e", "fork departs": "b"})
LETTERS.update({"allocator settings": "j"})
EVENTS = {*LETTERS, "open", "exec", "import", "os.rename", "os.remove", "subprocess.Popen", "os.system"}
EVENTS.update({"os.putenv", "os.unsetenv", "os._clearenv", "reused module"})
# Cached bytecode has this in its name, wherever it lies. The event "exec" names its source.
CACHE_TAG = f".{sys.implementation.cache_tag}."

# These modules look up variables only for their callers.
GO_BETWEENS = ("os", "posixpath", "collections.abc", "_collections_abc")


class Journal:
    def __init__(self) -> None:
        self.path = ""
        self.plain_readlink = os.readlink

    def audit(self, event: str, args: tuple) -> None:
        if event not in EVENTS:
            return
        try:
            # The runner gives each of its forks another journal. A job may also clear its environment.
            if os.environ.get("OOMFLEET_JOURNAL", self.path) != self.path:
                self.begin()
            self.note_event(event, args)
        except Exception:  # noqa: BLE001  an error here would be one of the job's own call
            return

    def begin(self) -> None:
        self.noted: set[str] = set()
        self.search_path: list[str] = []
        # The variables that have changed since code was last loaded, by their entries, with the values that they had.
        self.earlier_values: dict[str, bytes | None] = {}
        self.path = os.environ["OOMFLEET_JOURNAL"]
        self.note("s", os.path.dirname(os.__file__))
        self.note("l", os.environ.get("PWD"))  # a shell's name for the present folder keeps its links
        self.note("l", sys.argv[0])

    def note_event(self, event: str, args: tuple) -> None:
        if event in LETTERS:
            self.note(LETTERS[event], args[0])
        elif event == "open":
            self.note_open(args[0], args[2])
        elif event in {"exec", "import"}:  # an import has a file's name only for an extension module
            self.note_code(args[0].co_filename if event == "exec" else args[1])
        elif event == "reused module":
            self.note_variables_in_force()
            self.note("a", "/" + args[0])
        elif event == "os.rename":
            self.note("w", args[0], args[2])
            self.note("w", args[1], args[3])
        elif event == "os.remove":
            self.note("w", *args)
        elif event in {"os.putenv", "os.unsetenv"}:
            self.note_assignment(*args)
        elif event == "os._clearenv":  # os.environ.clear() from Python 3.15 on
            for name in list(os.environ._data):  # type: ignore[attr-defined]
                self.note_assignment(name)
        else:
            self.note_variables_in_force()  # the new process may import packages too
            self.note_shell_scripts(args[1] if event == "subprocess.Popen" else args)

    def note_open(self, name: str | bytes | int, flags: int) -> None:
        if not flags & (os.O_WRONLY | os.O_TRUNC | os.O_EXCL):
            self.note("r", name)
        if flags & (os.O_WRONLY | os.O_RDWR):
            self.note("w", name)

    def note_code(self, name: str | None) -> None:
        if name is None or name.startswith("<"):
            return
        self.note_variables_in_force()
        self.note("x", name)
        if name.endswith("/safetensors/__init__.py"):
            self.watch_safetensors()
        if sys.path != self.search_path:
            self.search_path = list(sys.path)
            for folder in self.search_path:
                self.note("p", folder)

    def watch_safetensors(self) -> None:
        """Stands in for safe_open, which reads in native code, just before its package imports it."""
        native = __import__("safetensors._safetensors_rust", fromlist=["safe_open"])
        plain = native.safe_open
        audit = self.audit

        class Opener(type):
            def __call__(cls, filename: str, *args: object, **options: object) -> object:
                audit("open", (filename, "r", os.O_RDONLY))
                return plain(filename, *args, **options)

            def __instancecheck__(cls, instance: object) -> bool:
                return isinstance(instance, plain)

        vars(native)["safe_open"] = Opener("safe_open", (), {"__module__": plain.__module__, "__doc__": plain.__doc__})

    def note_shell_scripts(self, command: list | tuple) -> None:
        for word in " ".join(map(os.fsdecode, command)).split():
            if word.endswith((".sh", ".bash")):
                self.note("c", word)

    def readlink(self, path: str, *, dir_fd: int | None = None) -> str:
        """Stands in for os.readlink, which has no audit event. Every realpath() and resolve() calls it."""
        self.audit("os.readlink", (path,))
        return self.plain_readlink(path, dir_fd=dir_fd)

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: object = None) -> None:
        """As the last finder of sys.meta_path, this hears of each module that no other has found."""
        if path is None:
            self.audit("missing module", ("/" + name,))
        for folder in path or ():
            self.audit("missing submodule", (f"{folder}/{name.rpartition('.')[2]}",))

    def note_variable(self, name: str) -> None:
        """Notes a variable that is not set, below the file that has asked for it. * stands for all of them."""
        is_compiling = getattr(sys.modules.get("torch.compiler"), "is_compiling", bool)
        if is_compiling() or name.startswith("OOMFLEET_"):  # torch.compile follows this call, and must not stumble
            return
        frame = sys._getframe(1)
        while frame.f_back and (frame.f_globals is globals() or frame.f_globals.get("__name__") in GO_BETWEENS):
            frame = frame.f_back
        self.audit("missing variable", (f"{frame.f_code.co_filename}/{name}",))

    def note_assignment(self, name: bytes, value: bytes | None = None) -> None:
        """Notes a variable that changes, below the file whose top-level code is running."""
        present = os.environ._data.get(name)  # type: ignore[attr-defined]
        if name.startswith(b"OOMFLEET_") or present == value:
            return
        frame = sys._getframe()
        while frame.f_back and frame.f_code.co_name != "<module>":
            if frame.f_code.co_filename == "<frozen importlib._bootstrap>":  # a finder does it for the next import
                return
            frame = frame.f_back
        entry = f"{frame.f_code.co_filename}/{os.fsdecode(name)}"
        self.note("n", entry)
        if self.earlier_values.setdefault(entry, present) == value:  # it was set only for a moment
            del self.earlier_values[entry]

    def note_variables_in_force(self) -> None:
        while self.earlier_values:
            self.note("f", self.earlier_values.popitem()[0])

    def note(self, letter: str, name: str | bytes | int | None, dir_fd: int = -1) -> None:
        if name in (None, self.path) or isinstance(name, int):
            return
        folder = self.plain_readlink(f"/proc/self/fd/{dir_fd}") if dir_fd >= 0 else ""
        entry = letter + os.path.abspath(os.path.join(folder, os.fsdecode(name)))
        if entry in self.noted or CACHE_TAG in entry:
            return
        self.noted.add(entry)
        # A descriptor that stayed open could be closed by the job, and its number be used for another file.
        descriptor = os.open(self.path, os.O_WRONLY | os.O_APPEND)
        try:
            os.write(descriptor, os.fsencode(entry) + b"\0")
        finally:
            os.close(descriptor)


def get_variable(environment: os._Environ[str], name: str) -> str:
    """Stands in for os.environ[name]. os.getenv, get and `in` all come here."""
    try:
        return plain_get_variable(environment, name)
    except KeyError:
        journal.note_variable(os.fsdecode(name))
        raise


def list_variables(environment: os._Environ[str]) -> Iterator[str]:
    journal.note_variable("*")
    return plain_list_variables(environment)


journal = Journal()
plain_get_variable = os._Environ.__getitem__
plain_list_variables = os._Environ.__iter__
os._Environ.__getitem__ = get_variable  # type: ignore[assignment]
os._Environ.__iter__ = list_variables  # type: ignore[assignment]
sys.addaudithook(journal.audit)
sys.meta_path.append(journal)
os.readlink = journal.readlink  # type: ignore[assignment]
