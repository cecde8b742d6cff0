"""The runner of OOMFleet: one warm parent, one forked child for each run.

The parent imports torch once and never touches CUDA, so that every child starts
with a fresh CUDA context in a second or two. As a job's warm interpreter, it
imports that job's installed packages instead. Requests come as JSON lines on
stdin; events go out as lines on file descriptor 3 (doc.go has the
protocol). Nothing is ever unpickled.
"""

import base64
import contextlib
import ctypes
import functools
import gc
import importlib
import importlib.machinery
import importlib.util
import itertools
import json
import math
import os
import pickle
import select
import shutil
import signal
import struct
import subprocess
import sys
import tempfile
import threading
import time
import traceback
import warnings
from typing import Any

from oomfleet_departures import garbage_watch, watch_for_departures
from oomfleet_gpu import SHARED_GPU_REPORT, Card, LargestFall, RaisedOOMs, cap_fraction, read_counters, report_to_agent
from oomfleet_inputs import InputWatch, snapshot_allocator
from oomfleet_warm import WARM_OPTION, CannotFork, SharedImports, draw_new_seeds, quick_exit, run_script

PROTOCOL = 1
EVENTS_FD = int(os.environ.get("OOMFLEET_EVENTS_FD", "3"))
# A launcher uses the low descriptors for itself, and hands on this one.
PASSED_EVENTS_FD = 100
ROWS_PER_EVENT = 20_000
MAX_TRACE_ENTRIES = 8_000_000
# The first forward pass of a process also loads kernels, for a second or more. A pass shorter than this is timed again.
REPEAT_BELOW_SECONDS = 20
# A virtual GPU allocates as a real one does but launches no kernels, so there are no values to check and no time to take.
VIRTUAL = os.environ.get("OOMFLEET_VIRTUAL_AGENT") == "1"
# Other actions, like the "annotate" of torch 2.14, move no memory and are left out of a trace.
ACTION_LETTERS = {
    "alloc": "a", "free_requested": "r", "free_completed": "f", "segment_alloc": "s", "segment_free": "x",
    "segment_map": "m", "segment_unmap": "u", "oom": "o", "snapshot": "p",
}


def emit(event, **fields):
    write_line(json.dumps({"ev": event, **fields}, separators=(",", ":")).encode())


def write_line(line: bytes) -> None:
    """Writes one event whole, however long; a closed pipe means that the agent is gone."""
    data = memoryview(line + b"\n")
    try:
        while data:
            data = data[os.write(EVENTS_FD, data):]
    except BrokenPipeError:
        os._exit(0)


# --- the card, seen from outside any CUDA context -----------------------------------------------------------


# A process adds up to 10 MiB more to a card's use than the driver charges it. Any other difference is a neighbour's.
OWN_USE_SLACK = 16 << 20
SAMPLE_SECONDS = 0.05


def open_card() -> Card:
    """The agent's GPU. It makes no CUDA context, so the parent may use it."""
    return Card(os.environ.get("OOMFLEET_CARD") or 0)


NVML_LIB_RM_VERSION_MISMATCH = 18


def check_driver() -> None:
    """Raises an error that says what to do if the driver's libraries do not belong to its kernel module."""
    with contextlib.suppress(OSError):
        if ctypes.CDLL("libnvidia-ml.so.1").nvmlInit_v2() == NVML_LIB_RM_VERSION_MISMATCH:
            raise RuntimeError("the driver's libraries and its kernel module have different versions, as after an upgrade: reboot this machine")


def explain_missing_device(torch: Any) -> str:
    """Returns why torch finds no GPU, in its own words, or "" if it finds one."""
    with warnings.catch_warnings(record=True) as caught:
        warnings.simplefilter("always")
        if torch.cuda.is_available():
            return ""
    reasons = [str(warning.message) for warning in caught]
    try:
        torch.cuda.init()  # torch warns only once, and a library may have asked before
    except (AssertionError, RuntimeError) as error:
        reasons.append(str(error))
    reason = reasons[0] if reasons else "no device is available"
    return " ".join(reason.partition("(Triggered internally")[0].split())


def inspect_torch() -> None:
    """Prints what Torch in package child describes."""
    import torch

    found: dict[str, Any] = {"version": str(torch.__version__), "cuda": torch.version.cuda or ""}
    found["problem"] = explain_missing_device(torch)
    with contextlib.suppress(Exception):  # whatever else is wrong with a card, its agent reports
        if not found["problem"]:
            found["kernels"] = torch.cuda.get_arch_list()
            found["capabilities"] = [torch.cuda.get_device_capability(i) for i in range(torch.cuda.device_count())]
    print("\n" + json.dumps(found))


# --- ESMFold ------------------------------------------------------------------------------------------------

# What the published checkpoints' configurations say; memory depends on nothing else of them.
STEMS = {
    "esmfold_v1": {"hidden_size": 2560, "num_hidden_layers": 36, "num_attention_heads": 40, "intermediate_size": 10240},
    "esmfold_8b": {"hidden_size": 4096, "num_hidden_layers": 40, "num_attention_heads": 64, "intermediate_size": 16384},
}
TRUNK = {"num_blocks": 48, "sequence_state_dim": 1024, "pairwise_state_dim": 128, "max_recycles": 4, "chunk_size": None}


def esmfold_config(name):
    from transformers import EsmConfig

    return EsmConfig(
        vocab_size=33, mask_token_id=32, pad_token_id=1, hidden_dropout_prob=0.0, attention_probs_dropout_prob=0.0,
        max_position_embeddings=1026, layer_norm_eps=1e-5, position_embedding_type="rotary", token_dropout=True,
        emb_layer_norm_before=False, is_folding_model=True, use_cache=False,
        esmfold_config={"fp16_esm": True, "esm_type": "esm2_3B", "trunk": TRUNK}, **STEMS[name])


