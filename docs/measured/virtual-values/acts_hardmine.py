import torch
from transformers import AutoModelForCausalLM, AutoTokenizer

dev = "cuda" if torch.cuda.is_available() else "cpu"
tok, lm = AutoTokenizer.from_pretrained("distilbert/distilgpt2"), AutoModelForCausalLM.from_pretrained("distilbert/distilgpt2").to(dev)
texts = ["The committee met on Tuesday to discuss the budget for the coming year.", "Rain is expected in the north, with sunny spells later in the day."]
class Filter:
    def __init__(self): self.kept = []
    def add(self, text):
        ids = tok(text, return_tensors="pt").input_ids.to(dev)
        with torch.no_grad():
            perplexity = lm(ids, labels=ids).loss.exp().item()
        if 10 < perplexity < 400:
            self.kept.append(ids)
f = Filter()
for t in texts: f.add(t)
opt = torch.optim.AdamW(lm.parameters(), 1e-5)
for ids in f.kept:
    lm(ids, labels=ids).loss.backward(); opt.step(); opt.zero_grad()
