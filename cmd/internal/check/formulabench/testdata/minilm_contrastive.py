"""Fine-tune all-MiniLM-L12-v2 on text pairs with in-batch negatives in bfloat16 (LENGTH 16 to 512)."""
import sys

import torch
import torch.nn.functional as F
from transformers import AutoModel


def embed(model, token_ids):
    hidden = model(input_ids=token_ids).last_hidden_state
    return F.normalize(hidden.mean(dim=1), dim=-1)


length, batch = int(sys.argv[1]), int(sys.argv[2])
torch.manual_seed(0)
model = AutoModel.from_pretrained("sentence-transformers/all-MiniLM-L12-v2").to("cuda").train()
optimizer = torch.optim.AdamW(model.parameters(), lr=2e-5)
labels = torch.arange(batch, device="cuda")
for step in range(3):
    anchors = torch.randint(1000, model.config.vocab_size, (batch, length), device="cuda")
    positives = torch.randint(1000, model.config.vocab_size, (batch, length), device="cuda")
    optimizer.zero_grad()
    with torch.autocast("cuda", dtype=torch.bfloat16):
        scores = 20 * embed(model, anchors) @ embed(model, positives).T
        loss = F.cross_entropy(scores, labels)
    loss.backward()
    optimizer.step()
    print(f"step {step}: loss {loss.item():.4f}")
