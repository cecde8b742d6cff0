#!/usr/bin/env python3
"""Folds the proteins of this folder's plan on one GPU and writes pdb/NAME.pdb for each. Start it again to resume."""
from __future__ import annotations

import argparse
import contextlib
import json
import os
import sys
import time
from datetime import timedelta
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
PLAN = json.loads((HERE / "plan.json").read_text(encoding="utf-8"))
RESULTS = HERE / "pdb"
LINKER, CHAIN_OFFSET = 25, 512  # as in esm-fold: glycines between chains, and the jump in residue numbers

# PyTorch reads these once. All groups have the same settings, and their caps depend on them.
os.environ.pop("PYTORCH_ALLOC_CONF", None)
os.environ.update(PLAN["groups"][0]["env"])
try:
    import torch
    import transformers
    from transformers.models.esm import openfold_utils
except ImportError as missing:
    sys.exit(f"{sys.executable}: {missing}. Install torch (2.1 or later) and transformers, or set PYTHON to a Python that has them.")


def pending_batches(group: dict[str, Any]) -> list[dict[str, str]]:
    """Returns the group's batches as {name: sequence}, without the proteins that are finished."""
    lines = (HERE / group["file"]).read_text(encoding="utf-8").split()
    records = [(lines[i][1:], lines[i + 1]) for i in range(0, len(lines), 2)]
    batches = ({name: sequence for name, sequence in records[i:i + group["batch"]] if not (RESULTS / f"{name}.pdb").exists()}
               for i in range(0, len(records), group["batch"]))
    return [batch for batch in batches if batch]


def load_model(path: str, device: str) -> Any:
    options = {"dtype": torch.float32} if int(transformers.__version__.split(".")[0]) >= 5 else {}  # the default before 5
    model = transformers.EsmForProteinFolding.from_pretrained(path, **options)
    model.esm.to(getattr(torch, PLAN["params"]["stem"]))  # on the host: converting on the GPU takes 5 GiB more
    model.to(device).eval()
    model(torch.zeros(1, 16, dtype=torch.long, device=device), num_recycles=0)  # loads CUDA's libraries, and finds a broken setup at once
    return model


def skip_padding_mask(_: Any, args: Any, kwargs: dict[str, Any]) -> Any:
    """Without padding, triangle attention adds a mask of zeros to its largest tensor. Leaving that out gives the same result, sooner."""
    biases = kwargs.get("biases") or []
    if len(biases) == 2 and biases[0].shape[-3:-1] == (1, 1):
        return args, {**kwargs, "biases": biases[1:]}
    return None


def set_cap(cap: int, device: str) -> None:
    if device == "cuda":
        torch.cuda.set_per_process_memory_fraction(min(1.0, cap / torch.cuda.get_device_properties(0).total_memory))
        if torch.cuda.memory_reserved() > cap:
            torch.cuda.empty_cache()


def encode(sequence: str) -> Any:
    """Returns a row for each residue: type, mask, position, chain, and number in the chain (0 in a linker)."""
    types = openfold_utils.residue_constants.restype_order_with_x
    rows: list[list[int]] = []
    for chain, residues in enumerate(sequence.split(":")):
        for number, letter in enumerate(residues + "G" * LINKER, 1):
            rows.append([types.get(letter, types["X"]), 1, len(rows) + chain * CHAIN_OFFSET, chain % 26, number if number <= len(residues) else 0])
    return torch.tensor(rows[:-LINKER])


