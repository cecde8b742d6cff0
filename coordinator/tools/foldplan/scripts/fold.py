#!/usr/bin/env python3
"""Folds the proteins of this folder's plan on one GPU into pdb/NAME.pdb and scores.csv. Start it again to resume."""
from __future__ import annotations

import argparse
import contextlib
import csv
import fcntl
import json
import os
import sys
import time
from collections.abc import Iterator
from datetime import timedelta
from pathlib import Path
from typing import Any

HERE = Path(__file__).resolve().parent
PLAN = json.loads((HERE / "plan.json").read_text(encoding="utf-8"))
RESULTS, PAE, SCORES = HERE / "pdb", HERE / "pae", HERE / "scores.csv"
COLUMNS = ["name", "length", "mean_plddt", "ptm", "file"]
REMARK = "REMARK 999 MEAN PLDDT AND PTM"  # the first line of a PDB file, from which scores.csv can be rebuilt
LINKER, CHAIN_OFFSET = 25, 512  # as in esm-fold: glycines between chains, and the jump in residue numbers

# PyTorch reads these once. All groups have the same settings, and their caps depend on them.
# The user can still turn expandable segments off, because they fail on some machines (WSL2).
USER_SETTINGS = os.environ.pop("PYTORCH_ALLOC_CONF", "") + os.environ.get("PYTORCH_CUDA_ALLOC_CONF", "")
EXPANDABLE = "expandable_segments:False" not in USER_SETTINGS.replace(" ", "")
os.environ.update(PLAN["groups"][0]["env"] if EXPANDABLE else {"PYTORCH_CUDA_ALLOC_CONF": "expandable_segments:False"})
os.environ["DISABLE_SAFETENSORS_CONVERSION"] = "1"  # or transformers downloads a second copy of the model
try:
    import torch
    import transformers
    from transformers.models.esm import openfold_utils
except ImportError as missing:
    sys.exit(f"{sys.executable}: {missing}. Install torch (2.6 or later) and transformers, or set PYTHON to a Python that has them.")


def write_whole(path: Path, text: str) -> None:
    """Writes the file under another name first, so that a killed run leaves no half result."""
    partial = path.with_name(f".{path.stem}.partial")
    with partial.open("w", encoding="utf-8", newline="") as file:
        file.write(text)
        file.flush()
        os.fsync(file.fileno())
    partial.replace(path)


@contextlib.contextmanager
def lock_scores() -> Iterator[None]:
    """Lets the processes of several cards take turns with scores.csv."""
    with (HERE / ".scores.lock").open("a") as file:
        with contextlib.suppress(OSError):  # some cluster file systems have no locks; starting again completes the table
            fcntl.flock(file, fcntl.LOCK_EX)
        yield


def read_table(path: Path) -> dict[str, dict[str, str]]:
    """Returns the rows of a CSV file by their column "file"."""
    with path.open(encoding="utf-8", errors="replace", newline="") as file:
        return {row.get("file") or "": row for row in csv.DictReader(file)}


PROTEINS = read_table(HERE / "proteins.csv")


def read_scores(file: str) -> list[str]:
    """Returns the row of scores.csv for a PDB file. Files written by esm-fold have no scores."""
    with (HERE / file).open(encoding="utf-8", errors="replace") as pdb:
        line = pdb.readline()
    scores = line.split()[-2:] if line.startswith(REMARK) else ["", ""]
    return [PROTEINS[file]["name"], PROTEINS[file]["length"], *scores, file]


def append_scores(name: str) -> None:
    with SCORES.open("a", encoding="utf-8", newline="") as file:
        csv.writer(file, lineterminator="\n").writerow(read_scores(f"pdb/{name}.pdb"))


def rebuild_scores() -> None:
    """Gives scores.csv exactly one row for each finished protein, in the order of the input."""
    with lock_scores():
        known = read_table(SCORES) if SCORES.exists() else {}
        partial = HERE / f".scores.{os.uname().nodename}.{os.getpid()}.partial"
        with partial.open("w", encoding="utf-8", newline="") as out:
            table = csv.writer(out, lineterminator="\n")
            table.writerow(COLUMNS)
            for file in PROTEINS:
                if file and (HERE / file).exists():
                    row = [known.get(file, {}).get(column) for column in COLUMNS]
                    table.writerow(row if all(row) else read_scores(file))
        partial.replace(SCORES)


def is_finished(name: str, pae: bool) -> bool:
    return (RESULTS / f"{name}.pdb").exists() and (not pae or (PAE / f"{name}.json").exists())


