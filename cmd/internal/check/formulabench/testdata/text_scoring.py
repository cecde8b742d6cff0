"""Score texts of LENGTH tokens by their likelihood under pretrained SmolLM2, in bfloat16, without training."""
import sys

import torch
from transformers import AutoModelForCausalLM

length, batch = int(sys.argv[1]), int(sys.argv[2])
model = AutoModelForCausalLM.from_pretrained("HuggingFaceTB/SmolLM2-135M-Instruct", dtype=torch.bfloat16).to("cuda").eval()


@torch.inference_mode()
def score(tokens):
    logits = model(input_ids=tokens, use_cache=True).logits[:, :-1]
    log_chances = logits.float().log_softmax(dim=-1)
    return log_chances.gather(-1, tokens[:, 1:, None]).squeeze(-1).mean(dim=1)


scores = []
for step in range(2):
    scores.append(score(torch.randint(model.config.vocab_size, (batch, length), device="cuda")))