def fill_buffers(model, torch, device):
    """to_empty leaves buffers undefined; three kinds hold values that are computed when the model is built."""
    for name, buffer in list(model.named_buffers()):
        owner, _, leaf = name.rpartition(".")
        if leaf == "af2_to_esm":
            value = model._af2_to_esm_from_vocab_list(model.config.vocab_list)
        elif leaf == "position_ids":
            value = torch.arange(buffer.shape[-1]).expand(buffer.shape)
        elif leaf == "inv_freq":
            dim = 2 * buffer.shape[0]
            value = 1.0 / (10000 ** (torch.arange(0, dim, 2, dtype=torch.int64).float() / dim))
        else:
            raise RuntimeError(f"this version of transformers has a buffer {name!r} that the runner cannot fill: use a local checkpoint")
        setattr(model.get_submodule(owner), leaf, value.to(device=device, dtype=buffer.dtype))


def from_checkpoint(path: str) -> "torch.nn.Module":  # noqa: F821  torch is imported where it is used
    """A local checkpoint, on the host. There it can be converted: on the card the whole language model would stand in float32 for a
    moment, 5 GiB above the weights, and the run would need a quota for its loading alone."""
    from transformers import EsmForProteinFolding

    # Before version 5 transformers fills the weights with random numbers first, which takes minutes, unless accelerate is there.
    lean = {"low_cpu_mem_usage": True} if importlib.util.find_spec("accelerate") else {}
    return EsmForProteinFolding.from_pretrained(path, local_files_only=True, **lean)


def load_esmfold(torch, params, device):
    from transformers import EsmForProteinFolding

    stem, trunk = getattr(torch, params.get("stem", "bfloat16")), getattr(torch, params.get("trunk", "float32"))
    if params.get("convert") == "gpu":  # as Hugging Face's notebook does it
        model = load_esmfold(torch, {**params, "stem": "float32", "convert": "cpu"}, device)
        model.esm.to(stem)
        return model
    weights = params.get("weights", "random")
    if weights == "random":
        with torch.device("meta"):
            model = EsmForProteinFolding(esmfold_config(params.get("model", "esmfold_v1")))
    else:
        model = from_checkpoint(weights)
    for name, part in model.named_children():
        part.to(stem if name == "esm" else trunk)
    for parameter in model.parameters(recurse=False):
        parameter.data = parameter.data.to(trunk)
    if weights != "random":
        return model.to(device).eval()
    model = model.to_empty(device=device)
    for parameter in model.parameters():  # the order is part of the recording: keep it
        parameter.normal_(0, 0.02)
    fill_buffers(model, torch, device)
    return model.eval()


def note_loaded(run: "Run", model: Any) -> None:
    """Ends the load phase of a built-in workload."""
    run.keep = model
    run.weights = sum(t.numel() * t.element_size() for t in [*model.parameters(), *model.buffers()])
    run.dtypes = {name: str(next(module.parameters()).dtype).removeprefix("torch.")
                  for name, module in model.named_children() if next(module.parameters(), None) is not None}
    run.phase("load")


def skip_values(torch: Any, module: Any) -> None:
    """Keeps a virtual GPU from computing small tensors on the CPU inside a module that decides nothing by their values."""
    forward = module.forward

    def forward_without_values(*args: Any, **kwargs: Any) -> Any:
        with torch._C.DisableTorchFunction():
            return forward(*args, **kwargs)

    module.forward = forward_without_values


