"""Checks what a script sees on a virtual RTX 5090. Lines that end in "# guess" must be reported, and no others."""

import torch
from torch.utils.checkpoint import checkpoint

assert torch.cuda.get_device_name() == "NVIDIA GeForce RTX 5090" and torch.cuda.get_device_capability() == (12, 0)
huge = torch.empty(500 << 30, dtype=torch.uint8, device="cuda")
assert torch.cuda.memory_reserved() == 500 << 30
del huge

# Masks, lengths and indices are true.
lengths = torch.tensor([3, 7, 5]).cuda()
mask = torch.arange(lengths.max(), device="cuda") < lengths[:, None]
assert mask.sum().item() == 15 and mask.nonzero().shape == (15, 2) and not mask.all()
assert torch.unique(lengths % 4).tolist() == [1, 3] and len(torch.repeat_interleave(lengths)) == 15
assert torch.equal(lengths.cpu(), torch.tensor([3, 7, 5])) and "2." in repr(torch.full((2,), 2.0, device="cuda"))
assert mask[:, 2:4].tolist() == mask[:, 2:4].cpu().tolist() == [[True, False], [True, True], [True, True]]
assert lengths.to("cpu", torch.float32).tolist() == [3, 7, 5] and torch.empty(2).copy_(lengths[::2]).tolist() == [3, 5]
draws = {torch.randint(1 << 30, (), device="cuda").item() for _ in range(3)}
assert len(draws) == 3

# A loss that is only logged is no guess, and a mask holds in the backward pass too.
layer = torch.nn.Linear(4096, 4096).cuda()
scores = checkpoint(lambda x: layer(x)[mask], torch.randn(3, 7, 4096, device="cuda"), use_reentrant=False)
assert scores.shape == (15, 4096)
loss = scores.mean()
loss.backward()
correct = 0
correct += (scores.argmax(-1) == 0).sum().item()
print(f"{loss.item() / 2:.3f} {loss:.3f} {100.0 * correct / 15:.1f}", loss)
assert torch.isfinite(loss) and not loss.isnan().any()

# Decisions by unknown values are reported.
stop = loss.item() < 0.1  # guess
stop = bool(loss < 0.1)  # guess
assert len(scores[scores > 0]) == scores.numel()  # guess
steps = list(range(scores.argmin().item() % 3))  # guess
stop = loss.cpu().item() > 0  # guess
assert len(scores.relu().to_sparse().values()) == scores.numel()  # guess

# Checks pass, and functions that count inside their kernels run.
torch.distributions.Normal(scores, scores.exp()).rsample()
torch.distributions.Categorical(logits=scores).sample()
assert torch.isin(torch.arange(50000, device="cuda"), torch.arange(0, 180, 2, device="cuda")).sum().item() == 90
encoder = torch.nn.TransformerEncoder(torch.nn.TransformerEncoderLayer(64, 4, batch_first=True), 1).cuda().eval()
with torch.no_grad():
    encoder(torch.ones(3, 7, 64, device="cuda"), src_key_padding_mask=~mask)  # guess

# Small problems for cuSOLVER and cuFFT run.
assert torch.linalg.svd(torch.eye(3, device="cuda") * 2)[1].tolist() == [2, 2, 2]
assert torch.fft.rfft(scores).shape == (15, 2049)
try:
    torch.eye(4).to_sparse_csr().cuda() @ torch.eye(4, device="cuda")
except RuntimeError:
    pass
else:
    raise AssertionError("cuSPARSE was answered in silence")
