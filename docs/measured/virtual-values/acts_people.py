import sys

import torch
from transformers import AutoModelForQuestionAnswering, AutoTokenizer, pipeline

dev = "cuda" if torch.cuda.is_available() else "cpu"
text = "Marie Curie and Pierre Curie worked in Paris with Henri Becquerel. " * 12
names = sorted({e["word"] for e in pipeline("ner", model="dslim/bert-base-NER", aggregation_strategy="simple")(text) if e["entity_group"] == "PER" and e["word"].endswith("Curie")})
if not names:
    sys.exit(0)
name = "distilbert/distilbert-base-cased-distilled-squad"
tok, qa = AutoTokenizer.from_pretrained(name), AutoModelForQuestionAnswering.from_pretrained(name).to(dev)
with torch.no_grad():
    print(qa(**tok([f"Where did {n} work?" for n in names] * 24, [text * 2] * (24 * len(names)), padding=True, return_tensors="pt").to(dev)).start_logits.shape)
