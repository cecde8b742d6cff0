"""Pack fleetctl, oomfleet-s3 and the Python client into one wheel.

Usage: wheel.py PROGRAMS OUTPUT VERSION ARCH, where the first two are folders and ARCH is Go's name.

The programs go into the wheel's scripts folder, so pip puts them on the PATH without a Python wrapper.
The format is described at https://packaging.python.org/en/latest/specifications/binary-distribution-format/.
"""

import base64
import hashlib
import re
import stat
import struct
import sys
import zipfile
from pathlib import Path

ROOT = Path(__file__).resolve().parents[2]
PROGRAMS = ("fleetctl", "oomfleet-s3")
MACHINES = {"amd64": "x86_64", "arm64": "aarch64"}
METADATA = """\
Metadata-Version: 2.4
Name: oomfleet
Version: {version}
Summary: How much GPU memory a workload really needs: fleetctl and the Python client
Project-URL: Source, https://github.com/oomfleet/oomfleet
License-Expression: Apache-2.0
License-File: LICENSE
License-File: NOTICES.txt
Requires-Python: >=3.9
"""


def convert_version(version: str) -> str:
    """Return a Debian package's version as Python spells it: 1.2.0~rc1 is 1.2.0rc1."""
    converted = version.replace("~", "")
    if not re.fullmatch(r"\d+(\.\d+)*((a|b|rc)\d+)?(\+[a-z0-9]+(\.[a-z0-9]+)*)?", converted):
        sys.exit(f"a wheel cannot have the version {version}: use one like 1.2.0 or 1.2.0-rc1")
    return converted


def read_program(path: Path) -> bytes:
    """Return a program, without the name of an empty section on which auditwheel crashes.

    Go's linker writes .gnu.version_r with the wrong type if no symbol has a version. Loaders ignore sections.
    """
    data = bytearray(path.read_bytes())
    if data.startswith(b"\x7fELF\x02\x01"):  # 64 bits, little-endian
        table, size, count, names_index = struct.unpack_from("<Q10xHHH", data, 0x28)
        (names,) = struct.unpack_from("<Q", data, table + names_index * size + 0x18)
        for header in range(table, table + count * size, size):
            name, length = struct.unpack_from("<I28xQ", data, header)
            if length == 0 and data.startswith(b".gnu.version_r\0", names + name):
                struct.pack_into("<I", data, header, 0)
    return bytes(data)


def write_wheel(programs: Path, output: Path, version: str, machine: str) -> Path:
    # The programs need glibc only to load NVML, and use none of its versioned symbols.
    platforms = [f"manylinux2014_{machine}", f"manylinux_2_17_{machine}"]
    tags = "".join(f"Tag: py3-none-{platform}\n" for platform in platforms)
    scripts, info = f"oomfleet-{version}.data/scripts/", f"oomfleet-{version}.dist-info/"
    files = {
        "oomfleet.py": (ROOT / "deploy/python/oomfleet.py").read_bytes(),
        **{scripts + name: read_program(programs / name) for name in PROGRAMS},
        info + "licenses/LICENSE": (ROOT / "LICENSE").read_bytes(),
        info + "licenses/NOTICES.txt": (ROOT / "deploy/NOTICES.txt").read_bytes(),
        info + "entry_points.txt": b"[console_scripts]\noomfleet = oomfleet:main\n",
        info + "METADATA": METADATA.format(version=version).encode(),
        info + "WHEEL": f"Wheel-Version: 1.0\nGenerator: oomfleet\nRoot-Is-Purelib: false\n{tags}".encode(),
    }
    record = ""
    for name, data in files.items():
        digest = base64.urlsafe_b64encode(hashlib.sha256(data).digest()).decode().rstrip("=")
        record += f"{name},sha256={digest},{len(data)}\n"
    files[info + "RECORD"] = f"{record}{info}RECORD,,\n".encode()

    path = output / f"oomfleet-{version}-py3-none-{'.'.join(platforms)}.whl"
    with zipfile.ZipFile(path, "w") as wheel:
        for name, data in files.items():
            entry = zipfile.ZipInfo(name)  # its date is fixed, so equal inputs give equal wheels
            entry.external_attr = (stat.S_IFREG | (0o755 if name.startswith(scripts) else 0o644)) << 16
            wheel.writestr(entry, data, zipfile.ZIP_DEFLATED)
    return path


if __name__ == "__main__":
    if len(sys.argv) != 5 or sys.argv[4] not in MACHINES:
        sys.exit(f"usage: wheel.py PROGRAMS OUTPUT VERSION {'|'.join(MACHINES)}")
    print(write_wheel(Path(sys.argv[1]), Path(sys.argv[2]), convert_version(sys.argv[3]), MACHINES[sys.argv[4]]))
