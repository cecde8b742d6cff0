"""Draws article.png from article.json and the article's table. It needs matplotlib."""

import csv
import json
from pathlib import Path

import matplotlib.pyplot as plt
from matplotlib.axes import Axes

HERE = Path(__file__).resolve().parent
TABLE = HERE.parents[2] / "internal/memory/fit/testdata/article_rtx5090.csv"
GIB = 1 << 30
OURS = "tab:blue"
THEIRS = "tab:orange"


def draw_lengths(axes: Axes, cells: list[dict]) -> None:
    plain = [cell for cell in cells if cell["batch"] == 1 and not cell["env"]]
    with TABLE.open() as file:
        rows = [row for row in csv.DictReader(file) if row["peak_allocated_gb"]]
    for peak, name, style in [("reserved", "reserved", "o-"), ("allocated", "tensors", "o--")]:
        lengths = [int(row["seq_len"]) for row in rows]
        amounts = [float(row[f"peak_{peak}_gb"]) for row in rows]
        axes.plot(lengths, amounts, style, color=THEIRS, label=f"the article, {name}")
        lengths = [cell["seq_len"] for cell in plain]
        amounts = [cell[f"peak_{peak}_bytes"] / GIB for cell in plain]
        axes.plot(lengths, amounts, style, color=OURS, label=f"virtual RTX 5090, {name}")
    axes.set(title="Peaks by length", xlabel="length", ylabel="GiB", xticks=lengths, ylim=(0, 32))
    axes.legend(loc="lower right")


def draw_settings(axes: Axes, cells: list[dict]) -> None:
    tried = [cell for cell in cells if (cell["seq_len"], cell["batch"]) == (384, 1) and len(cell["env"]) < 2]
    names = [next(iter(cell["env"].items()), ("", "default")) for cell in tried]
    labels = [value.replace(",", ",\n") if "CUBLAS" not in name else f"cuBLAS {value}" for name, value in names]
    bars = [
        ("boundary_bytes", "boundary", OURS, -0.2),
        ("predicted_peak_reserved_bytes", "reserved without a cap", "lightsteelblue", 0.2),
    ]
    for field, label, color, shift in bars:
        places = [place + shift for place in range(len(tried))]
        amounts = [cell[field] / GIB for cell in tried]
        drawn = axes.barh(places, amounts, height=0.4, color=color, label=label)
        axes.bar_label(drawn, fmt="%.1f", padding=3)
    axes.set(title="Settings at length 384, virtual RTX 5090", xlabel="GiB", xlim=(0, 40))
    axes.set_yticks(range(len(tried)), labels)
    axes.invert_yaxis()
    axes.legend(loc="upper right", fontsize="small")


def main() -> None:
    cells = json.loads((HERE / "article.json").read_text())["cells"]
    figure, (left, right) = plt.subplots(1, 2, figsize=(11.5, 4), layout="constrained")
    draw_lengths(left, cells)
    draw_settings(right, cells)
    figure.savefig(HERE / "article.png", dpi=90)


if __name__ == "__main__":
    main()
