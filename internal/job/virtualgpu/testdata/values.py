"""Checks what a script sees on a virtual RTX 5090. Lines that end in a guess must be reported as that kind, and no others."""

import ctypes
import json
import subprocess

import numpy
import torch
from torch.utils.checkpoint import checkpoint

assert torch.cuda.get_device_name() == "NVIDIA GeForce RTX 5090" and torch.cuda.get_device_capability() == (12, 0)
huge = torch.empty(500 << 30, dtype=torch.uint8, device="cuda")
assert torch.cuda.memory_reserved() == 500 << 30
del huge
torch.cuda.empty_cache()

# A handler for out-of-memory errors is reported only if the card overflows while it waits.
try:
    torch.empty(1 << 30, dtype=torch.uint8, device="cuda")
except torch.OutOfMemoryError:
    pass
try:
    torch.empty(40 << 30, dtype=torch.uint8, device="cuda").zero_()
except RuntimeError as error:  # guess: handler
    if "out of memory" not in str(error):
        raise
torch.cuda.empty_cache()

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
stop = loss.item() < 0.1  # guess: value
stop = bool(loss < 0.1)  # guess: value
assert len(scores[scores > 0]) == scores.numel()  # guess: most
steps = list(range(scores.argmin().item() % 3))  # guess: value
stop = loss.cpu().item() > 0  # guess: value
assert len(scores.relu().to_sparse().values()) == scores.numel()  # guess: most
positions = torch.where(scores[:, 0] > 2)[0]  # guess: most
assert str(positions.tolist()) == str(list(range(15)))

# A decision that only keeps records is no guess, and one that would leave a loop is on the safe side.
best = 9.0
best = min(best, loss.item())
if loss.item() < best:
    best = loss.item()
    print("saving", best)
for _ in range(2):
    scores.relu()
    if loss.item() < 0.1:  # guess: limit
        break
    if loss.item() > 0.1:  # guess: value
        break
if loss.item() < 0.1:  # guess: value
    batch = 512

# Every epoch finds a better score, so early stopping never sets in.
lowest_best, waited = 9.0, 0
for epoch in range(5):
    scores.relu()
    if loss < lowest_best:  # guess: best
        lowest_best, waited = loss.item(), 0
    else:
        waited += 1
    if waited > 1:
        break
assert epoch == 4

# Python reads an integer unseen in a slice, also one that was logged or kept as the best.
longest_best, found = -1, scores.argmin().item()  # guess: value
print(found)
if found > longest_best:  # guess: best
    longest_best = found
    print("the longest so far")
for _ in [1, 2][:longest_best]:
    scores.relu()
chosen = scores[:, 0].detach().cpu().numpy()  # guess: value
layer(torch.ones(15, 4096)[chosen > 0.5].cuda())
rows = int(numpy.exp(loss.item()))  # guess: value
layer(scores[:rows])

# The largest of several unknown numbers is still known to be made up. NumPy's reads are blamed on its caller.
losses = [loss.item(), loss.item()]
largest = max(losses)
stop = largest > 2  # guess: value
print(numpy.unique(scores.argmax(-1).cpu()))
kinds = numpy.unique(scores.argmax(-1).cpu())  # guess: value

# Scores may be ranked for a log, but not for a size.
ranking = sorted([loss.item(), 2.0])
print(json.dumps(ranking, indent=1))
order = sorted([loss.item(), 2.0])  # guess: value
print(order)
batch = 8 if order[0] is loss else 16

# A bound on an unknown number decides nothing while the result is still known to be made up.
floor = max(loss.item(), 1e-3)
floor = max(1e-3, floor)
stop = floor > 2  # guess: value
floor = min(loss.item(), 1e-3)  # guess: value

# Tied weights are equal, whatever they hold.
assert torch.equal(layer.weight, layer.weight.data)
tied = torch.equal(layer.weight, layer.weight.t())  # guess: value

# Checks pass, and functions that count inside their kernels run.
torch.distributions.Normal(scores, scores.exp()).rsample()
torch.distributions.Categorical(logits=scores).sample()
assert torch.isin(torch.arange(50000, device="cuda"), torch.arange(0, 180, 2, device="cuda")).sum().item() == 90
encoder = torch.nn.TransformerEncoder(torch.nn.TransformerEncoderLayer(64, 4, batch_first=True), 1).cuda().eval()
with torch.no_grad():
    encoder(torch.ones(3, 7, 64, device="cuda"), src_key_padding_mask=~mask)  # guess: most

# A convolution does without its workspace if the cap has no room for it.
pictures, filters = torch.empty(64, 64, 128, 128, device="cuda"), torch.empty(64, 64, 1, 1, device="cuda")
for torch.backends.cudnn.benchmark, padding in ((False, 0), (True, 1)):
    for fraction, has_workspace in ((1.0, True), (0.03, False)):
        torch.conv2d(pictures[:1], filters)
        torch.cuda.empty_cache()
        torch.cuda.set_per_process_memory_fraction(fraction)
        torch.conv2d(pictures, filters, padding=padding)
        torch.cuda.reset_peak_memory_stats()
        result = torch.conv2d(pictures, filters, padding=padding)
        assert (torch.cuda.max_memory_allocated() - torch.cuda.memory_allocated() > pictures.nbytes) == has_workspace
        del result
torch.cuda.set_per_process_memory_fraction(1.0)
letters = torch.empty(50, 16, 20, device="cuda", requires_grad=True).log_softmax(2)
torch.nn.functional.ctc_loss(letters, torch.ones(160, dtype=torch.int32), [50] * 16, [10] * 16).backward()

# Small problems for cuSOLVER and cuFFT run.
assert torch.linalg.svd(torch.eye(3, device="cuda") * 2)[1].tolist() == [2, 2, 2]
assert torch.fft.rfft(scores).shape == (15, 2049)
try:
    torch.eye(4).to_sparse_csr().cuda() @ torch.eye(4, device="cuda")
except RuntimeError:
    pass
else:
    raise AssertionError("cuSPARSE was answered in silence")

# nvidia-smi and NVML agree with CUDA.
free, total = (size >> 20 for size in torch.cuda.mem_get_info())
table = subprocess.getoutput("nvidia-smi --query-gpu=index,name,memory.total,gpu_serial --format=csv -i 0")
assert table == f"index, name, memory.total [MiB], gpu_serial\n0, NVIDIA GeForce RTX 5090, {total} MiB, [N/A]", table
assert abs(int(subprocess.getoutput("nvidia-smi --query-gpu=memory.free --format=csv,noheader,nounits")) - free) <= 1
assert subprocess.getstatusoutput("nvidia-smi -L -i 1")[0] == 6 and subprocess.getstatusoutput("nvidia-smi dmon")[0] == 2
rates = (ctypes.c_uint * 2)(7, 7)
assert ctypes.CDLL("libnvidia-ml.so.1").nvmlDeviceGetUtilizationRates(1, rates) == 0 and list(rates) == [0, 0]

# Made-up rows differ when they reach NumPy, and true labels beside them stay.
assert len(numpy.unique(layer.weight[:15, :64].clone().detach().cpu().numpy(), axis=0)) == 15
assert torch.cat([scores.detach().cpu() * 0, torch.arange(15.0)[:, None]], 1).numpy()[-1, -1] == 14  # guess: output

# Floats that become a size are reported, and so are integers that last until the script ends.
torch.empty(int(scores[0, :4].detach().cpu().numpy().sum()) % 8, device="cuda")  # guess: value
labels = scores.argmax(-1).tolist()  # guess: value
