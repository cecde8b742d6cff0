"""The built-in workloads, ESMFold and ESMFold2."""

import importlib.util
import itertools
import math
import os
from typing import TYPE_CHECKING, Any

from oomfleet_card import VIRTUAL

if TYPE_CHECKING:
    from oomfleet_run import Run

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
