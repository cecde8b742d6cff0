"""Two ranks exchange objects and sums, and train a step with DDP, each on its own card."""

import os

import torch
import torch.distributed as dist

rank = int(os.environ["LOCAL_RANK"])
torch.cuda.set_device(rank)
dist.init_process_group("nccl", device_id=torch.device("cuda", rank))
names = [None, None]
dist.all_gather_object(names, "x" * (rank + 1))
assert names == ["x", "xx"], names
total = torch.tensor([rank + 1], device="cuda")
dist.all_reduce(total, group=dist.new_group([0, 1]))
assert total.item() == 3
model = torch.nn.parallel.DistributedDataParallel(torch.nn.Linear(2048, 2048).cuda())
for _ in range(2):
    model(torch.randn(64, 2048, device="cuda")).sum().backward()
assert torch.cuda.device_count() == 2 and torch.cuda.memory_reserved(1 - rank) == 0


def count_outside() -> int:
    free, total = torch.cuda.mem_get_info()
    return int(total - free - torch.cuda.memory_reserved()) >> 20


# Each communicator has buffers, and so has each peer that gets direct messages.
before, group = count_outside(), dist.new_group([0, 1])
dist.all_reduce(total, group=group)
assert count_outside() == before + 660, count_outside() - before
for _ in range(2):
    dist.all_to_all_single(torch.empty(2, device="cuda"), torch.ones(2, device="cuda"), group=group)
    assert count_outside() == before + 660 + 450, count_outside() - before
dist.barrier()
dist.destroy_process_group()
