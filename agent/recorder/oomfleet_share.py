# The part of sitecustomize.py that notices a second process on a GPU, under a share that is meant for one.

from __future__ import annotations

import os

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

# The address of a Unix socket has at most 108 bytes.
MAX_ADDRESS = 107


class Share:
    """The first process to allocate binds a socket that is named after the job's share. A second finds it taken, and
    leaves a datagram there, so that both know.

    The socket is in Linux's abstract namespace. So it needs no folder, reaches into containers that use the node's
    network, and is free again however its process ends.
    """

    def __init__(self) -> None:
        """Reads the environment before the job can change it. internal/job/jobreport describes the variable."""
        self.name = os.environ.get("OOMFLEET_SHARE", "")
        self.slurm_job = os.environ.get("SLURM_JOB_ID", "")
        self.address = b""
        self.socket: Any = None
        self.is_second = False

    def find_address(self, gpus: int) -> bytes:
        """Returns nothing if there is no share, or if the process may be on any of several GPUs."""
        if not self.name or ("%g" in self.name and gpus != 1):
            return b""
        # Without Slurm's id, processes of one session are surely of one job. Containers may share its number.
        job = self.slurm_job or f"{os.stat('/proc/self/ns/pid').st_ino}-{os.getsid(0)}"
        name = self.name.replace("%j", job).replace("%g", os.environ.get("CUDA_VISIBLE_DEVICES", "0"))
        return os.fsencode(f"\0oomfleet-{name}")[:MAX_ADDRESS]

    def enter(self, gpus: int) -> None:
        import _socket
        import errno

        self.address = self.find_address(gpus)
        if not self.address:
            return
        opened = _socket.socket(_socket.AF_UNIX, _socket.SOCK_DGRAM)
        opened.setblocking(False)
        try:
            opened.bind(self.address)
        except OSError as error:
            self.is_second = error.errno == errno.EADDRINUSE
            self.tell_first(opened)
            return
        self.socket = opened
        # A forked child, such as a data loader's worker, cannot use the GPU, and may outlive this process.
        os.register_at_fork(after_in_child=self.close)

    def tell_first(self, sender: Any) -> None:
        try:
            sender.sendto(b"!", self.address)
        except OSError:
            pass  # it has ended, or others have told it
        sender.close()

    def holds_socket(self) -> bool:
        """A job may close all its files, and open another under the same number."""
        try:
            return self.socket is not None and self.socket.getsockname() == self.address
        except OSError:
            return False

    def close(self) -> None:
        if self.holds_socket():
            self.socket.close()
        elif self.socket is not None:
            self.socket.detach()

    def leave(self) -> bool:
        """Frees the share for the job's next process, and returns whether another has used it meanwhile."""
        try:
            was_told = self.holds_socket() and self.socket.recv(1) == b"!"
        except OSError:
            was_told = False
        self.close()
        return self.is_second or was_told
