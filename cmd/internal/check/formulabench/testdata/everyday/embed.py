"""Embeds a file of documents."""
import argparse
import json

import numpy as np
from sentence_transformers import SentenceTransformer

p = argparse.ArgumentParser()
p.add_argument("--input", default="docs.jsonl")
p.add_argument("--output", default="vectors.npy")
p.add_argument("--max-seq-length", type=int, default=256)
p.add_argument("--batch-size", type=int, default=64)
p.add_argument("--limit", type=int)
a = p.parse_args()

model = SentenceTransformer("sentence-transformers/all-MiniLM-L6-v2", device="cuda")
model.max_seq_length = a.max_seq_length
with open(a.input) as lines:
    docs = [json.loads(line)["text"] for line in lines][: a.limit]
vectors = model.encode(docs, batch_size=a.batch_size, normalize_embeddings=True)
np.save(a.output, vectors)
print("embedded", vectors.shape)
