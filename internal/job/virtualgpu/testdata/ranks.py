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
dist.barrier()
dist.destroy_process_group()
