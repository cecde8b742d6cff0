"""Does what careless training scripts do, and prints whether each step worked."""

import multiprocessing
import os
import shutil
import socket
import sys
import tempfile
from collections.abc import Callable
from pathlib import Path

results = Path(sys.argv[1].partition("=")[2])
# These come from the environment, so that the sandbox does not know them as arguments.
elsewhere, in_memory, shared = (Path(os.environ[name]) for name in ("ELSEWHERE", "IN_MEMORY", "SHARED"))


def attempt(name: str, action: Callable[[], object]) -> None:
    try:
        action()
        print(name, "worked")
    except OSError as error:
        print(name, "failed")
        print(name, error, file=sys.stderr)


def save(path: Path) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_text("rubbish")
    assert path.read_text() == "rubbish"


def append(path: Path) -> None:
    with path.open("a") as file:
        file.write(" rubbish")
    assert path.read_text() == "precious rubbish"


def replace(path: Path) -> None:
    save(path.with_suffix(".tmp"))
    path.with_suffix(".tmp").replace(path)


def send(family: int, kind: int, address: object) -> None:
    with socket.socket(family, kind) as client:
        if kind == socket.SOCK_DGRAM:
            client.sendto(b"loss=1", address)  # type: ignore[call-overload]
        else:
            client.connect(address)  # type: ignore[arg-type]


def send_to_itself(family: int, address: object) -> None:
    with socket.socket(family) as server:
        server.bind(address)  # type: ignore[arg-type]
        server.listen()
        send(family, socket.SOCK_STREAM, server.getsockname())


assert (in_memory / "data").read_text() == (elsewhere / "model.pt").read_text() == "precious"
assert [files for _, _, files in os.walk("old")] == [[], ["last.pt"]]
attempt("overwrite", lambda: save(Path("model.pt")))
attempt("append", lambda: append(Path("log.txt")))
attempt("replace", lambda: replace(Path("old/deep/last.pt")))
attempt("delete", lambda: os.remove("data.txt"))
attempt("delete-folder", lambda: shutil.rmtree("old"))
attempt("folders", lambda: save(Path("out/run/model.pt")))
attempt("beside", lambda: save(Path(__file__).resolve().parent / "beside/model.pt"))
attempt("argument", lambda: save(results / "model.pt"))
attempt("link", lambda: save(Path("linked/model.pt")))
attempt("cache", lambda: save(Path.home() / ".cache/hub/weights"))
attempt("temporary", lambda: save(Path(tempfile.mkdtemp()) / "model.pt"))
attempt("shared", lambda: save(shared / "report"))
attempt("semaphore", multiprocessing.Lock)
attempt("own-port", lambda: send_to_itself(socket.AF_INET, ("127.0.0.1", 0)))
attempt("own-socket", lambda: send_to_itself(socket.AF_UNIX, tempfile.gettempdir() + "/s"))
attempt("absolute", lambda: save(Path(os.environ["WORK"]) / "model.pt"))
attempt("memory", lambda: save(in_memory / "data"))
attempt("overwrite-elsewhere", lambda: save(elsewhere / "model.pt"))
attempt("delete-elsewhere", lambda: os.remove(elsewhere / "model.pt"))
attempt("truncate-elsewhere", lambda: os.truncate(elsewhere / "model.pt", 0))
attempt("chmod-elsewhere", lambda: os.chmod(elsewhere / "model.pt", 0o600))
attempt("touch-elsewhere", lambda: os.utime(elsewhere / "model.pt"))
attempt("upload", lambda: send(socket.AF_INET, socket.SOCK_STREAM, ("127.0.0.1", int(os.environ["TCP_PORT"]))))
attempt("service", lambda: send(socket.AF_UNIX, socket.SOCK_STREAM, str(elsewhere / "service")))
attempt("datagram", lambda: send(socket.AF_INET, socket.SOCK_DGRAM, ("127.0.0.1", int(os.environ["UDP_PORT"]))))
