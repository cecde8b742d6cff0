import re

import torch
from transformers import AutoModelForSeq2SeqLM, AutoTokenizer

dev = "cuda" if torch.cuda.is_available() else "cpu"
tok, lm = AutoTokenizer.from_pretrained("google-t5/t5-small"), AutoModelForSeq2SeqLM.from_pretrained("google-t5/t5-small").to(dev)
def run(texts):
    return tok.batch_decode(lm.generate(**tok(texts, padding=True, return_tensors="pt").to(dev), max_new_tokens=8), skip_special_tokens=True)
draft = run(["translate English to German: In 1999 and 2004."])[0]
years = re.findall(r"\b(?:19|20)\d\d\b", draft)
for year in years:
    print(run([f"summarize: in {year} " + "many things happened in the town. " * 55] * 16)[0])
