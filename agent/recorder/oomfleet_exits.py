# The part of sitecustomize.py that notices the end of the process, without changing it. cap.go puts the parts together.

from __future__ import annotations

import os
import sys
from _thread import start_new_thread  # now, before gevent can replace it

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any

# The flag of an async function's code, as inspect.CO_COROUTINE.
COROUTINE = 0x80
SIGTERM = 15


def quietly(function: Callable[..., object], *args: object) -> None:
    try:
        function(*args)
    except Exception:  # noqa: BLE001, S110  the job's output stays its own
        pass


def find_uncaught_error() -> BaseException | None:
    """Returns the error that ended the program. Test runners and shells leave errors in sys too, and then go on."""
    traceback = getattr(sys, "last_traceback", None)
    if traceback is None or traceback.tb_frame.f_back is not None:
        return None
    code = traceback.tb_frame.f_code
    if code.co_flags & COROUTINE:  # IPython runs each cell in one, which forgets its caller when it ends
        return None
    if hasattr(sys, "ps1") and code.co_filename.startswith("<stdin"):  # Python's own prompt
        return None
    return getattr(sys, "last_value", None)


def is_ray_worker() -> bool:
    """Ray hands a task's error to its caller, and has a worker exit with 1 when it is no longer needed."""
    ray = sys.modules.get("ray._private.worker")
    started_as_worker = "".join(getattr(sys, "argv", [])[:1]).endswith("default_worker.py")
    return ray is not None and started_as_worker


class ExitWatch:
    """Calls finish when the process exits, and tells it whether the exit code is a failure."""

    def __init__(self, finish: Callable[[bool], None]) -> None:
        """Runs when Python starts, so that its handler comes after those of the job."""
        import atexit

        self.finish = finish
        self.failed: bool | None = None
        atexit.register(self.at_exit)

    def at_exit(self) -> None:
        if sys.version_info < (3, 9):  # noqa: UP036  there a traceback may still be in the buffer
            quietly(lambda: sys.stderr.flush())
        error = find_uncaught_error()
        failed = error is not None if self.failed is None else self.failed
        self.finish(failed and not is_ray_worker())
        if type(error) is KeyboardInterrupt and self.failed is None:
            # Python ends on SIGINT if the last source text that it ran raised this. Our imports may have run another.
            try:
                exec("raise KeyboardInterrupt")  # noqa: S102
            except KeyboardInterrupt:
                pass

    def watch_os_exit(self) -> None:
        """Children of multiprocessing end with os._exit, which skips atexit."""
        leave = os._exit

        def _exit(status: int) -> None:
            self.finish(status != 0)
            leave(status)

        _exit.__module__ = "os"  # for pickle
        _exit.__qualname__ = "_exit"
        os._exit = _exit  # type: ignore[assignment]

    def watch_exit_code(self) -> None:
        """Python tells atexit handlers no exit code. But just before it runs them, it reads SystemExit.code, and
        only then is that read with no Python code running. An exit that the job catches is therefore not counted."""
        import gc

        attributes = gc.get_referents(SystemExit.__dict__)[0]
        member = attributes["code"]

        def read(error: SystemExit) -> object:
            code = member.__get__(error)
            if sys._getframe().f_back is None:
                self.failed = code is not None and not (isinstance(code, int) and code == 0)
            return code

        attributes["code"] = property(read, member.__set__, member.__delete__)
        getattr(sys, "_clear_internal_caches", sys._clear_type_cache)()

    @staticmethod
    def make_exits_visible() -> None:
        """Before Python 3.12, sys.exit creates no SystemExit object unless some handler is in its way."""
        leave = sys.exit

        def exit(*status: Any) -> None:
            try:
                leave(*status)
            except SystemExit:  # noqa: TRY203  this is that handler
                raise

        if sys.version_info < (3, 12):
            exit.__module__ = "sys"  # for pickle
            exit.__qualname__ = "exit"
            sys.exit = exit  # type: ignore[assignment]


class Dismissal:
    """Tells a worker of multiprocessing that its SIGTERM comes from its parent, as at the end of `with Pool()`.

    Python does not say who sent a signal, and a parent that a scheduler ends too may live on for long. So the parent
    sends a datagram to the worker first.
    """

    def __init__(self) -> None:
        self.inbox: Any = None
        multiprocessing = sys.modules.get("multiprocessing")
        if multiprocessing is not None and multiprocessing.current_process()._parent_pid:
            quietly(self.listen)

    @staticmethod
    def open_socket() -> Any:
        import _socket

        opened = _socket.socket(_socket.AF_UNIX, _socket.SOCK_DGRAM)
        opened.setblocking(False)
        return opened

    @staticmethod
    def address_of(pid: int) -> str:
        """It is in Linux's abstract namespace, so it leaves no file. Containers may share that, but not their ids."""
        return f"\0oomfleet-worker-{os.stat('/proc/self/ns/pid').st_ino}-{pid}"

    def listen(self) -> None:
        self.inbox = self.open_socket()
        self.inbox.bind(self.address_of(os.getpid()))

    def has_come(self) -> bool:
        import _socket

        try:
            return self.inbox is not None and bool(self.inbox.recv(1, _socket.MSG_PEEK))
        except OSError:
            return False

    @classmethod
    def send(cls, pid: int) -> None:
        sender = cls.open_socket()
        try:
            sender.sendto(b"!", cls.address_of(pid))
        finally:
            sender.close()

    @classmethod
    def announce_kills(cls) -> None:
        """Runs when Python starts, since the parent of a pool may never use a GPU."""
        send_signal = os.kill

        def kill(pid: int, number: int) -> None:
            caller = sys._getframe().f_back
            package = caller.f_globals.get("__package__") if caller else None
            if number == SIGTERM and package == "multiprocessing":
                quietly(cls.send, pid)
            send_signal(pid, number)

        kill.__module__ = "os"  # for pickle
        kill.__qualname__ = "kill"
        os.kill = kill  # type: ignore[assignment]