def run_esmfold(run, torch):
    params = run.params
    model = load_esmfold(torch, params, run.device)
    if VIRTUAL:
        for block in model.trunk.blocks:
            skip_values(torch, block)
    note_loaded(run, model)
    model.trunk.set_chunk_size(run.chunk_size or None)
    aatype = torch.randint(0, 20, (run.batch, run.seq_len), device=run.device, dtype=torch.int64)

    def fold() -> Any:
        return model(aatype, attention_mask=torch.ones_like(aatype), num_recycles=int(params.get("recycles", "1")))

    rows = min(run.chunk_size or math.inf, run.batch * run.seq_len)  # of the triangle attention at once, each with 4 heads of L x L

    def in_smaller_chunks() -> dict:
        model.trunk.set_chunk_size(max(1, min(64, rows // 2)))
        with torch.no_grad():
            return {"s_z": fold()["s_z"]}  # the pair representation, which all that is chunked goes into

    # Halves round too coarsely to be compared. A probe repeats the kernels of a recording, unless it is large enough to overflow them.
    if params.get("trunk", "float32") == "float32" and (not run.quota or rows * 4 * run.seq_len**2 >= 1 << 31):
        run.reference = in_smaller_chunks
        if params.get("weights", "random") == "random" and not any("TF32" in name for name in os.environ):
            run.tolerance = 1e-3  # small random weights damp rounding, and faults too
    run.repeat = fold
    run.phase("forward")
    return fold()


# --- ESMFold2 -----------------------------------------------------------------------------------------------

# Where the published checkpoint's configuration differs from the defaults of transformers. `fleetctl help matrix-file` names the sources.
ESMFOLD2: dict[str, Any] = {
    "folding_trunk_num_hidden_layers": 48, "msa_encoder": {"head_dim": 16}, "confidence_head": {"distogram_bins": 39},
    "structure_head": {"inference_num_steps": 14, "inference_exponent": 7.0},
}


def load_esmfold2(torch: Any, params: dict[str, str], device: str, chunk_size: int) -> Any:
    try:
        from transformers import EsmFold2Config, EsmFold2Model
    except ImportError as error:
        raise ImportError("the agent's transformers has no ESMFold2: install version 5.17 or later") from error

    dtype, weights = getattr(torch, params.get("dtype", "bfloat16")), params.get("weights", "random")
    if weights != "random":
        return EsmFold2Model.from_pretrained(weights, local_files_only=True, dtype=dtype, chunk_size=chunk_size or None).to(device).eval()
    with torch.device("meta"):
        model = EsmFold2Model._from_config(EsmFold2Config(**ESMFOLD2, chunk_size=chunk_size or None), dtype=dtype)
    for name, tensor in [*model.named_parameters(), *model.named_buffers()]:
        if any(part in name for part in model._keep_in_fp32_modules_strict):  # as from_pretrained does
            tensor.data = tensor.data.float()
    model = model.to_empty(device=device)
    for tensor in [*model.parameters(), *model.buffers()]:
        tensor.normal_(0, 0.02)
    return model.eval()


def run_esmfold2(run: "Run", torch: Any) -> Any:
    """Folds one protein. The batch is the number of structures that are sampled for it."""
    model = load_esmfold2(torch, run.params, run.device, run.chunk_size)
    note_loaded(run, model)
    protein = "".join(itertools.islice(itertools.cycle(run.params.get("residues", "W")), run.seq_len))
    run.repeat = lambda: model.infer_protein(protein, num_loops=int(run.params.get("recycles", "3")), num_diffusion_samples=run.batch)
    run.phase("forward")
    return run.repeat()


# --- the agent's own look at its card ------------------------------------------------------------------------

CHECK_SIDE = 2048  # a matrix of float32 is 16 MiB


def run_check(run, torch):
    """The product of two matrices of ones. Each number of it is CHECK_SIDE, exactly: every partial sum is a whole number below 2^24."""
    ones = torch.ones(CHECK_SIDE, CHECK_SIDE, device=run.device, dtype=torch.float32)
    run.phase("forward")
    product = ones @ ones
    wrong = 0 if VIRTUAL else int((product != CHECK_SIDE).sum())
    if wrong:
        raise RuntimeError(f"{wrong} of {CHECK_SIDE * CHECK_SIDE} numbers came out wrong")
    return product


# --- one run, in its own process ------------------------------------------------------------------------------


class Run:
    """What a workload gets: its axes and parameters, the device, and phase() to say how far it is."""

    def __init__(self, request, torch, card, used_before):
        self.id, self.params = request["id"], request["workload"].get("params") or {}
        self.seq_len, self.batch, self.chunk_size = request["seq_len"], request["batch"], request.get("chunk_size", 0)
        self.device, self.weights, self.dtypes = "cuda:0", None, {}
        self.keep = None  # what must outlive the workload's function, so that a trace ends with it alive
        self.reference, self.tolerance = None, 0.05  # another way to the same output, and how far the two may differ
        self.quota = request.get("quota_bytes") or 0
        self.now, self._torch, self._card, self._before = "start", torch, card, used_before
        self._meters, self._peak = {}, 0
        self._fall = LargestFall()
        self.forward_began, self.repeat = None, None  # repeat does the forward pass once more

    def phase(self, name):
        """Marks that a phase is over ("load": the weights are on the card) or begins ("forward")."""
        self._torch.cuda.synchronize()
        self.now = name
        self.read_meters()
        if name == "start":  # a cap is a fraction of this, and NVML's total is larger
            self._meters["device_total_bytes"] = self._torch.cuda.get_device_properties(0).total_memory
        if name == "load":
            stats = self._torch.cuda.memory_stats()
            self._meters["loaded_allocated_bytes"] = stats.get("allocated_bytes.all.current", 0)
            self._meters["loaded_reserved_bytes"] = stats.get("reserved_bytes.all.current", 0)
        emit("phase", id=self.id, phase=name, meters=self._meters)
        if name == "forward" and self.forward_began is None:
            self.forward_began = time.monotonic()

    def read_meters(self):
        """The allocator's counters, and what the card holds more than before this process began."""
        stats = self._torch.cuda.memory_stats()
        meters = self._meters
        meters.update(read_counters(self._torch, 0, stats))
        if self.weights is not None:
            meters["weights_bytes"] = self.weights
        used = self._card.used()
        if used is not None and self._before is not None:
            held, own = used - self._before, self._card.own()
            if own is None:
                self._fall.note(held - stats.get("reserved_bytes.all.current", 0))
                meters["outside_fell_bytes"] = self._fall.bytes
                # Only watch_neighbours has seen what another library took and freed between two phases.
                self._peak = max(self._peak, self._fall.peak + meters["peak_reserved_bytes"])
            elif not 0 <= held - own <= OWN_USE_SLACK:
                held = own
            # What the allocator gave back before this reading was held at the same time as its peak.
            given_back = meters["peak_reserved_bytes"] - stats.get("reserved_bytes.all.current", 0)
            self._peak = max(self._peak, held + given_back)
            if self.now == "start":  # a function that marks no phases is still there when it fails
                meters.setdefault("context_bytes", held)
            meters["process_peak_bytes"] = self._peak
        return meters

    def watch_neighbours(self) -> None:
        """Looks between the phases too, if the driver does not tell our size. It needs the native allocator."""

        def read_allocator() -> list[int]:
            stats = self._torch.cuda.memory_stats(0)
            return [stats.get(key, 0) for key in ("reserved_bytes.all.current", "reserved_bytes.all.allocated")]

        def watch() -> None:
            noted = None
            with contextlib.suppress(Exception):  # the run must not notice
                while self.now not in ("compare", "done"):
                    time.sleep(SAMPLE_SECONDS)
                    if self._card.used() == noted:
                        continue
                    before, used, after = read_allocator(), self._card.used(), read_allocator()
                    if used is not None and before == after:
                        noted = used
                        self._fall.note(used - self._before - after[0])

        if "outside_fell_bytes" in self._meters:
            threading.Thread(target=watch, daemon=True).start()


def packed(column: list[int]) -> bytes:
    """A column of a packed trace."""
    if not any(column):
        return b""
    return base64.b64encode(struct.pack(f"<{len(column)}{'q' if min(column) < 0 else 'Q'}", *column))


def send_trace(torch, run_id, snapshot):
    recorded = (snapshot.get("device_traces") or [[]])[0]
    entries = [e for e in recorded if e["action"] in ACTION_LETTERS]
    for at in range(0, len(entries), ROWS_PER_EVENT):
        rows = entries[at:at + ROWS_PER_EVENT]
        write_line(b" ".join([
            b"trace", base64.b64encode(run_id.encode()), "".join(ACTION_LETTERS[e["action"]] for e in rows).encode(),
            packed([e.get("addr", e.get("device_free", 0)) for e in rows]),
            *(packed([e.get(key, 0) for e in rows]) for key in ("size", "stream", "time_us"))]))
    send_pools(run_id, entries, snapshot.get("segments") or [])
    return len(recorded) >= MAX_TRACE_ENTRIES


def send_pools(run_id: str, entries: list[dict], segments: list[dict]) -> None:
    """Says what of a trace lies in private pools, if anything does."""
    rows, at = [], 0
    for pool, stretch in itertools.groupby(e.get("pool_id", ()) for e in entries):
        length = sum(1 for _ in stretch)
        if any(pool):
            rows.append({"start": at, "length": length, "pool": pool})
        at += length
    for at in range(0, len(rows), ROWS_PER_EVENT):
        emit("pools", id=run_id, rows=rows[at:at + ROWS_PER_EVENT])
    held = [{"start": s["address"], "length": s["total_size"], "pool": s["segment_pool_id"]}
            for s in segments if s["device"] == 0 and any(s.get("segment_pool_id", ()))]
    if held:
        emit("pools", id=run_id, segments=held)


def tensors_of(value):
    """Every tensor in a nest of dicts, lists, tuples and model outputs."""
    if hasattr(value, "is_floating_point"):
        yield value
    elif isinstance(value, dict) or hasattr(value, "items"):
        for _, item in value.items():
            yield from tensors_of(item)
    elif isinstance(value, (list, tuple)):
        for item in value:
            yield from tensors_of(item)


class CaughtOutOfMemory(Exception):
    """The workload caught an out-of-memory error and went on."""


class WrongOutput(Exception):
    """The output is finite, and not what its reference run gave."""


def host_copies(output: Any) -> dict[Any, list]:
    """The tensors of an output by its keys, if it has any. They are copies: a reference run may write to the same place."""
    parts = output.items() if hasattr(output, "items") else [(None, output)]
    return {key: [t.detach().to("cpu", copy=True) for t in tensors_of(part)] for key, part in parts}


def difference(got: Any, want: Any) -> float:
    """How far a tensor is from its reference, relative to that; in pieces, since either may be gigabytes."""
    off = size = 0.0
    for a, b in zip(got.flatten().split(1 << 22), want.flatten().split(1 << 22)):
        off += float((a.double() - b.double()).abs().sum())
        size += float(b.double().abs().sum())
    return off / size if size else math.inf if off else 0.0


def compare(run: Run, torch: Any, got: dict[Any, list]) -> str:
    """Holds an output to its reference run, which may leave keys out. Returns how that went, or raises WrongOutput."""
    torch.cuda.set_per_process_memory_fraction(1.0, 0)
    torch.cuda.empty_cache()
    try:
        want = host_copies(run.reference())
    except RuntimeError as error:
        if "out of memory" not in str(error) and "ALLOC_FAILED" not in str(error):
            raise
        return "was not compared: its reference run was out of memory"
    if any([t.shape for t in got.get(key, [])] != [t.shape for t in part] for key, part in want.items()):
        raise WrongOutput("the output has other keys or shapes than its reference run's")
    found = [difference(a, b) for key, part in want.items() for a, b in zip(got.get(key, []), part)]
    if not found or any(map(math.isnan, found)):
        return "was not compared: its reference run gave no finite tensors"
    if max(found) > run.tolerance:
        raise WrongOutput(f"the output differs from its reference run's by {max(found):.2g}, and the tolerance is {run.tolerance:g}: try a smaller chunk size or batch")
    return f"agrees with its reference run to {max(found):.1g}"


def workload_of(name):
    """ESMFold without gradients; a workload of the user's own as any script of theirs would run, so that it may train. A matrix
    cannot name check or baseline, which have no colon."""
    if name in ("esmfold", "esmfold2"):
        def fold(run, torch):
            with torch.no_grad():
                return (run_esmfold if name == "esmfold" else run_esmfold2)(run, torch)

        return fold
    if name == "check":
        return run_check
    if name == "baseline":  # every run has measured its context by now
        return lambda _run, _torch: None
    keep_journal(".looks.py")
    own = own_workload(name)
    return lambda run, _torch: own(run)


def own_workload(name):
    """The function that module:function names. An agent says in $OOMFLEET_WORKLOADS in which folder workloads lie;
    then nothing else is imported, so that a matrix cannot name a function of the interpreter's own libraries."""
    module, _, function = name.partition(":")
    folder = os.environ.get("OOMFLEET_WORKLOADS")
    if folder is None:  # the runner was started by hand
        return getattr(importlib.import_module(module), function)
    top = module.partition(".")[0]
    outside = ModuleNotFoundError(f"the agent's --python-path {folder or '(none)'} has no module {top}: put your workload's module in that folder", name=top)
    if not folder or importlib.machinery.PathFinder.find_spec(top, [folder]) is None:
        raise outside
    found = importlib.import_module(module)
    inside = os.path.join(os.path.realpath(folder), "")
    if not os.path.realpath(getattr(found, "__file__", None) or "/").startswith(inside):  # a module of that name is part of the interpreter
        raise outside
    own = getattr(found, function)
    if not os.path.realpath(getattr(getattr(own, "__code__", None), "co_filename", "/")).startswith(inside):
        raise AttributeError(f"{name} is not a function defined in the agent's --python-path")
    return own


CONFIG_WORDS = ("unrecognized key", "allocator config", "cachingallocator", "allocatorconfig", "max_split_size",
                "garbage_collection_threshold", "roundup_power2", "expandable_segments", "expected a single True/False",
                "error parsing", "per_process_memory_fraction")


def is_bad_setting(phase, error, env):
    """Whether the run was refused because of the environment that its cell asks for, not for want of memory."""
    if phase != "start" or not any(name in env for name in ("PYTORCH_CUDA_ALLOC_CONF", "PYTORCH_ALLOC_CONF")):
        return False
    text = str(error).lower()
    return "out of memory" not in text and any(word.lower() in text for word in CONFIG_WORDS)


def child(request, used_before):
    """One run from first CUDA call to last event. Never returns."""
    began = time.monotonic()
    os.environ.update(request.get("env") or {})
    emit("started", id=request["id"], pid=os.getpid())
    code = 1
    run = None
    try:
        import torch

        run = Run(request, torch, open_card(), used_before)
        problem = explain_missing_device(torch)
        if problem:
            message = f'torch {torch.__version__} finds no CUDA device, and says: "{problem}"'
            emit("fault", id=request["id"], message=message, no_device=True)
            os._exit(1)
        code = guarded_run(request, run, torch, began)
    except BaseException as error:  # everything is reported; the process ends either way
        report_failure(request, run, error, began)
    garbage_watch.check()
    sys.stderr.flush()
    os._exit(code)


def guarded_run(request, run, torch, began):
    torch.cuda.init()
    torch.zeros(0, device=run.device)  # makes the context; zero bytes never reach the allocator
    torch.cuda.synchronize()
    run.phase("start")
    if torch.cuda.get_allocator_backend() == "native":
        report_to_agent(torch.cuda, run._card.used)
        run.watch_neighbours()
    if request.get("record") and torch.cuda.get_allocator_backend() == "native":  # any other raises an error here
        context = "alloc" if request.get("steps") else None
        torch.cuda.memory._record_memory_history(
            enabled="all", context=context, stacks="python", max_entries=MAX_TRACE_ENTRIES
        )
    if request.get("quota_kind") == "allocator" and request.get("quota_bytes"):
        total = torch.cuda.get_device_properties(0).total_memory
        torch.cuda.set_per_process_memory_fraction(cap_fraction(request["quota_bytes"], total), 0)
    raised = RaisedOOMs(torch)
    inputs = InputWatch(torch)
    if request.get("steps"):
        with contextlib.suppress(AttributeError):  # the job's steps are then read from its stacks alone
            inputs.start()
    output = workload_of(request["workload"]["name"])(run, torch)
    torch.cuda.synchronize()
    if raised.count(torch.cuda.memory_stats().get("num_ooms", 0)):
        raise CaughtOutOfMemory
    run.now, ended = "done", time.monotonic()
    meters = run.read_meters()
    if run.forward_began is not None and not VIRTUAL:
        meters["forward_seconds"] = round(ended - run.forward_began, 3)
    seconds = time.monotonic() - began
    if VIRTUAL:
        run.repeat = run.reference = None
    time_again = run.repeat and not run.quota and meters["forward_seconds"] < REPEAT_BELOW_SECONDS
    if run.reference or time_again:
        run.now = "compare"
        emit("phase", id=run.id, phase=run.now, meters=meters)
    snapshot = take_snapshot(torch)
    truncated = send_trace(torch, run.id, snapshot) if request.get("record") else False
    if request.get("steps"):
        write_steps(request["steps"], snapshot, inputs.calls)
    # Only now may the check itself allocate: peaks and trace are taken.
    finite = None if VIRTUAL else all(bool(torch.isfinite(t.detach().cpu()).all()) for t in tensors_of(output) if t.is_floating_point())
    compared = ""
    if run.now == "compare" and finite:
        output = host_copies(output) if run.reference else None  # which frees its memory for the next pass
        if time_again:
            meters["forward_seconds"] = time_second_pass(run, torch) or meters["forward_seconds"]
        if run.reference:
            compared = compare(run, torch, output)
        seconds = time.monotonic() - began
    emit("done", id=run.id, compared=compared, meters=meters, output_finite=finite, dtypes=run.dtypes, seconds=seconds,
         settings=settings_of(snapshot), trace_truncated=truncated)
    return 0


def write_steps(path: str, snapshot: dict, calls: list) -> None:
    """Writes the files from which the agent reads a function's steps. Without a history there is no snapshot."""
    if any(snapshot.get("device_traces") or ()):
        with open(path + ".pickle", "wb") as binary:
            pickle.dump(snapshot, binary, protocol=4)
    with open(path + ".json", "w", encoding="utf-8") as text:
        json.dump(calls, text)


def time_second_pass(run: Run, torch: Any) -> "float | None":
    """The seconds of a forward pass whose kernels are loaded already; None if it runs out of memory."""
    torch.cuda.empty_cache()
    began = time.monotonic()
    try:
        with torch.no_grad():
            run.repeat()
        torch.cuda.synchronize()
    except torch.cuda.OutOfMemoryError:
        return None
    return round(time.monotonic() - began, 3)


def take_snapshot(torch):
    """The allocator's snapshot; the cudaMallocAsync backend has none and keeps no trace."""
    if torch.cuda.get_allocator_backend() != "native":
        return {"allocator_settings": {"backend": torch.cuda.get_allocator_backend()}}
    return snapshot_allocator(torch)


def settings_of(snapshot):
    values = (snapshot.get("allocator_settings") or {}).items()
    return {key: value if isinstance(value, str) else json.dumps(value) for key, value in values}


def report_failure(request, run, error, began):
    phase = run.now if run else "start"
    meters, settings = {}, {}
    try:
        import torch

        if run and phase != "compare" and torch.cuda.is_initialized():  # else meters and trace were sent
            meters = run.read_meters()
            snapshot = take_snapshot(torch)
            settings = settings_of(snapshot)
            if request.get("record"):
                send_trace(torch, run.id, snapshot)
    except BaseException:
        pass  # a broken context cannot be asked; what was read before it broke stands
    emit("failed", id=request["id"], phase=phase, exception=type(error).__name__, message=str(error)[:16000],
         traceback="".join(traceback.format_exception(error))[-4000:], meters=meters, settings=settings,
         seconds=time.monotonic() - began, bad_cell=is_bad_setting(phase, error, request.get("env") or {}))


def execute_command(request: dict, *more_arguments: str) -> None:
    """Replaces this process by a request's command, or raises OSError or ValueError."""
    command = request["command"]
    program, *args = command["args"]
    env = {**os.environ, **(request.get("env") or {}), **read_entries(command["env"])}
    env["PATH"] = os.path.dirname(sys.executable) + os.pathsep + env.get("PATH", os.defpath)  # as in an activated environment
    os.chdir(command["dir"])
    os.set_inheritable(EVENTS_FD, False)
    for number in (signal.SIGPIPE, signal.SIGXFSZ):  # Python ignores them, and exec would hand that on
        signal.signal(number, signal.SIG_DFL)
    words = [*request.get("launcher", ()), sys.executable if program == "python" else program, *args, *more_arguments]
    os.execvpe(words[0], words, env)


def read_entries(entries: "list[str] | None") -> dict[str, str]:
    return dict(entry.split("=", 1) for entry in entries or ())


def become_command(request: dict) -> None:
    """Replaces this process by a command. Never returns."""
    emit("started", id=request["id"], pid=os.getpid())
    command = request["command"]
    try:
        execute_command(request)
    except (OSError, ValueError) as error:
        emit("failed", id=request["id"], phase="start", exception=type(error).__name__,
             message=f"{command['args'][0]} cannot be started in {command['dir']}: {error}")
    os._exit(127)


def spawn_helper(command: dict) -> int:
    """Starts one of the agent's own commands, and returns its id. A fork would first copy all our page tables."""
    files = [
        (os.POSIX_SPAWN_OPEN, 0, command["input"], os.O_RDONLY, 0),
        (os.POSIX_SPAWN_OPEN, 1, command["output"], os.O_WRONLY | os.O_CREAT | os.O_TRUNC, 0o600),
        (os.POSIX_SPAWN_CLOSE, EVENTS_FD),
    ]
    return os.posix_spawnp(command["args"][0], command["args"], os.environ, file_actions=files, setpgroup=0)


def become_script(request: dict) -> None:
    """Turns a fork of a warm interpreter into what its command would be after the same imports. Never returns."""
    emit("started", id=request["id"], pid=os.getpid())
    os.close(EVENTS_FD)
    del os.environ["OOMFLEET_EVENTS_FD"]
    os.environ.update({**(request.get("env") or {}), **read_entries(request["command"]["env"])})
    sys.modules["oomfleet_hook"].watch(sys.modules["torch"])
    with quick_exit.follow():
        run_script(request["command"]["args"])


def become_runner(request: dict, *arguments: str) -> None:
    """Replaces this process by another runner, with the launcher, variables and interpreter of a request. Never returns."""
    os.environ["OOMFLEET_EVENTS_FD"] = str(os.dup2(EVENTS_FD, PASSED_EVENTS_FD))
    if request.get("journal"):
        os.environ["OOMFLEET_JOURNAL"] = request["journal"]
    if request.get("command"):
        execute_command(request, os.path.abspath(__file__), *arguments)
    os.environ.update(request.get("env") or {})
    os.set_inheritable(EVENTS_FD, False)
    words = [*request.get("launcher", ()), sys.executable, os.path.abspath(__file__), *arguments]
    os.execv(words[0], words)


# --- the quotas that need another process ------------------------------------------------------------------------


def ballast(leave, ready_fd):
    """Takes all of the card but leave bytes through the driver's API, or nothing but a context of its own where leave is 0, and
    holds it until killed."""
    cuda = ctypes.CDLL("libcuda.so.1")
    context, pointer = ctypes.c_void_p(), ctypes.c_uint64()
    free, total = ctypes.c_size_t(), ctypes.c_size_t()

    def check(status, what):
        if status != 0:
            os.write(ready_fd, f"error {what}: CUDA status {status}".encode())
            os._exit(1)

    check(cuda.cuInit(0), "cuInit")
    device = ctypes.c_int()
    check(cuda.cuDeviceGet(ctypes.byref(device), 0), "cuDeviceGet")
    check(cuda.cuDevicePrimaryCtxRetain(ctypes.byref(context), device), "cuDevicePrimaryCtxRetain")
    check(cuda.cuCtxSetCurrent(context), "cuCtxSetCurrent")
    step = 2 << 20
    for _ in range(64 if leave else 0):  # the driver rounds, so approach from above until less than a step is left over
        check(cuda.cuMemGetInfo_v2(ctypes.byref(free), ctypes.byref(total)), "cuMemGetInfo")
        take = (free.value - leave) // step * step
        if take <= 0:
            break
        while take > 0 and cuda.cuMemAlloc_v2(ctypes.byref(pointer), ctypes.c_size_t(take)) != 0:
            take = take // 2 // step * step
        if take <= 0:
            break
    check(cuda.cuMemGetInfo_v2(ctypes.byref(free), ctypes.byref(total)), "cuMemGetInfo")
    os.write(ready_fd, f"ok {free.value} {total.value}".encode())
    os.close(ready_fd)
    while True:
        signal.pause()


class Mps:
    """An MPS control daemon in a pipe folder of its own; the card's settings stay as they are."""

    def __init__(self):
        self.folder = None

    @staticmethod
    def present():
        return not VIRTUAL and shutil.which("nvidia-cuda-mps-control") is not None

    def env(self):
        if self.folder is None:
            self.folder = tempfile.mkdtemp(prefix="oomfleet-mps-")
            subprocess.run(["nvidia-cuda-mps-control", "-d"], env=self._own(), check=True, timeout=30,
                           stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL, close_fds=True)
        return self._own()

    def _own(self):
        return {**os.environ, "CUDA_MPS_PIPE_DIRECTORY": self.folder, "CUDA_MPS_LOG_DIRECTORY": self.folder}

    def stop(self):
        if self.folder is None:
            return
        subprocess.run(["nvidia-cuda-mps-control"], input=b"quit\n", env=self._own(), timeout=30, check=False,
                       stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)
        shutil.rmtree(self.folder, ignore_errors=True)
        self.folder = None


# --- the warm parent ----------------------------------------------------------------------------------------------


@functools.cache
def keep_journal(ending: str) -> None:
    """Loads one of the journal's scripts, if the agent asks for that. It notes which files are used from now on."""
    journal = os.environ.get("OOMFLEET_JOURNAL")
    if journal:
        with open(journal + ending, encoding="utf-8") as script:
            exec(compile(script.read(), script.name, "exec"), {})  # noqa: S102  the agent wrote it


class Parent:
    def __init__(self):
        # Threads of imported libraries are idle at a fork and gone in the child, which uses none of them.
        warnings.filterwarnings("ignore", message=".*use of fork.*", category=DeprecationWarning)
        self.card, self.mps = open_card(), Mps()
        self.is_warm_interpreter = False
        self.run_id, self.pid, self.ballast_pid = None, None, None
        self.buffer = b""

    def hello(self):
        import torch

        try:
            import transformers
            from transformers import EsmForProteinFolding  # noqa: F401  warms the import that costs most

            transformers_version = transformers.__version__
        except ImportError:
            transformers_version = ""  # a user's own workload may do without
        with contextlib.suppress(ImportError):  # older versions of transformers lack it
            from transformers import EsmFold2Model  # noqa: F401
        if torch.cuda.is_initialized():
            raise RuntimeError("importing torch or transformers made a CUDA context; children could not be forked")
        kinds = ["allocator", "device"] + (["process"] if self.mps.present() else [])
        emit("hello", protocol=PROTOCOL, pid=os.getpid(), python=sys.version.split()[0], torch=torch.__version__,
             transformers=transformers_version, cuda=torch.version.cuda or "", quota_kinds=kinds)
        gc.collect()
        gc.freeze()

    def warm_up(self, arguments: list[str]) -> None:
        """Takes the place of hello in a job's warm interpreter."""
        imports = SharedImports(arguments, VIRTUAL)
        if not imports.plan["target"]:  # a command's journal is kept by the recorder's hook
            keep_journal(".py")
            keep_journal(".looks.py")
        imports.load()
        self.is_warm_interpreter = True
        torch = sys.modules["torch"]
        emit("hello", protocol=PROTOCOL, pid=os.getpid(), python=sys.version.split()[0], torch=torch.__version__,
             transformers="", cuda=torch.version.cuda or "", quota_kinds=["allocator", "device"])

    def start(self, request):
        self.run_id = request["id"]
        if request.get("command", {}).get("input"):
            self.start_helper(request["command"])
            return
        kind, quota, extra = request.get("quota_kind"), request.get("quota_bytes") or 0, {}
        try:
            if kind == "process" and (quota or self.mps.present()):
                extra = {key: value for key, value in self.mps.env().items() if key.startswith("CUDA_MPS_")}
            # What a process holds outside the allocator depends on who else has a context on the card, so a recording is made in
            # the company that its cell's probes have.
            if kind == "device" or extra and not quota:
                self.start_ballast(quota if kind == "device" else 0, extra)
            if extra and quota:
                extra["CUDA_MPS_PINNED_DEVICE_MEM_LIMIT"] = f"0={quota >> 20}M"
        except (OSError, RuntimeError, subprocess.SubprocessError) as error:
            emit("fault", id=self.run_id, message=f"the {request['quota_kind']} quota could not be set up: {error}")
            self.end_run(code=1)
            return
        before = self.card.used()
        pid = os.fork()
        if pid == 0:
            os.environ.update(extra)
            self.become_run(request, before)
        self.pid = pid

    def start_helper(self, command: dict) -> None:
        try:
            self.pid = spawn_helper(command)
        except OSError as error:
            emit("fault", id=self.run_id, message=f"{command['args'][0]} cannot be started: {error}")
            self.end_run(code=1)
            return
        emit("started", id=self.run_id, pid=self.pid)

    def become_run(self, request: dict, used_before: "int | None") -> None:
        """Never returns."""
        os.setpgid(0, 0)
        self.stop_listening()
        with open(os.devnull, "rb") as nothing:
            os.dup2(nothing.fileno(), 0)
        if request.get("journal"):
            os.environ["OOMFLEET_JOURNAL"] = request["journal"]
        if self.is_warm_interpreter:
            draw_new_seeds()
            watch_for_departures()
        if request.get("command", {}).get("is_script"):
            become_script(request)
        if request.get("command"):
            become_command(request)
        if request.get("launcher") or request.get("new_interpreter"):
            become_runner(request, "--once", json.dumps([{**request, "launcher": []}, used_before]))
        child(request, used_before)

    def start_ballast(self, leave, env):
        read_fd, write_fd = os.pipe()
        pid = os.fork()
        if pid == 0:
            os.close(read_fd)
            os.setpgid(0, 0)
            os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
            os.environ.update(env)
            ballast(leave, write_fd)
        self.ballast_pid = pid
        os.close(write_fd)
        with os.fdopen(read_fd, "rb") as answer:
            words = answer.read().decode().split()
        if not words or words[0] != "ok":
            raise RuntimeError(" ".join(words) or "the ballast process died")
        if not leave:
            return
        if not leave - (2 << 20) < int(words[1]) <= leave + (2 << 20):
            raise RuntimeError(f"the card has {words[1]} bytes free where {leave} were wanted: another process holds memory")
        emit("phase", id=self.run_id, phase="start",
             meters={"device_free_before_bytes": int(words[1]), "device_total_bytes": int(words[2])})

    def kill(self):
        for pid in (self.pid, self.ballast_pid):
            if pid:
                with contextlib.suppress(ProcessLookupError):
                    os.killpg(pid, signal.SIGKILL)

    def reap(self):
        while self.pid or self.ballast_pid:
            try:
                pid, status = os.waitpid(-1, os.WNOHANG)
            except ChildProcessError:
                return
            if pid == 0:
                return
            if pid == self.pid:
                self.end_run(status=status)
            elif pid == self.ballast_pid:
                self.ballast_pid = None

    def end_run(self, status=None, code=None):
        self.pid = None
        if self.ballast_pid:
            os.killpg(self.ballast_pid, signal.SIGKILL)
            os.waitpid(self.ballast_pid, 0)
            self.ballast_pid = None
        if SHARED_GPU_REPORT:
            self.mps.stop()
        if status is not None and os.WIFSIGNALED(status):
            emit("exited", id=self.run_id, signal=signal.Signals(os.WTERMSIG(status)).name)
        else:
            emit("exited", id=self.run_id, code=os.WEXITSTATUS(status) if status is not None else code)
        self.run_id = None

    def stop_listening(self) -> None:
        """Undoes in a child what serve has done about signals."""
        signal.set_wakeup_fd(-1)
        for descriptor in self.wake_pipe:
            os.close(descriptor)
        for number, handler in self.earlier_handlers.items():
            signal.signal(number, signal.SIG_DFL if handler is None else handler)

    def serve(self):
        wake_read, wake_write = self.wake_pipe = os.pipe()
        os.set_blocking(wake_write, False)
        signal.set_wakeup_fd(wake_write)
        self.earlier_handlers = {
            signal.SIGCHLD: signal.signal(signal.SIGCHLD, lambda *_: None),
            signal.SIGTERM: signal.signal(signal.SIGTERM, lambda *_: (self.kill(), self.mps.stop(), os._exit(0))),
        }
        while True:
            ready, _, _ = select.select([0, wake_read], [], [])
            if wake_read in ready:
                os.read(wake_read, 4096)
                self.reap()
            if 0 in ready and not self.read_requests():
                break
        self.kill()
        self.mps.stop()

    def read_requests(self):
        data = os.read(0, 1 << 16)
        if not data:
            return False
        *lines, self.buffer = (self.buffer + data).split(b"\n")
        for line in lines:
            request = json.loads(line)
            if request["op"] == "exit":
                return False
            if request["op"] == "kill" and request.get("id") == self.run_id:
                self.kill()
            if request["op"] == "run":
                if self.run_id is not None:
                    emit("fault", id=request["id"], message="the runner was asked for a second run while one is in progress")
                    continue
                self.start(request)
        return True


def serve_job(arguments: list[str]) -> int:
    """The whole of a job's warm interpreter."""
    parent = Parent()
    try:
        parent.warm_up(arguments)
    except CannotFork as error:
        emit("fault", message=str(error))
        return 1
    parent.serve()
    return 0


def main():
    if sys.argv[1:] == ["--inspect"]:
        inspect_torch()
        return 0
    if sys.argv[1:2] == ["--become-warm"]:
        become_runner(json.loads(sys.argv[2]), WARM_OPTION, sys.argv[3])
    if sys.argv[1:2] == [WARM_OPTION]:
        return serve_job(sys.argv[2:])
    keep_journal(".py")
    if len(sys.argv) == 3 and sys.argv[1] == "--once":
        child(*json.loads(sys.argv[2]))
    parent = Parent()
    try:
        check_driver()
        parent.hello()
    except ImportError as error:
        emit("fault", message=f"{sys.executable} cannot import {error.name}: install it there, or name another interpreter with --python")
        return 1
    except RuntimeError as error:
        emit("fault", message=str(error))
        return 1
    parent.serve()
    return 0


if __name__ == "__main__":
    sys.exit(main())
