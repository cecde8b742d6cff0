"""Makes small inputs and random checkpoints, so that no program downloads anything.

    python inputs.py WORK

WORK holds the checked-out repositories. Data go where a program looks for them, or else to WORK/inputs.
"""

from __future__ import annotations

import argparse
import pickle
import random
import struct
import sys
from pathlib import Path

import torch
from PIL import Image

# The folders in which programs look for MNIST.
MNIST_FOLDERS = (
    "examples/data",
    "examples/mnist_forward_forward/data",
    "PyTorch-GAN/data/mnist",
    "pytorch-lightning/Datasets",
    "pytorch-lightning/examples/pytorch/basics/data",
    "pytorch-tutorial/tutorials/data",
)


def write(path: Path, content: bytes) -> None:
    path.parent.mkdir(parents=True, exist_ok=True)
    path.write_bytes(content)


def write_mnist(folder: Path, train: int = 384) -> None:
    for part, count in (("train", train), ("t10k", 256)):
        images = struct.pack(">4I", 2051, count, 28, 28) + random.randbytes(count * 28 * 28)
        labels = struct.pack(">2I", 2049, count) + bytes(number % 10 for number in range(count))
        write(folder / f"MNIST/raw/{part}-images-idx3-ubyte", images)
        write(folder / f"MNIST/raw/{part}-labels-idx1-ubyte", labels)


def write_words(folder: Path) -> None:
    for part, count in (("train", 2800), ("valid", 700), ("test", 700)):
        words = (f"w{random.randrange(2000)}" for _ in range(count))
        write(folder / f"{part}.txt", " ".join(words).encode())


def write_characters(folder: Path) -> None:
    letters = 65
    write(folder / "meta.pkl", pickle.dumps({"vocab_size": letters}))
    for part in ("train", "val"):
        write(folder / f"{part}.bin", struct.pack("<9000H", *random.choices(range(letters), k=9000)))


def write_images(folder: Path) -> None:
    """Writes a folder of noise for each of two classes."""
    side = 256
    for label in range(2):
        (folder / str(label)).mkdir(parents=True, exist_ok=True)
        for number in range(4):
            image = Image.frombytes("RGB", (side, side), random.randbytes(3 * side * side))
            image.save(folder / f"{label}/{number}.png")


def write_graph(folder: Path) -> None:
    """Writes a ring of papers in the format of Cora, whose users expect at least 1,500."""
    papers = 1500
    rows = (f"{paper} 1 {' '.join(random.choices('01', k=31))} topic{paper % 7}\n" for paper in range(papers))
    write(folder / "cora.content", "".join(rows).encode())
    write(folder / "cora.cites", "".join(f"{paper} {(paper + 1) % papers}\n" for paper in range(papers)).encode())


def write_esm(inputs: Path) -> None:
    import esm

    state = esm.ESM2(6, 320, 20).state_dict()
    sizes = argparse.Namespace(
        encoder_layers=6, encoder_embed_dim=320, encoder_attention_heads=20, token_dropout=True
    )
    regression = {name: state.pop(name) for name in list(state) if "regression" in name}
    torch.save({"cfg": {"model": sizes}, "model": state}, inputs / "esm2_t6.pt")
    torch.save({"model": regression}, inputs / "esm2_t6-contact-regression.pt")


def write_mpnn(inputs: Path) -> None:
    from protein_mpnn_utils import ProteinMPNN

    model = ProteinMPNN(num_letters=21, node_features=128, edge_features=128, hidden_dim=128, k_neighbors=48)
    checkpoint = {"num_edges": 48, "noise_level": 0.2, "model_state_dict": model.state_dict()}
    torch.save(checkpoint, inputs / "v_48_020.pt")


def write_unet(inputs: Path) -> None:
    from unet import UNet

    torch.save(UNet(n_channels=3, n_classes=2).state_dict(), inputs / "unet.pt")


def write_srcnn(inputs: Path) -> None:
    from models import SRCNN

    torch.save(SRCNN().state_dict(), inputs / "srcnn.pt")


def write_adain(inputs: Path) -> None:
    import net

    torch.save(net.vgg.state_dict(), inputs / "vgg.pt")
    torch.save(net.decoder.state_dict(), inputs / "decoder.pt")


# For each repository that needs one, what makes a checkpoint with the repository's own code.
CHECKPOINTS = {
    "esm": write_esm,
    "ProteinMPNN": write_mpnn,
    "Pytorch-UNet": write_unet,
    "SRCNN-pytorch": write_srcnn,
    "pytorch-AdaIN": write_adain,
}


def main(work: Path) -> None:
    random.seed(0)
    torch.manual_seed(0)
    inputs = work / "inputs"
    write_words(inputs / "words")
    write_characters(work / "nanoGPT/data/shakespeare_char")
    for folder in MNIST_FOLDERS:
        write_mnist(work / folder)
    write_images(inputs / "images")
    write_graph(work / "pyGAT/data/cora")
    for name, write_checkpoint in CHECKPOINTS.items():
        if (work / name).exists():
            sys.path.insert(0, str(work / name))
            write_checkpoint(inputs)


if __name__ == "__main__":
    main(Path(sys.argv[1]))
