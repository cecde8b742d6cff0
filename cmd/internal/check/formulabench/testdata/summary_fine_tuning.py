"""Fine-tune pretrained Flan-T5 small on inputs of LENGTH tokens and summaries a quarter as long."""
import sys

import torch
from transformers import AutoModelForSeq2SeqLM

length, batch = int(sys.argv[1]), int(sys.argv[2])
model = AutoModelForSeq2SeqLM.from_pretrained("google/flan-t5-small", dtype=torch.float32).to("cuda").train()
optimizer = torch.optim.AdamW(model.parameters(), lr=1e-4)

for step in range(3):
    articles = torch.randint(2, 32000, (batch, length), device="cuda")
    summaries = torch.randint(2, 32000, (batch, max(length // 4, 1)), device="cuda")
    loss = model(input_ids=articles, labels=summaries, use_cache=False).loss
    loss.backward()
    torch.nn.utils.clip_grad_norm_(model.parameters(), 1.0)
    optimizer.step()
    optimizer.zero_grad()
