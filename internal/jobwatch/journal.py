"""Notes the paths that this process opens in the journal of its run, which $OOMFLEET_JOURNAL names.

An entry is a letter, a path and a zero byte; journal.go explains the letters. The program is not changed, and nothing
that goes wrong here reaches it. This file imports only what Python has loaded already, so it hides no module.
"""

from __future__ import annotations

import os
import sys

CODE_ENDINGS = (".py", ".pyc", ".so")
# A job that reads a data set opens files without end.
MAX_DATA_FILES = 20_000
MAX_DATA_FILES_IN_FOLDER = 64
MAX_FOLDERS = 2_000


class Journal:
    def __init__(self) -> None:
        self.first_path = os.environ["OOMFLEET_JOURNAL"]
        self.noted: set[str] = set()
        self.search_path: list[str] = []
        self.folders = 0
        self.data_files = 0
        self.data_files_in: dict[str, int] = {}

    def path(self) -> str:
        """The runner gives each of its forks another journal. A job may also clear its environment."""
        return os.environ.get("OOMFLEET_JOURNAL", self.first_path)

    def audit(self, event: str, args: tuple) -> None:
        if event not in {"open", "import", "os.rename", "os.remove", "os.listdir", "os.scandir"}:
            return
        try:
            if event == "open":
                path, mode, flags = args
                writes = flags & (os.O_WRONLY | os.O_RDWR) or set(mode or "") & set("wax+")
                self.note_file("w" if writes else "r", path)
            elif event == "import":  # it has a file's name only for an extension module
                self.note_file("r", args[1])
            elif event in {"os.listdir", "os.scandir"}:
                self.note_file("d", args[0])
            else:
                self.note_file("w", args[1] if event == "os.rename" else args[0])
        except Exception:  # noqa: BLE001  an error here would be one of the job's own call
            return

    def note_file(self, letter: str, name: str | bytes | int | None) -> None:
        if name is None or isinstance(name, int) or name == self.path():
            return
        path = os.path.abspath(os.fsdecode(name))
        if letter + path in self.noted:
            return
        if letter == "d":
            if self.folders >= MAX_FOLDERS:
                return
            self.folders += 1
        elif path.endswith(CODE_ENDINGS):
            self.note_search_path()
        elif not self.has_room_for(letter, path):
            return
        self.note(letter, path)

    def has_room_for(self, letter: str, path: str) -> bool:
        folder = letter + os.path.dirname(path)
        in_folder = self.data_files_in.get(folder, 0)
        if self.data_files >= MAX_DATA_FILES or in_folder >= MAX_DATA_FILES_IN_FOLDER:
            return False
        self.data_files += 1
        self.data_files_in[folder] = in_folder + 1
        return True

    def note_search_path(self) -> None:
        if sys.path == self.search_path:
            return
        self.search_path = list(sys.path)
        for folder in self.search_path:
            self.note("p", os.path.abspath(folder))

    def note(self, letter: str, path: str) -> None:
        self.noted.add(letter + path)
        # A descriptor that stayed open could be closed by the job, and its number be used for another file.
        descriptor = os.open(self.path(), os.O_WRONLY | os.O_APPEND)
        try:
            os.write(descriptor, os.fsencode(letter + path) + b"\0")
        finally:
            os.close(descriptor)

    def begin(self) -> None:
        sys.addaudithook(self.audit)
        try:
            self.note("s", os.path.dirname(os.__file__))
            self.note("l", os.environ.get("PWD", "/"))  # a shell's name for the present folder keeps its links
            self.note("l", os.path.abspath(getattr(sys, "argv", [""])[0]))
            self.note_search_path()
        except OSError:
            pass


Journal().begin()
