# The part of sitecustomize.py that sends the fleet a report. internal/job/jobreport describes both documents.

from __future__ import annotations

import os
from _thread import allocate_lock  # now, before gevent can replace it

TYPE_CHECKING = False
if TYPE_CHECKING:
    from typing import Any

# Loading certificates takes milliseconds, unless the machine is overloaded or their file system hangs.
LOADING_SECONDS = 5


def is_reporting_off() -> bool:
    return os.environ.get("OOMFLEET_REPORT", "").lower() in ("0", "off", "false", "no")


def find_driver_version() -> str:
    import ctypes

    try:
        nvml = ctypes.CDLL("libnvidia-ml.so.1")
    except OSError:
        return ""
    text = ctypes.create_string_buffer(96)
    if nvml.nvmlInit_v2() != 0 or nvml.nvmlSystemGetDriverVersion(text, len(text)) != 0:
        return ""
    return text.value.decode()


class Origin:
    """Where the job's cap came from, and how to report there. It reads the environment before the job can change it."""

    def __init__(self) -> None:
        self.text = os.environ.get("OOMFLEET_JOB", "")
        self.job: dict[str, Any] = {}
        self.host = os.environ.get("OOMFLEET_HOST") or os.uname().nodename
        self.machine = os.uname().nodename
        self.began = 0.0
        self.token = os.environ.get("OOMFLEET_TOKEN", "")
        self.token_file = self.find_file("OOMFLEET_TOKEN_FILE")
        self.ca_file = self.find_file("OOMFLEET_CA")
        self.loading = allocate_lock()
        self.has_given_up = False

    @staticmethod
    def find_file(variable: str) -> str:
        path = os.environ.get(variable, "")
        return os.path.abspath(path) if os.path.isfile(path) else ""

    def read(self, cap: int) -> None:
        """Reads the description of the job, unless it was inherited from a job with another cap."""
        import json
        import time

        self.began = time.monotonic()
        try:
            job = json.loads(self.text)
        except ValueError:
            return
        if isinstance(job, dict) and job.get("cap_bytes") == cap:
            self.job = job

    def wants_report(self) -> bool:
        return bool(self.job.get("servers")) and not is_reporting_off()

    def send(self, result: dict[str, Any], deadline: float) -> None:
        import time

        report = {"question": self.job["question"], "cap_bytes": self.job["cap_bytes"], "host": self.host, **result}
        report["duration_seconds"] = round(time.monotonic() - self.began, 3)
        report["reserve_bytes"] = self.job.get("reserve_bytes", 0)
        self.post(report, deadline)

    def give_up(self) -> None:
        """Lets the process exit during a report. OpenSSL frees its data at exit, which crashes a thread that loads
        certificates. So this waits for such a thread, and keeps the lock."""
        if not self.has_given_up:
            self.has_given_up = True
            self.loading.acquire(timeout=LOADING_SECONDS)

    def post(self, report: dict[str, Any], deadline: float) -> None:
        """Tries the coordinators in turn, but never after one may have counted the report."""
        import json
        import time

        body = json.dumps(report).encode()
        servers = self.job["servers"]
        for i, server in enumerate(servers):
            try:
                connection, path, headers = self.connect(server, (deadline - time.monotonic()) / (len(servers) - i))
                connection.sock.settimeout(deadline - time.monotonic())
                connection.request("POST", path, body, headers)
            except (OSError, ValueError):
                continue
            try:
                answer = connection.getresponse()
                if answer.status != 503 or b'"uncertain"' in answer.read(4096):
                    return
            finally:
                connection.close()

    def connect(self, server: str, timeout: float) -> tuple[Any, str, dict[str, str]]:
        """Connects directly: a job's proxy is there for the internet, and must not see the token."""
        import http.client
        import urllib.parse

        url = urllib.parse.urlsplit(server)
        is_local = self.is_this_machine(url.hostname or "")
        if is_local and self.job.get("loopback_host", self.machine) != self.machine:
            raise ValueError("this address led to the fleet on another machine")
        headers = {"Content-Type": "application/json"}
        token = self.read_token()
        if token:
            headers["Authorization"] = "Bearer " + token
        connection: http.client.HTTPConnection
        if url.scheme == "https":
            with self.loading:
                context = self.load_authorities()
            connection = http.client.HTTPSConnection(url.netloc, timeout=timeout, context=context)
        elif not token or self.job.get("insecure") or is_local:
            connection = http.client.HTTPConnection(url.netloc, timeout=timeout)
        else:
            raise ValueError("the token would be sent unencrypted")
        try:
            connection.connect()
        except OSError:
            connection.close()
            raise
        return connection, url.path + "/v1/reports", headers

    @staticmethod
    def is_this_machine(host: str) -> bool:
        import ipaddress

        try:
            address = ipaddress.ip_address(host)
        except ValueError:
            return host == "localhost"
        return address.is_loopback or address.is_unspecified

    def read_token(self) -> str:
        """Takes the same token as fleetctl would: from its flag, else from the job's own variables."""
        path = self.job.get("token_file") or ("" if self.token else self.token_file)
        if not os.path.isfile(path):
            return self.token
        with open(path, "rb") as file:  # an editor may have added a byte order mark, or saved UTF-16
            return file.read(4096).replace(b"\0", b"").lstrip(b"\xef\xbb\xbf\xff\xfe").decode("ascii").strip()

    def load_authorities(self) -> Any:
        import ssl

        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        files = [path for path in (self.job.get("ca_file", ""), self.ca_file) if os.path.isfile(path)]
        for path in files:
            context.load_verify_locations(cafile=path)
        if self.job.get("ca"):
            context.load_verify_locations(cadata=self.job["ca"])
        elif not files:
            context.load_default_certs()
        return context
