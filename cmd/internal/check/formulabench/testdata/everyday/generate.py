"""Batch generation: reads prompts, writes completions."""
import argparse
import json

import torch
from transformers import AutoModelForCausalLM, AutoTokenizer

p = argparse.ArgumentParser()
p.add_argument("--model", default="distilbert/distilgpt2")
p.add_argument("--input", default="prompts.jsonl")
p.add_argument("--output", default="completions.jsonl")
p.add_argument("--max-prompt-len", type=int, default=512)
p.add_argument("--max-new-tokens", type=int, default=64)
p.add_argument("--batch-size", type=int, default=8)
p.add_argument("--limit", type=int, help="only the first N batches")
p.add_argument("--pad-to-max", action="store_true")
a = p.parse_args()

tok = AutoTokenizer.from_pretrained(a.model, padding_side="left")
tok.pad_token = tok.pad_token or tok.eos_token
model = AutoModelForCausalLM.from_pretrained(a.model, dtype=torch.bfloat16).to("cuda").eval()
with open(a.input) as lines:
    prompts = [json.loads(line)["text"] for line in lines]
if a.limit:
    prompts = prompts[: a.limit * a.batch_size]
with open(a.output, "w") as out:
    for i in range(0, len(prompts), a.batch_size):
        enc = tok(prompts[i : i + a.batch_size], return_tensors="pt", truncation=True, max_length=a.max_prompt_len,
                  padding="max_length" if a.pad_to_max else True).to("cuda")
        ids = model.generate(**enc, max_new_tokens=a.max_new_tokens, do_sample=False, pad_token_id=tok.pad_token_id)
        texts = tok.batch_decode(ids[:, enc.input_ids.shape[1] :], skip_special_tokens=True)
        out.writelines(json.dumps({"completion": text}) + "\n" for text in texts)
