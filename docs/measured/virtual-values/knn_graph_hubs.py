"""Build a neighbour graph on the GPU and pass messages over its two-hop closure."""
import numpy as np
import scipy.sparse as sp
import torch
import torch.nn.functional as F

torch.manual_seed(1)
n, k = 8000, 12
points = F.normalize(torch.randn(n, 64, device="cuda"), dim=1)
neighbours = torch.cat([(part @ points.T).topk(k + 1).indices[:, 1:] for part in points.split(500)])

cols = neighbours.cpu().numpy().ravel()
rows = np.repeat(np.arange(n), k)
adjacency = sp.csr_matrix((np.ones(n * k), (rows, cols)), shape=(n, n))
two_hop = (adjacency @ adjacency).tocoo()
dst = torch.as_tensor(two_hop.row, dtype=torch.long, device="cuda")
src = torch.as_tensor(two_hop.col, dtype=torch.long, device="cuda")

features = torch.randn(n, 512, device="cuda")
messages = features[src]
pooled = torch.zeros_like(features).index_add_(0, dst, messages)
print("edges", two_hop.nnz, "mean norm", pooled.norm(dim=1).mean().item())
