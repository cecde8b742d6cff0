"""Compiles libcuda.so.1 for one installation of torch.

The library has the functions in the folder c, and a generated one for every other NVIDIA function that this torch
imports. A generated function succeeds only if it is known to have no result that the host reads. All others fail and
are reported.
"""

from __future__ import annotations

import fcntl
import hashlib
import mmap
import os
import re
import shlex
import struct
import subprocess
from collections.abc import Iterator
from pathlib import Path

SOURCES = Path(__file__).parent / "c"

# The libraries that are replaced, by the prefix of their functions, with each one's code for "not supported".
NOT_SUPPORTED = {"cublas": 15, "cudnn": 3000, "cusolver": 9, "cusparse": 10, "cufft": 16, "nccl": 5, "cuda": 801, "__cuda": 801, "cu": 801}
REPLACED = re.compile(f"({'|'.join(NOT_SUPPORTED)})(?!File)[A-Z]")

# Versions and error texts need no card, so the real libraries supply them.
REAL = re.compile(r"GetError(String|Name)$|GetStatus(String|Name)$|GetLastErrorString$|ncclGetLastError$|GetProperty$|^(cublasLt|cudnn|nccl)Get\w*Version$")

# Their first parameter receives a handle that only other replaced functions look at.
CREATES_HANDLE = re.compile(r"""
    cuda(Stream|Event)Create\w* | cudaGraphInstantiate\w* | cudaUserObjectCreate | __cudaGetKernel | cudaLibrary(LoadData|GetKernel)
    | cuModule(Load\w*|GetFunction) | cublasCreate_v2 | cublasLt\w*Create | cudnnCreate\w* | cusolverDnCreate\w*
""", re.VERBOSE)

# They change a setting, wait, or compute on the card.
DOES_NOTHING = re.compile(r"""
    __cuda(Register\w+|UnregisterFatBinary|InitModule|(Push|Pop)CallConfiguration|LaunchKernel)
    | cu(da)?Launch(Cooperative)?Kernel\w* | cu(da)?FuncSet\w+ | cuda(GetLast|PeekAtLast)Error | cudaProfiler\w+
    | cu(da)?(Stream|Event)(Destroy|Query|Synchronize|WaitEvent|Record\w*) | cudaThreadExchangeStreamCaptureMode
    | cudaGraph(Destroy|ExecDestroy|Launch|RetainUserObject) | cudaUserObjectRelease | cudaHost(Register|Unregister)
    | cudaMem(PrefetchAsync\w*|Advise\w*|cpyToSymbol\w*) | cudaDeviceSet\w+ | cudaLibraryUnload | cudaKernelSetAttributeForDevice
    | cuCtx(SetCurrent|SetLimit|Synchronize) | cuModuleUnload | cuMem(Map|SetAccess|setD32Async)
    | cuTensorMapEncode\w+ | cuLogs\w+
    | cublas(Set\w+|Destroy_v2|[A-Z](?!et[A-Z])[a-z]\w+) | cublasLt(Matmul|\w*(SetAttribute|Destroy))
    | cudnn(Set\w+|Destroy\w*|RestoreDropoutDescriptor|BackendFinalize|(BatchNormalization|RNN|SpatialTf|Pooling|CTC)\w+)
    | cusolverDn(?!\w+_bufferSize$)\w+ | cufft(Set\w+|XtExec)
    | ncclComm(Destroy|Finalize|Register|Deregister) | ncclRedOpDestroy
""", re.VERBOSE)

