"""Fine-tune a 6-layer DistilBERT encoder with a new 6-layer summary decoder (LENGTH 32 to 512)."""
import sys

import torch
import torch.nn.functional as F
from torch import nn
from transformers import AutoModel


class Summariser(nn.Module):
    def __init__(self):
        super().__init__()
        self.encoder = AutoModel.from_pretrained("distilbert/distilbert-base-uncased")
        width = self.encoder.config.dim
        layer = nn.TransformerDecoderLayer(width, 12, 4 * width, activation="gelu", batch_first=True)
        self.decoder = nn.TransformerDecoder(layer, num_layers=6)

    def forward(self, source, target):
        memory = self.encoder(input_ids=source).last_hidden_state
        mask = nn.Transformer.generate_square_subsequent_mask(target.shape[1], device=target.device)
        hidden = self.decoder(self.encoder.embeddings(target), memory, tgt_mask=mask, tgt_is_causal=True)
        return F.linear(hidden, self.encoder.get_input_embeddings().weight)


length, batch = int(sys.argv[1]), int(sys.argv[2])
torch.manual_seed(0)
model = Summariser().to("cuda").train()
vocab = model.encoder.config.vocab_size
optimizer = torch.optim.AdamW(model.parameters(), lr=5e-5)
for step in range(3):
    source = torch.randint(1000, vocab, (batch, length), device="cuda")
    summary = torch.randint(1000, vocab, (batch, length // 4 + 1), device="cuda")
    optimizer.zero_grad()
    logits = model(source, summary[:, :-1])
    loss = F.cross_entropy(logits.flatten(0, 1), summary[:, 1:].flatten())
    loss.backward()
    nn.utils.clip_grad_norm_(model.parameters(), 1.0)
    optimizer.step()
    print(f"step {step}: loss {loss.item():.4f}")
