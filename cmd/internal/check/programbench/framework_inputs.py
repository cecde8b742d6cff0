"""Makes small inputs for the programs that use a framework, and downloads their pretrained models, about 900 MB.

    python framework_inputs.py WORK

WORK is the folder of inputs.py. The models go to Hugging Face's usual cache.
"""

from __future__ import annotations

import json
import random
import shutil
import sys
from collections.abc import Iterable
from pathlib import Path

from huggingface_hub import snapshot_download
from inputs import write, write_mnist
from transformers import EsmConfig, EsmForProteinFolding, EsmTokenizer

MODELS = (
    "distilbert/distilgpt2",
    "facebook/esm2_t6_8M_UR50D",
    "HuggingFaceTB/SmolLM2-135M-Instruct",
    "microsoft/resnet-50",
    "sentence-transformers/all-MiniLM-L6-v2",
)
WORDS = ("the", "a", "protein", "card", "memory", "model", "folds", "runs", "small", "large", "job", "needs", "batch")
# In the order of ESMFold's tokens.
AMINO_ACIDS = "ARNDCQEGHILKMFPSTWYV"


def write_lines(path: Path, lines: Iterable[str]) -> None:
    write(path, "".join(line + "\n" for line in lines).encode())


def make_text(fewest: int, most: int) -> str:
    return " ".join(random.choices(WORDS, k=random.randint(fewest, most)))


def make_protein(length: int) -> str:
    return "".join(random.choices(AMINO_ACIDS, k=length))


def write_texts(inputs: Path) -> None:
    for part, count in (("train", 96), ("valid", 32)):
        write_lines(inputs / f"proteins/{part}.txt", (make_protein(600) for _ in range(count)))
        rows = [f"{make_text(20, 700)},{number % 2}" for number in range(count)]
        write_lines(inputs / f"sentences/{part}.csv", ["sentence,label", *rows])
    proteins = [{"id": f"p{length}", "sequence": make_protein(length)} for length in (60, 150)]
    write_lines(inputs / "proteins/batch_1.jsonl", map(json.dumps, proteins))
    instructions = [{"instruction": make_text(10, 10), "output": make_text(20, 300)} for _ in range(20)]
    write_lines(inputs / "instructions/train.jsonl", map(json.dumps, instructions))


def write_unet(folder: Path) -> None:
    config = {
        "_class_name": "UNet2DModel",
        "sample_size": 64,
        "layers_per_block": 1,
        "block_out_channels": [64, 128],
        "down_block_types": ["DownBlock2D", "AttnDownBlock2D"],
        "up_block_types": ["AttnUpBlock2D", "UpBlock2D"],
    }
    write(folder / "config.json", json.dumps(config).encode())


def write_esmfold(folder: Path) -> None:
    """Writes a small ESMFold with random weights."""
    config = EsmConfig.from_pretrained("facebook/esm2_t6_8M_UR50D").to_dict()
    config.update(
        num_hidden_layers=2,
        is_folding_model=True,
        vocab_list=EsmTokenizer.from_pretrained("facebook/esm2_t6_8M_UR50D").all_tokens,
        esmfold_config={"trunk": {"num_blocks": 1, "max_recycles": 1, "structure_module": {"num_blocks": 2}}},
    )
    EsmForProteinFolding(EsmConfig(**config)).save_pretrained(folder)
    write_lines(folder / "vocab.txt", [*AMINO_ACIDS, "X", "<pad>", "<mask>", "<cls>", "<eos>", "<unk>"])
    EsmTokenizer(str(folder / "vocab.txt")).save_pretrained(folder)


def main(work: Path) -> None:
    random.seed(0)
    for name in MODELS:
        snapshot_download(name, allow_patterns=["*.json", "*.txt", "model.safetensors"], ignore_patterns=["*onnx*"])
    inputs = work / "inputs"
    write_texts(inputs)
    write_unet(inputs / "unet")
    write_esmfold(inputs / "esmfold")
    write_mnist(work / "pytorch-lightning/examples/Datasets", train=60000)  # the examples split it by that number
    shutil.copytree(work / "evaluate/metrics/accuracy", inputs / "accuracy")  # evaluate.load looks here first


if __name__ == "__main__":
    main(Path(sys.argv[1]))