# Triton's kernels and PyTorch's allocator look for these in libcuda.so.1 itself.
DRIVER = """
    cuCtxSetCurrent cuCtxGetLimit cuCtxSetLimit cuCtxSynchronize cuFuncSetAttribute cuFuncSetCacheConfig cuLaunchKernel
    cuLaunchKernelEx cuLaunchCooperativeKernel cuModuleLoad cuModuleLoadData cuModuleLoadDataEx cuModuleGetFunction cuModuleUnload
    cuMemMap cuMemSetAccess cuMemsetD32Async cuMemExportToShareableHandle cuMemImportFromShareableHandle cuLogsRegisterCallback
    cuLogsUnregisterCallback cuOccupancyMaxActiveClusters cuTensorMapEncodeTiled cuTensorMapEncodeIm2col
    cuMulticastAddDevice cuMulticastBindMem cuMulticastCreate cuStreamWriteValue32
"""

# The letter in a cuSOLVER routine's name tells the type of its elements. Those with an X are taken to have doubles.
ELEMENT_BYTES = {"S": 4, "D": 8, "C": 8, "Z": 16, "X": 8}
# cuSOLVER's queries for a workspace: the positions, from 0, of the matrix's rows and columns, of the answer and of the batch size.
SOLVER_QUERIES = {
    "gesvd": (1, 2, 3), "gesvdj": (3, 4, 12), "gesvdjBatched": (2, 3, 11, 13), "gesvdaStridedBatched": (3, 4, 16, 17), "getrf": (1, 2, 5),
    "geqrf": (1, 2, 5), "potrf": (2, 2, 5), "sytrf": (1, 1, 4), "orgqr": (1, 2, 7), "ungqr": (1, 2, 7), "ormqr": (3, 4, 11), "unmqr": (3, 4, 11),
    "syevd": (3, 3, 7), "heevd": (3, 3, 7), "syevj": (3, 3, 7), "heevj": (3, 3, 7), "syevjBatched": (3, 3, 7, 9), "heevjBatched": (3, 3, 7, 9),
    "Xpotrf": (3, 3, 8), "Xgeqrf": (2, 3, 10), "Xsyevd": (4, 4, 11), "XsyevBatched": (4, 4, 11, 13), "Xgeev": (4, 4, 17), "Xsytrs": (2, 3, 11),
}  # fmt: skip


class BuildError(Exception):
    """The virtual GPU cannot be used with this torch. The text says what to do."""


def read_imports(library: Path) -> Iterator[str]:
    """Yields the symbols that an ELF library takes from other libraries."""
    dynamic_symbols = 11
    with library.open("rb") as file, mmap.mmap(file.fileno(), 0, prot=mmap.PROT_READ) as data:
        if data[:4] != b"\x7fELF":
            return
        (table,), (count,) = struct.unpack_from("<Q", data, 40), struct.unpack_from("<H", data, 60)
        sections = [struct.unpack_from("<IIQQQQII", data, table + 64 * i) for i in range(count)]
        for _, kind, _, _, start, size, strings, _ in sections:
            if kind != dynamic_symbols:
                continue
            for name, _, _, defined_in, _, _ in struct.iter_unpack("<IBBHQQ", data[start : start + size]):
                if name and not defined_in:
                    offset = sections[strings][4] + name
                    yield data[offset : data.find(b"\0", offset)].decode()


def generate_solver_query(name: str, size_at: int, columns_at: int, answer_at: int, batch_at: int = 0) -> str:
    """Guesses a square matrix and some columns. The routines with an X answer in bytes, for the card and the host."""
    parameters = ", ".join(f"intptr_t a{i}" for i in range(max(answer_at + 1, batch_at) + 1))
    elements = f"((size_t)(int)a{size_at} + 64) * ((int)a{size_at} < 4096 ? (int)a{size_at} : 4096)"
    size = f"{ELEMENT_BYTES[name.removeprefix('cusolverDn')[0]]} * {elements}"
    if name.startswith("cusolverDnX"):
        answer = f"*(size_t *)a{answer_at} = {size}; *(size_t *)a{answer_at + 1} = 0;"
    else:
        answer = f"*(int *)a{answer_at} = {elements} < INT32_MAX ? {elements} : INT32_MAX;"
    report = f"report_solver(a{size_at}, a{columns_at}, {f'a{batch_at}' if batch_at else 1}, {int('XsyevBatched' in name)})"
    return f"API int {name}({parameters}) {{ {report}; report_workspace_size({size}); {answer} return SUCCESS; }}"


