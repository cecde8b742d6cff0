"""Notes in the run's journal which paths this process looks at, and what it finds there at its first look.

An entry is a letter, a slash, three numbers with commas between them, the path and a zero byte. looks.go explains the
letters and numbers. As in journal.py, the program behaves as before, and nothing that goes wrong here reaches it.
"""

from __future__ import annotations

import os
import sys

TYPE_CHECKING = False  # as in typing, which must not be imported here
if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType
    from typing import Any

JOURNAL = os.environ["OOMFLEET_JOURNAL"]
# The letters of the events whose first argument is a path.
LETTERS = {"open": "g", "sqlite3.connect": "g", "os.listdir": "i", "os.scandir": "i"}
LETTERS.update({"tempfile.mkdtemp": "z", "tempfile.mkstemp": "z", "os.truncate": "g"})
# These events take away their first argument. Each has the place of the descriptor of that path's folder.
REMOVALS = {"os.remove": 1, "os.rmdir": 1, "os.rename": 2}
# These name the folders of compilers' caches. A job or its compiler may set them at any time.
CACHE_VARIABLES = (
    "TORCHINDUCTOR_CACHE_DIR",
    "TRITON_CACHE_DIR",
    "TORCH_EXTENSIONS_DIR",
    "CUDA_CACHE_PATH",
    "NUMBA_CACHE_DIR",
    "CUPY_CACHE_DIR",
    "VLLM_CACHE_ROOT",
)
# These list the folders of the search path, to find modules.
IMPORTERS = ("importlib", "pkgutil", "pkg_resources")
# The modules of the compilers and downloaders that keep the caches which looks.go knows begin like this.
TOOLS = (
    *("torch._", "torch.compiler.", "torch.cuda.", "torch.fx.", "torch.utils.cpp_extension.", "triton.", "numba."),
    *("cupy.", "tilelang.", "flashinfer.", "vllm.", "deepspeed.", "pex.", "_bootstrap."),
    *("huggingface_hub.", "transformers.", "diffusers.", "datasets.", "evaluate.", "kernels."),
)
STANDARD_LIBRARY = os.path.dirname(os.__file__) + "/"
BYTECODE_TAG = f".{sys.implementation.cache_tag}."

plain_stat = os.stat
plain_readlink = sys.modules["posix"].readlink  # journal.py replaces the one in os
noted: set[str] = set()


def is_tool_at_work() -> bool:
    """Reports whether the present call comes from one of the tools, with none of the job's own code in between."""
    frame: FrameType | None = sys._getframe()
    while frame:
        if f"{frame.f_globals.get('__name__')}.".startswith(TOOLS):
            return True
        file = frame.f_code.co_filename
        is_installed = "-packages/" in file or file.startswith((STANDARD_LIBRARY, "<"))
        if not is_installed and frame.f_globals is not globals():
            return False
        frame = frame.f_back
    return False


def describe(letter: str, path: str) -> tuple[int, int]:
    """Returns the change time and the size of a path. The size of a folder that is being listed counts its entries."""
    try:
        status = plain_stat(path)
        return status.st_ctime_ns, len(os.listdir(path)) if letter == "i" else status.st_size
    except OSError:
        return 0, 0


def note(letter: str, name: Any, folder: int = -1) -> None:
    if isinstance(name, int):
        return
    start = plain_readlink(f"/proc/self/fd/{folder}") if folder >= 0 else ""
    path = os.path.abspath(os.path.join(start, os.fsdecode(name or ".")))
    is_bytecode = BYTECODE_TAG in path and ".pyc" in path
    if letter + path in noted or is_bytecode:
        return
    noted.add(letter + path)
    changed, size = describe(letter, path)
    descriptor = os.open(JOURNAL, os.O_WRONLY | os.O_APPEND)
    try:
        os.write(descriptor, os.fsencode(f"{letter}/{changed},{size},{is_tool_at_work():d}{path}") + b"\0")
    finally:
        os.close(descriptor)
    if not changed:  # a compiler looks for its result before it makes it
        note_cache_folders()


def note_cache_folders() -> None:
    for variable in CACHE_VARIABLES:
        if os.environ.get(variable):
            note("k", os.environ[variable])


def audit(event: str, args: tuple) -> None:
    if event not in LETTERS and event not in REMOVALS:
        return
    try:
        if event in REMOVALS:
            note("v", args[0], args[REMOVALS[event]])
            return
        if event == "open" and args[2] & os.O_TRUNC:
            note("v", args[0])
            return
        if event == "open" and args[2] & os.O_WRONLY:
            return
        caller = sys._getframe(1).f_code.co_filename
        if LETTERS[event] == "i" and any(name in caller for name in IMPORTERS):
            return
        note(LETTERS[event], args[0])
    except Exception:  # noqa: BLE001  an error here would be one of the job's own call
        return


class Test:
    """Stands in for a function of os that tests a path, and has no audit event. os.path.exists calls one of them."""

    def __init__(self, plain: Callable[..., Any]) -> None:
        self.plain = plain
        self.__name__ = plain.__name__
        self.__module__ = "os"
        for able in (os.supports_dir_fd, os.supports_fd, os.supports_follow_symlinks, os.supports_effective_ids):
            if plain in able:
                able.add(self)

    def __call__(self, path: Any, *args: Any, **options: Any) -> Any:
        self.note_path(path, options.get("dir_fd"))
        return self.plain(path, *args, **options)

    def note_path(self, path: Any, folder: int | None) -> None:
        try:
            if folder is None:
                note("t", path)
        except Exception:  # noqa: BLE001  as in audit
            return

    def __reduce__(self) -> str:
        """It is pickled by its name, like the function."""
        return self.__name__


sys.addaudithook(audit)
for function in (os.stat, os.lstat, os.access):
    setattr(os, function.__name__, Test(function))
# Up to Python 3.10, a pathlib that is loaded already has its own reference to os.stat.
if hasattr(sys.modules.get("pathlib"), "_NormalAccessor"):
    sys.modules["pathlib"]._NormalAccessor.stat = os.stat
