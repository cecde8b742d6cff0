"""Checks what a script sees on a virtual RTX 5090. Lines that end in a guess must be reported as that kind, and no others."""

import ctypes
import os
import subprocess
import threading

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

# A lazy module moves to the card before its parameters have a size.
lazy = torch.nn.Sequential(torch.nn.LazyLinear(8), torch.nn.LazyBatchNorm1d()).cuda().to(torch.bfloat16)
assert lazy(torch.ones(4, 3, device="cuda", dtype=torch.bfloat16)).shape == (4, 8) and lazy[0].weight.is_cuda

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

assert len(torch.empty(1 << 23, dtype=torch.long, device="cuda").repeat_interleave(2, 0)) == 1 << 24

# Printing a tensor is no guess, and a mask holds in the backward pass too.
layer = torch.nn.Linear(4096, 4096).cuda()
scores = checkpoint(lambda x: layer(x)[mask], torch.randn(3, 7, 4096, device="cuda"), use_reentrant=False)
assert scores.shape == (15, 4096)
loss = scores.mean()
loss.backward()
print(f"{loss:.3f}", loss)
assert torch.isfinite(loss) and not loss.isnan().any()
assert torch.tensor([lengths[0], lengths[1]]).tolist() == [3, 7]

# Every way in which a made-up value leaves the card is reported.
print(loss.item())  # guess: number
print(float(loss.detach()))  # guess: number
copy = loss.cpu()  # guess: number
copy = torch.tensor([loss.detach(), loss.detach()])  # guess: array
stop = bool(loss < 0.1)  # guess: array
steps = list(range(scores.argmin().item() % 3))  # guess: array
labels = scores.argmax(-1).tolist()  # guess: array
first = scores[scores[:, 0].argmax()]  # guess: array
steps = torch.arange(scores[0].argmax(), device="cuda")  # guess: array
kinds = scores.argmax(-1).unique()  # guess: array
assert len(scores[scores > 0]) == scores.numel()  # guess: most
assert len(scores.relu().to_sparse().values()) == scores.numel()  # guess: most
positions = torch.where(scores[:, 0] > 2)[0]  # guess: most
assert positions.tolist() == list(range(15))  # guess: array

# A line's numbers fall, so that every epoch finds a better loss, and each stays the same when it is read again.
losses = [scores.mean() for _ in range(3)]
once, again = ([loss.item() for loss in losses] for _ in range(2))  # guess: number
assert once == again and once[0] > once[1] > once[2] > 0

# A thread that works on the host, as a DataLoader's does to pin memory, is not blamed for another one's read.
meeting = threading.Barrier(2)
loader = threading.Thread(target=lambda: torch.zeros(2).apply_(lambda _: meeting.wait()))
loader.start()
meeting.wait()
assert lengths.sum().item() == 15
meeting.wait()
loader.join()

# A mask that a thread has applied holds in the backward pass, which runs in yet another one.
selected = []
worker = threading.Thread(target=lambda: selected.append(layer(torch.randn(3, 7, 4096, device="cuda"))[mask]))
worker.start()
worker.join()
assert selected[0].shape == (15, 4096)
selected[0].mean().backward()

# Tied weights are equal, whatever they hold.
assert torch.equal(layer.weight, layer.weight.data)
tied = torch.equal(layer.weight, layer.weight.t())  # guess: array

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

# The workspaces of cuSOLVER and cuFFT have a bound if the problem is small.
torch.linalg.qr(torch.empty(4000, 4000, device="cuda"))
assert torch.linalg.svd(torch.eye(3, device="cuda") * 2)[1].tolist() == [2, 2, 2]
assert torch.fft.rfft(scores).shape == (15, 2049)
try:
    torch.eye(4).to_sparse_csr().cuda() @ torch.eye(4, device="cuda")
except RuntimeError:
    pass
else:
    raise AssertionError("cuSPARSE was answered in silence")

# nvidia-smi and NVML agree with CUDA, but their total includes what the driver keeps.
free, total = (size >> 20 for size in torch.cuda.mem_get_info())
table = subprocess.getoutput("nvidia-smi --query-gpu=index,name,memory.total,gpu_serial --format=csv -i 0")
assert table == "index, name, memory.total [MiB], gpu_serial\n0, NVIDIA GeForce RTX 5090, 32607 MiB, [N/A]", table
reserved = int(subprocess.getoutput("nvidia-smi --query-gpu=memory.reserved --format=csv,noheader,nounits"))
assert total == 32060 == 32607 - reserved, (total, reserved)
memory = (ctypes.c_size_t * 3)()
assert ctypes.CDLL("libnvidia-ml.so.1").nvmlDeviceGetMemoryInfo(1, memory) == 0
assert memory[0] == memory[1] + memory[2] == 32607 << 20 and abs((memory[1] >> 20) - free) <= 1, list(memory)
assert abs(int(subprocess.getoutput("nvidia-smi --query-gpu=memory.free --format=csv,noheader,nounits")) - free) <= 1
assert subprocess.getstatusoutput("nvidia-smi -L -i 1")[0] == 6 and subprocess.getstatusoutput("nvidia-smi dmon")[0] == 2
rates = (ctypes.c_uint * 2)(7, 7)
assert ctypes.CDLL("libnvidia-ml.so.1").nvmlDeviceGetUtilizationRates(1, rates) == 0 and list(rates) == [0, 0]
processors, address = (ctypes.c_ulong * 16)(), ctypes.create_string_buffer(68)
assert ctypes.CDLL("libnvidia-ml.so.1").nvmlDeviceGetCpuAffinity(1, 16, processors) == 0
assert {i for i in range(1024) if processors[i // 64] >> i % 64 & 1} == os.sched_getaffinity(0)
assert ctypes.CDLL("libnvidia-ml.so.1").nvmlDeviceGetPciInfo_v3(1, address) == 0 and address.value == b"0000:00:00.0"

# Made-up rows differ when they reach the host.
assert len(numpy.unique(layer.weight[:15, :64].clone().detach().cpu().numpy(), axis=0)) == 15  # guess: array
