"""Generation runs to its limit, although half of all tokens would end it. The model has grouped-query attention."""

import torch
import transformers

config = transformers.LlamaConfig(hidden_size=128, intermediate_size=128, num_hidden_layers=1, num_attention_heads=2, num_key_value_heads=1, vocab_size=64)
with torch.device("cuda"):
    model = transformers.LlamaForCausalLM(config).eval()
    model.lm_head.weight.data = torch.empty(64, 128)
prompt = torch.full((2, 5), 40).cuda()
for options in ({}, {"do_sample": True}, {"num_beams": 2}):
    tokens = model.generate(prompt, max_new_tokens=6, eos_token_id=list(range(31)), pad_token_id=0, **options)
    assert tokens.shape == (2, 11), (options, tokens.shape)

# The real cuDNN 9.26 plans 257 MiB for this backward pass. attention.py repeats that comparison for other sizes.
query, key, value = (torch.empty(2, heads, 4096, 128, device="cuda", dtype=torch.bfloat16, requires_grad=True) for heads in (32, 8, 8))
output = torch.nn.functional.scaled_dot_product_attention(query, key, value, is_causal=True, enable_gqa=True)
output.backward(output)
stats = torch.cuda.memory_stats()
assert (stats["requested_bytes.all.peak"] - stats["requested_bytes.all.current"]) >> 20 in (257, 258)

# Whisper moves through a recording by the timestamps that it generates, and must still come to the end.
layers = {"encoder_layers": 1, "decoder_layers": 1, "d_model": 12, "max_source_positions": 50}
with torch.device("cuda"):
    whisper = transformers.WhisperForConditionalGeneration(transformers.WhisperConfig(**layers)).eval()
whisper.generation_config.no_timestamps_token_id = 50363
assert whisper.generate(torch.zeros(1, 80, 100, device="cuda"), max_new_tokens=4).shape == (1, 4)
