import csv

import torch
from sklearn.metrics import confusion_matrix, f1_score
from transformers import AutoModelForSequenceClassification, AutoTokenizer

dev = "cuda" if torch.cuda.is_available() else "cpu"
name = "distilbert/distilbert-base-uncased-finetuned-sst-2-english"
tok, model = AutoTokenizer.from_pretrained(name), AutoModelForSequenceClassification.from_pretrained(name).to(dev)
data, preds = [("a lovely stay " * (1 + i), 1) if i % 2 else ("never again " * (1 + i), 0) for i in range(32)], []
for i in range(0, 32, 16):
    with torch.no_grad():
        preds.extend(model(**tok([t for t, _ in data[i:i + 16]], padding=True, return_tensors="pt").to(dev)).logits.argmax(-1).cpu().tolist())
gold = [y for _, y in data]
print(confusion_matrix(gold, preds), f1_score(gold, preds))
with open("errors.csv", "w") as f:
    csv.writer(f).writerows([(t, y, p) for (t, y), p in zip(data, preds) if y != p])
