import numpy as np
import torch
from sentence_transformers import CrossEncoder, SentenceTransformer

dev = "cuda" if torch.cuda.is_available() else "cpu"
docs = [f"The museum number {i} opens at nine and closes at five on weekdays. " * 14 for i in range(14)] + ["Bananas are yellow.", "Rust is a language."]
e = SentenceTransformer("sentence-transformers/all-MiniLM-L6-v2").encode(docs, normalize_embeddings=True, batch_size=4)
rows, cols = np.where(np.triu(e @ e.T, 1) > 0.8)
pairs = [(docs[i], docs[j]) for i, j in zip(rows, cols)]
print(len(pairs), CrossEncoder("cross-encoder/ms-marco-MiniLM-L6-v2").predict(pairs, batch_size=48)[:3])
