"""Architectures of transformers, a few layers deep and with random weights, and the sizes at which each is swept.

A name that ends in _train takes two optimizer steps, one that ends in _generate writes eight tokens, and the others
run one forward pass. The module architecture_jobs runs them.
"""

from __future__ import annotations

from typing import Any, NamedTuple


class Architecture(NamedTuple):
    # The name of its class in transformers, and the arguments of its configuration.
    model: str
    config: dict[str, Any]
    lengths: list[int]
    batches: list[int]
    # "tokens", "labels" for tokens that are also the labels, "image" whose side is the length, or "audio" in 10 ms.
    takes: str = "tokens"


TEXT = {"hidden_size": 768, "num_hidden_layers": 2, "num_attention_heads": 12, "intermediate_size": 3072}
DECODER = {
    "hidden_size": 1024,
    "num_hidden_layers": 2,
    "num_attention_heads": 16,
    "num_key_value_heads": 4,
    "intermediate_size": 2816,
    "vocab_size": 32000,
}
SEQ2SEQ = {
    "d_model": 768,
    "encoder_layers": 2,
    "decoder_layers": 2,
    "encoder_attention_heads": 12,
    "decoder_attention_heads": 12,
}
LONGFORMER = {**TEXT, "attention_window": 512, "max_position_embeddings": 4700}
DEBERTA = {
    **TEXT,
    "vocab_size": 32000,
    "relative_attention": True,
    "pos_att_type": ["p2c", "c2p"],
    "position_buckets": 256,
}
T5 = {"num_layers": 2, "decoder_start_token_id": 0}
LONG_T5 = {"num_layers": 2, "encoder_attention_type": "transient-global"}
ESM = {
    "hidden_size": 1280,
    "num_hidden_layers": 2,
    "num_attention_heads": 20,
    "intermediate_size": 5120,
    "vocab_size": 33,
    "pad_token_id": 1,
    "mask_token_id": 32,
    "position_embedding_type": "rotary",
}
MAMBA = {"hidden_size": 512, "num_heads": 16, "head_dim": 64, "num_hidden_layers": 2, "n_groups": 1, "state_size": 32}
FUNNEL = {"block_sizes": [1, 1, 1], "num_decoder_layers": 1}
TWO_LAYERS = {"num_hidden_layers": 2}
LONG = [512, 1024, 2048, 4096]

ARCHITECTURES = {
    "longformer": Architecture("LongformerModel", LONGFORMER, LONG, [2, 8]),
    "bigbird": Architecture("BigBirdModel", TEXT, LONG, [2, 8]),
    "deberta_train": Architecture("DebertaV2ForMaskedLM", DEBERTA, [128, 256, 512], [4, 16], "labels"),
    "t5_train": Architecture("T5ForConditionalGeneration", T5, [128, 256, 512], [4, 16], "labels"),
    "longt5": Architecture("LongT5EncoderModel", LONG_T5, [1024, 2048, 4096], [2, 8]),
    "esm2": Architecture("EsmForMaskedLM", ESM, [128, 512, 1024], [8, 32]),
    "mistral_generate": Architecture("MistralForCausalLM", {**DECODER, "sliding_window": 1536}, LONG, [2, 8]),
    "qwen_train": Architecture("Qwen3ForCausalLM", DECODER, [256, 512, 1024, 2048], [1, 4], "labels"),
    "modernbert": Architecture("ModernBertModel", {"num_hidden_layers": 3}, [512, 2048, 4096], [2, 8]),
    "mamba2": Architecture("Mamba2Model", MAMBA, [256, 512, 1024, 2048], [1, 4]),
    "swin_train": Architecture("SwinForImageClassification", {"depths": [2] * 4}, [224, 320, 448], [8, 32], "image"),
    "segformer": Architecture("SegformerForSemanticSegmentation", {}, [256, 512, 1024], [2, 8], "image"),
    "dinov2": Architecture("Dinov2Model", TWO_LAYERS, [224, 448, 896], [4, 16], "image"),
    "wav2vec2": Architecture("Wav2Vec2ForCTC", TWO_LAYERS, [500, 1500, 3000], [2, 8], "audio"),
    "funnel": Architecture("FunnelModel", FUNNEL, [128, 256, 512, 1024], [4, 16]),
    "led": Architecture("LEDModel", {**SEQ2SEQ, "attention_window": 1024}, [1024, 2048, 4096], [1, 4]),
    "canine": Architecture("CanineModel", TWO_LAYERS, [512, 1024, 2048], [4, 16]),
    "gpt2_generate": Architecture("GPT2LMHeadModel", {"n_layer": 2}, [128, 256, 512, 1000], [4, 16]),
    # No rule was made or changed for these.
    "convnext": Architecture("ConvNextModel", {"depths": [1, 1, 2, 1]}, [224, 448, 896], [4, 16], "image"),
    "pegasus_x": Architecture("PegasusXModel", {**SEQ2SEQ, "vocab_size": 32000}, [1024, 2048, 4096], [2, 8]),
    "electra_train": Architecture("ElectraForMaskedLM", TEXT, [128, 256, 512], [4, 16], "labels"),
    "gemma2": Architecture("Gemma2ForCausalLM", {**DECODER, "sliding_window": 1024}, [512, 1024, 2048], [2, 8]),
    "bloom": Architecture("BloomModel", {"hidden_size": 1024, "n_layer": 2, "vocab_size": 32000}, LONG[:3], [2, 8]),
    "wavlm": Architecture("WavLMModel", TWO_LAYERS, [500, 1500, 3000], [2, 8], "audio"),
}