def generate_function(name: str) -> str:
    query = re.fullmatch(r"cusolverDn[SDCZ]?(\w+)_bufferSize", name)
    if query and query[1] in SOLVER_QUERIES:
        return generate_solver_query(name, *SOLVER_QUERIES[query[1]])
    if CREATES_HANDLE.fullmatch(name):
        return f"API int {name}(Handle *handle) {{ return create_handle(handle); }}"
    if DOES_NOTHING.fullmatch(name):
        return f"API int {name}(void) {{ return SUCCESS; }}"
    status = next(code for prefix, code in NOT_SUPPORTED.items() if name.startswith(prefix))
    return f'API int {name}(void) {{ return refuse("{name}", {status}); }}'


def generate_source(libraries: list[Path], sources: list[Path]) -> str:
    names = {name for library in libraries for name in read_imports(library) if REPLACED.match(name) and not REAL.search(name)}
    if "cudaMalloc" not in names:
        raise BuildError("this torch has the CUDA runtime linked into it, so it cannot be replaced; install torch from PyPI")
    written = {name for source in sources for name in re.findall(r"^(?:API [\w *]+?|ALIAS\()(\w+)[(,]", source.read_text(), re.MULTILINE)}
    functions = map(generate_function, sorted(names.union(DRIVER.split()) - written))
    return "\n".join(['#include "virtual.h"', *functions])


def read_cuda_version(torch_folder: Path) -> int:
    """Returns a number like 12080 for CUDA 12.8, without importing torch."""
    found = re.search(r"^cuda\b[^=\n]*= '(\d+)\.(\d+)", (torch_folder / "version.py").read_text(), re.MULTILINE)
    if not found:
        raise BuildError(f"the torch in {torch_folder} was built without CUDA; run `pip install --force-reinstall torch`, which needs no GPU")
    if found[1] not in ("12", "13"):
        raise BuildError(f"the torch in {torch_folder} was built for CUDA {found[1]}; install one for CUDA 12 or 13")
    return int(found[1]) * 1000 + int(found[2]) * 10


def build_library(torch_folder: Path, cache: Path) -> Path:
    """Returns the path of the library. It is compiled only if the cache lacks it."""
    version = read_cuda_version(torch_folder)
    conda = torch_folder.parents[2]  # conda keeps torch's libraries beside all others
    libraries = sorted([*torch_folder.glob("lib/lib*.so"), *conda.glob("libtorch*.so"), *conda.glob("libc10*.so")])
    stamps = [(str(path), path.stat().st_size, path.stat().st_mtime_ns) for path in libraries]
    folder = cache / hashlib.sha256(repr(stamps).encode()).hexdigest()[:16]
    target = folder / "libcuda.so.1"
    if target.exists():
        return target
    folder.mkdir(parents=True, exist_ok=True)
    with (folder / "lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)  # all ranks of a job arrive here together
        if target.exists():
            return target
        sources = sorted(path for path in SOURCES.glob("*.c") if path.name not in ("nvml.c", "smi.c"))
        (folder / "generated.c").write_text(generate_source(libraries, sources))
        command = [*shlex.split(os.environ["OOMFLEET_VIRTUAL_CC"]), "-shared", f"-DCUDA_VERSION={version}", f"-I{SOURCES}", "-Wl,-soname,libcuda.so.1"]
        command += ["-o", str(folder / "libcuda.so"), str(folder / "generated.c"), *map(str, sources), "-ldl"]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
        if done.returncode != 0:
            raise BuildError(f"the C compiler failed; name another one in CC:\n{done.stderr[-2000:]}")
        target.symlink_to("libcuda.so")  # Triton links with the short name
    return target
