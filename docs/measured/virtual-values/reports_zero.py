import torch
from sentence_transformers import SentenceTransformer, util

dev = "cuda" if torch.cuda.is_available() else "cpu"
m = SentenceTransformer("sentence-transformers/all-MiniLM-L6-v2")
corpus = [f"Article {i} is about " + t * (1 + i % 7) for i, t in enumerate(["football ", "cooking pasta ", "black holes "] * 30)]
hits = util.semantic_search(m.encode(["dinner", "astronomy"], convert_to_tensor=True), m.encode(corpus, convert_to_tensor=True), top_k=3)
for query in hits:
    for hit in query:
        print(corpus[hit["corpus_id"]][:30], f"{hit['score']:.3f}")