def pending_batches(group: dict[str, Any], pae: bool = False) -> list[dict[str, str]]:
    """Returns the group's batches as {name: sequence}, without the proteins that are finished."""
    lines = (HERE / group["file"]).read_text(encoding="utf-8").split()
    records = [(lines[i][1:], lines[i + 1]) for i in range(0, len(lines), 2)]
    batches = ({name: sequence for name, sequence in records[i:i + group["batch"]] if not is_finished(name, pae)}
               for i in range(0, len(records), group["batch"]))
    return [batch for batch in batches if batch]


def check_setup(path: str, device: str) -> None:
    """Exits if the model could not be loaded or run here, before 8 GB are downloaded."""
    if tuple(map(int, torch.__version__.split(".")[:2])) < (2, 6) and not any(Path(path).glob("*.safetensors")):
        sys.exit(f"{sys.executable} has torch {torch.__version__}, and transformers needs torch 2.6 or later to load {path}. "
                 "Upgrade torch, or set PYTHON to a Python with a newer one.")
    if device == "cuda" and not torch.cuda.is_available():
        sys.exit("PyTorch finds no GPU. Run this on a GPU node, or add --device cpu (very slow).")
    try:
        torch.ones(1, device=device).item()
    except RuntimeError as error:
        sys.exit(f"PyTorch cannot use the GPU: {error}\nUnder WSL2, try again with PYTORCH_CUDA_ALLOC_CONF=expandable_segments:False.")


def load_model(path: str, device: str) -> Any:
    stem = getattr(torch, PLAN["params"]["stem"])
    config = transformers.EsmConfig.from_pretrained(path)
    if not config.is_folding_model:
        raise ValueError("this is not an ESMFold checkpoint")
    config.esmfold_config.fp16_esm = stem != torch.float32  # the language model is published as float16, and is never widened
    options = {"dtype": torch.float32} if int(transformers.__version__.split(".")[0]) >= 5 else {}  # the default before 5
    model = transformers.EsmForProteinFolding.from_pretrained(path, config=config, **options)
    model.esm.to(stem)  # on the host, so that the GPU never holds a weight twice
    model.to(device).eval()
    model(torch.zeros(1, 16, dtype=torch.long, device=device), num_recycles=0)  # loads CUDA's libraries, and finds a broken setup at once
    return model


def skip_padding_mask(_: Any, args: Any, kwargs: dict[str, Any]) -> Any:
    """Without padding, triangle attention adds a mask of zeros to its largest tensor. Leaving that out gives the same result, sooner."""
    biases = kwargs.get("biases") or []
    if len(biases) == 2 and biases[0].shape[-3:-1] == (1, 1):
        return args, {**kwargs, "biases": biases[1:]}
    return None


def find_largest_cap() -> int:
    outside = max(group["reserve_bytes"] - group["allocator_cap_bytes"] for group in PLAN["groups"])
    return PLAN["card_memory_bytes"] - outside


def set_cap(cap: int, device: str) -> None:
    if device == "cuda":
        torch.cuda.set_per_process_memory_fraction(min(1.0, cap / torch.cuda.get_device_properties(0).total_memory))
        if torch.cuda.memory_reserved() > cap or not EXPANDABLE:
            torch.cuda.empty_cache()


def encode(sequence: str) -> Any:
    """Returns a row for each residue: type, mask, position, chain, and number in the chain (0 in a linker)."""
    types = openfold_utils.residue_constants.restype_order_with_x
    rows: list[list[int]] = []
    for chain, residues in enumerate(sequence.split(":")):
        for number, letter in enumerate(residues + "G" * LINKER, 1):
            rows.append([types.get(letter, types["X"]), 1, len(rows) + chain * CHAIN_OFFSET, chain % 26, number if number <= len(residues) else 0])
    return torch.tensor(rows[:-LINKER])


def write_pae(name: str, errors: Any) -> None:
    """Writes the predicted aligned error in the format of the AlphaFold database."""
    rows = errors.double().round(decimals=2).tolist()
    document = [{"predicted_aligned_error": rows, "max_predicted_aligned_error": 31.75}]  # the centre of the model's last bin
    PAE.mkdir(exist_ok=True)
    write_whole(PAE / f"{name}.json", json.dumps(document, separators=(",", ":")))


