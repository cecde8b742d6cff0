"""Writes models.zip and the tests' held-out runs from recordings.jsonl.xz. It needs no GPU.

With the folder that record.py wrote as its argument, it first replaces recordings.jsonl.xz.
"""

import bz2
import json
import lzma
import sys
import zipfile
from collections import defaultdict
from pathlib import Path
from typing import Any

from templates import Run, Template, count_rows
from times import fit_times

PACKAGE = Path(__file__).resolve().parent.parent
RECORDINGS = PACKAGE / "generate" / "recordings.jsonl.xz"


def name_template(run: Run) -> str:
    """The name of a run's code path. Model.forwardName chooses by the same rules."""
    name = f"{run['workload']}/{32 if 'float32' in run['params'].values() else 16}bit"
    if run["use"] == "load":
        return name + ("-load-converted" if "convert" in run["params"] else "-load")
    esmfold = run["workload"] == "esmfold"
    name += "-single" if run["batch"] == 1 else "-padded" if esmfold and run["residues"] else "-batch"
    if run["chunk"]:
        name += "-chunks-one-left" if esmfold and count_rows(run) % run["chunk"] == 1 else "-chunks"
    return name


def build_documents(runs: list[Run]) -> dict[str, Any]:
    groups = defaultdict(list)
    for run in runs:
        if run["use"] in ("load", "template"):
            groups[name_template(run)].append(run)
    documents: dict[str, Any] = {name: Template(group).to_document() for name, group in groups.items()}
    for workload in ("esmfold", "esmfold2"):
        timed = [run for run in runs if run["use"] == "time" and run["workload"] == workload]
        documents[f"{workload}/process"] = {
            "outside_bytes": max(run["outside"] for run in timed), "longest": max(run["seq_len"] for run in timed),
            "seconds": fit_times(timed) if workload == "esmfold" else None}
    return documents


def main(folders: list[str]) -> None:
    if folders:
        RECORDINGS.write_bytes(lzma.compress(b"".join(path.read_bytes() for folder in folders for path in sorted(Path(folder).glob("*.jsonl")))))
    runs = [json.loads(line) for line in lzma.decompress(RECORDINGS.read_bytes()).splitlines()]
    with zipfile.ZipFile(PACKAGE / "models.zip", "w") as archive:
        for name, document in sorted(build_documents(runs).items()):
            archive.writestr(zipfile.ZipInfo(name + ".json"), json.dumps(document), zipfile.ZIP_DEFLATED)
    held_out = [json.dumps(run, separators=(",", ":")) for run in runs if run["use"] in ("check", "time") and "ops" in run]
    (PACKAGE / "testdata" / "held-out.jsonl.bz2").write_bytes(bz2.compress("\n".join(held_out).encode()))


if __name__ == "__main__":
    main(sys.argv[1:])
