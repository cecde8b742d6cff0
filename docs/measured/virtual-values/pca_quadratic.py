"""Keep the components that explain 95% of the variance and expand them quadratically."""
import numpy as np
import torch

torch.manual_seed(2)
x = torch.randn(20000, 128, device="cuda")
x -= x.mean(0)
values, vectors = np.linalg.eigh((x.T @ x / len(x)).cpu().numpy())
values, vectors = values[::-1], vectors[:, ::-1]
rank = int(np.searchsorted(np.cumsum(values), 0.95 * values.sum())) + 1

z = x @ torch.from_numpy(vectors[:, :rank].copy()).cuda()
quadratic = (z[:, :, None] * z[:, None, :]).flatten(1)
target = x[:, 0] * x[:, 1]
correlation = quadratic.T @ target / len(x)
print("rank", rank, "strongest term", correlation.abs().max().item())