def fold(model: Any, batch: dict[str, str], chunk: int, pae: bool = False) -> float:
    """Writes the results of each protein of the batch, and returns the forward time. No tensor outlives the call."""
    types, mask, positions, chains, numbers = torch.nn.utils.rnn.pad_sequence([encode(s) for s in batch.values()], batch_first=True).unbind(-1)
    model.trunk.set_chunk_size(chunk or None)
    start = time.perf_counter()
    with contextlib.ExitStack() as hooks:
        for block in model.trunk.blocks if mask.all() else []:
            for attention in (block.tri_att_start, block.tri_att_end):
                hooks.enter_context(attention.mha.register_forward_pre_hook(skip_padding_mask, with_kwargs=True))
        out = model(types.to(model.device), attention_mask=mask.to(model.device), position_ids=positions.to(model.device),
                    num_recycles=int(PLAN["params"]["recycles"]))
    logits = out["ptm_logits"]
    keys = ["positions", "plddt", "atom37_atom_exists", "residx_atom37_to_atom14"] + ["predicted_aligned_error"] * pae
    out = {key: out[key].cpu() for key in keys}  # frees more GPU memory than the next step takes
    # The model's own pTM is one number for the whole batch, padding included.
    ptm = [openfold_utils.compute_tm(logits[i, :n, :n], max_bin=31, no_bins=model.distogram_bins).item()
           for i, n in enumerate(mask.sum(1).tolist())]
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
        plddt = 100 * out["plddt"][i, keep][out["atom37_atom_exists"][i, keep] > 0].mean().item()  # over all atoms, as in esm-fold
        if pae:
            write_pae(name, out["predicted_aligned_error"][i, keep][:, keep])
        with lock_scores():  # around both, or another card's rebuild_scores could add the row in between
            write_whole(RESULTS / f"{name}.pdb", f"{REMARK} {plddt:.2f} {ptm[i]:.4f}\n{text}")
            append_scores(name)
    return seconds


def fold_or_retry(model: Any, batch: dict[str, str], chunk: int, failed: list[str], pae: bool = False) -> float:
    """After an error, tries each protein alone in small chunks, so that one cannot stop the others."""
    try:
        return fold(model, batch, chunk, pae)
    except (RuntimeError, ValueError, IndexError, TypeError) as error:
        print(f"{', '.join(batch)}: {type(error).__name__}: {error}", file=sys.stderr, flush=True)
    torch.cuda.empty_cache()
    if len(batch) == 1 and chunk == 32:
        failed.extend(batch)
        return 0.0
    set_cap(find_largest_cap(), model.device.type)
    print("trying again with the whole card, one at a time in chunks of 32", file=sys.stderr, flush=True)
    return sum(fold_or_retry(model, {name: sequence}, 32, failed, pae) for name, sequence in batch.items())


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--card", type=int, action="append", choices=range(PLAN["cards"]), metavar="N", help="fold this card's share (default: all)")
    parser.add_argument("--model", default="facebook/esmfold_v1", help="a local checkpoint, or a name on Hugging Face (default: %(default)s)")
    parser.add_argument("--device", default="cuda", choices=["cuda", "cpu"])
    parser.add_argument("--pae", action="store_true", help="also write each predicted aligned error matrix to pae/NAME.json")
    args = parser.parse_args()
    groups = [group for group in PLAN["groups"] if not args.card or group["card"] in args.card]
    label = "card " + ",".join(map(str, args.card or range(PLAN["cards"])))
    work = [(group, batch) for group in groups for batch in pending_batches(group, args.pae)]
    total = sum(len(group["names"]) for group in groups)
    done = total - sum(len(batch) for _, batch in work)
    print(f"{label}: {done} of {total} proteins are already folded", flush=True)
    rebuild_scores()
    if not work:
        return
    check_setup(args.model, args.device)
    if not EXPANDABLE:
        print("expandable segments are off, so each batch may use the whole card, and the longest proteins may not fit", file=sys.stderr)
    if args.device == "cuda":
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
        set_cap(group["allocator_cap_bytes"] if EXPANDABLE else find_largest_cap(), args.device)
        forward += fold_or_retry(model, batch, group["chunk_size"], failed, args.pae)
        done += len(batch)
        print(f"{label}: {done - len(failed)} of {total} folded, {timedelta(seconds=round(time.monotonic() - start))} elapsed, "
              f"forward time {forward:.2f} s, last: {next(iter(batch))}", flush=True)
    rebuild_scores()
    if failed:
        sys.exit(f"{label}: {len(failed)} failed: {', '.join(failed)}. Start again to retry them.")
    print(f"{label}: finished; the structures are in {RESULTS}, and their scores in {SCORES}")


if __name__ == "__main__":
    main()