def fold(model: Any, batch: dict[str, str], chunk: int) -> float:
    """Writes a PDB file for each protein of the batch, and returns the forward time. No tensor outlives the call."""
    types, mask, positions, chains, numbers = torch.nn.utils.rnn.pad_sequence([encode(s) for s in batch.values()], batch_first=True).unbind(-1)
    model.trunk.set_chunk_size(chunk or None)
    start = time.perf_counter()
    with contextlib.ExitStack() as hooks:
        for block in model.trunk.blocks if mask.all() else []:
            for attention in (block.tri_att_start, block.tri_att_end):
                hooks.enter_context(attention.mha.register_forward_pre_hook(skip_padding_mask, with_kwargs=True))
        out = model(types.to(model.device), attention_mask=mask.to(model.device), position_ids=positions.to(model.device),
                    num_recycles=int(PLAN["params"]["recycles"]))
    out = {key: out[key].cpu() for key in ("positions", "plddt", "atom37_atom_exists", "residx_atom37_to_atom14")}
    seconds = time.perf_counter() - start
    atoms = openfold_utils.atom14_to_atom37(out["positions"][-1], out)
    for i, name in enumerate(batch):
        keep = numbers[i] > 0
        if not atoms[i, keep].isfinite().all():
            raise ValueError("the coordinates are not finite")
        if not out["atom37_atom_exists"][i, keep].any():
            raise ValueError("the sequence has no standard amino acid")
        fields = {"aatype": types, "atom_positions": atoms, "atom_mask": out["atom37_atom_exists"], "residue_index": numbers,
                  "chain_index": chains, "b_factors": 100 * out["plddt"]}
        text = openfold_utils.to_pdb(openfold_utils.OFProtein(**{key: value[i, keep].numpy() for key, value in fields.items()}))
        partial = RESULTS / f".{name}.partial"  # a killed run must not leave half a result
        with partial.open("w", encoding="utf-8") as file:
            file.write(text)
            file.flush()
            os.fsync(file.fileno())
        partial.replace(RESULTS / f"{name}.pdb")
    return seconds


def fold_or_retry(model: Any, batch: dict[str, str], chunk: int, failed: list[str]) -> float:
    """After an error, tries each protein alone in small chunks, so that one cannot stop the others."""
    try:
        return fold(model, batch, chunk)
    except (RuntimeError, ValueError, IndexError, TypeError) as error:
        print(f"{', '.join(batch)}: {type(error).__name__}: {error}", file=sys.stderr, flush=True)
    torch.cuda.empty_cache()
    if len(batch) == 1 and chunk == 32:
        failed.extend(batch)
        return 0.0
    set_cap(PLAN["card_memory_bytes"] - max(group["card_bytes"] - group["allocator_cap_bytes"] for group in PLAN["groups"]), model.device.type)
    print("trying again with the whole card, one at a time in chunks of 32", file=sys.stderr, flush=True)
    return sum(fold_or_retry(model, {name: sequence}, 32, failed) for name, sequence in batch.items())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--card", type=int, action="append", choices=range(PLAN["cards"]), metavar="N", help="fold this card's share (default: all)")
    parser.add_argument("--model", default="facebook/esmfold_v1", help="a local checkpoint, or a name on Hugging Face (default: %(default)s)")
    parser.add_argument("--device", default="cuda", choices=["cuda", "cpu"])
    args = parser.parse_args()
    groups = [group for group in PLAN["groups"] if not args.card or group["card"] in args.card]
    label = "card " + ",".join(map(str, args.card or range(PLAN["cards"])))
    work = [(group, batch) for group in groups for batch in pending_batches(group)]
    total = sum(len(group["names"]) for group in groups)
    done = total - sum(len(batch) for _, batch in work)
    print(f"{label}: {done} of {total} proteins are already folded", flush=True)
    if not work:
        return
    if args.device == "cuda":
        if not torch.cuda.is_available():
            sys.exit("PyTorch finds no GPU. Run this on a GPU node, or add --device cpu (very slow).")
        free, needed = torch.cuda.mem_get_info()[0], max(group["allocator_cap_bytes"] for group, _ in work)
        if free < needed:
            print(f"warning: the GPU has {free >> 20} MiB free, and the plan uses up to {needed >> 20} MiB", file=sys.stderr, flush=True)
    RESULTS.mkdir(exist_ok=True)
    torch.set_grad_enabled(False)
    try:
        model = load_model(args.model, args.device)
    except (OSError, ValueError) as error:
        sys.exit(f"cannot load {args.model}: {error}\nName a local checkpoint with --model FOLDER.")
    failed: list[str] = []
    forward, start = 0.0, time.monotonic()
    for group, batch in work:
        set_cap(group["allocator_cap_bytes"], args.device)
        forward += fold_or_retry(model, batch, group["chunk_size"], failed)
        done += len(batch)
        print(f"{label}: {done - len(failed)} of {total} folded, {timedelta(seconds=round(time.monotonic() - start))} elapsed, "
              f"forward time {forward:.2f} s, last: {next(iter(batch))}", flush=True)
    if failed:
        sys.exit(f"{label}: {len(failed)} failed: {', '.join(failed)}. Start again to retry them.")
    print(f"{label}: finished; the structures are in {RESULTS}")


if __name__ == "__main__":
    main()