class SigtermWatch:
    """Calls finish before SIGTERM's default action ends the process. The job still sees the default.

    Python runs a handler only once the main thread returns from C, which a hung collective never does. So a thread also
    waits for the signal, on Python's wakeup descriptor. Only C code that holds on to the GIL can delay the end.
    While the job has a handler or such a descriptor of its own, this class stays out of the way.
    """

    def __init__(self, finish: Callable[[bool], None]) -> None:
        import _socket
        import ctypes
        import signal

        self.finish = finish
        self.pid = os.getpid()
        self.dismissal = Dismissal()
        self.number = SIGTERM
        self.is_active = False
        # These two see what C libraries have installed, and work in any thread.
        pointer = ctypes.c_void_p
        self.get_action = ctypes.PYFUNCTYPE(pointer, ctypes.c_int)(("PyOS_getsig", ctypes.pythonapi))
        self.set_action = ctypes.PYFUNCTYPE(pointer, ctypes.c_int, pointer)(("PyOS_setsig", ctypes.pythonapi))

        reader, writer = _socket.socketpair(_socket.AF_UNIX, _socket.SOCK_DGRAM)
        reader.setsockopt(_socket.SOL_SOCKET, _socket.SO_PASSCRED, 1)
        reader.setblocking(True)
        writer.setblocking(False)
        self.descriptor = writer.detach()
        start_new_thread(self.wait, (reader,))

        core: Any = sys.modules["_signal"]  # the signal module looks its functions up here at each call
        get_handler = core.getsignal
        self.default = core.SIG_DFL
        self.set_handler = core.signal
        self.set_descriptor = signal.set_wakeup_fd
        core.signal = self.hide_from(core.signal)
        core.getsignal = lambda number: self.default if get_handler(number) == self.end else get_handler(number)
        signal.set_wakeup_fd = self.hide_from(signal.set_wakeup_fd)
        os.register_at_fork(before=self.step_aside, after_in_parent=self.step_in, after_in_child=self.step_aside)
        self.step_in()

    def hide_from(self, function: Callable[..., Any]) -> Callable[..., Any]:
        def call(*args: Any, **options: Any) -> Any:
            self.step_aside()
            try:
                return function(*args, **options)
            finally:
                self.step_in()

        return call

    def step_in(self) -> None:
        if os.getpid() != self.pid or self.get_action(self.number) is not None:
            return
        try:
            if self.swap_descriptor(-1, self.descriptor):
                self.is_active = True
                self.set_handler(self.number, self.end)
        except (ValueError, OSError):
            pass  # only the main thread may do this

    def step_aside(self) -> None:
        if not self.is_active:
            return
        try:
            found = self.set_handler(self.number, self.default)
            if found != self.end:  # somebody got past hide_from
                self.set_handler(self.number, found)
            self.swap_descriptor(self.descriptor, -1)
            self.is_active = False
        except (ValueError, OSError):
            pass

    def swap_descriptor(self, old: int, new: int) -> bool:
        """Replaces the wakeup descriptor unless it is the job's, and returns whether it did."""
        found = self.set_descriptor(new, warn_on_full_buffer=False)
        if found not in (old, new):
            self.set_descriptor(found)
        return found in (old, new)

    def wait(self, reader: Any) -> None:
        import _socket
        import signal

        signal.pthread_sigmask(signal.SIG_BLOCK, range(1, signal.SIGSYS))
        try:
            while True:
                message, [(_, _, sender)], _, _ = reader.recvmsg(2, _socket.CMSG_SPACE(12))
                # A forked child may share the descriptor. The sender's credentials begin with its process id.
                if message == bytes([self.number]) and int.from_bytes(sender[:4], sys.byteorder) == self.pid:
                    self.end()
        except (ValueError, OSError):
            reader.detach()  # the job has closed it

    def end(self, *_: object) -> None:
        try:
            self.finish(not self.dismissal.has_come())
        finally:
            self.set_action(self.number, None)
            os.kill(os.getpid(), self.number)
