"""Jobs with weights. Each runs in a forked child, so that torch is imported only once, and prints its name, its
process id and its weights in bytes: 0 if they must be left out."""

import copy
import gc
import io
import os
import sys

import torch
import torch._dynamo  # once, instead of in each child
from torch import nn

MIB = 1 << 20
CASES = []
kept = []


def case(job):
    CASES.append(job)
    return job


def layer():
    """Returns a layer of 1 MiB."""
    return nn.Linear(512, 512, bias=False)


def layers(count):
    return nn.Sequential(*[layer() for _ in range(count)])


def batch(**how):
    return torch.ones(4, 512, device="cuda", **how)


@case
def freed_before_the_end():
    model = layers(3).cuda()
    model[1].weight = model[0].weight
    model.register_buffer("table", torch.ones(MIB // 4, device="cuda"))
    kept.append(layer())  # on the host
    model(batch()).sum().backward()
    torch.optim.Adam(model.parameters()).step()
    return 3 * MIB


@case
def halved():
    model = layer()
    model.register_buffer("table", torch.ones(MIB // 4))
    model.cuda().half()(batch(dtype=torch.half))
    return MIB


@case
def halved_after_work():
    model = layers(4).cuda()
    model(batch())
    model.half()(batch(dtype=torch.half))
    return 0


@case
def a_second_model_later():
    first = layer().cuda()
    kept.append(copy.deepcopy(first))
    first(batch())
    layer().cuda()(batch())
    return 3 * MIB


@case
def one_model_after_another():
    layers(3).cuda()(batch())
    layers(2).cuda()(batch())
    return 3 * MIB


@case
def moved_off_the_card():
    first = layers(3).cuda()
    first(batch())
    first.cpu()
    layers(2).cuda()(batch())
    return 3 * MIB


@case
def unpickled_after_many_moves():
    saved = io.BytesIO()
    torch.save(layers(4), saved)
    saved.seek(0)
    first = layer()
    for _ in range(20):
        first.cuda()(batch())
    torch.load(saved, map_location="cuda", weights_only=False)(batch())
    return 5 * MIB


@case
def replaced_layer_by_layer():
    model = layers(4)
    model[0].cuda()
    data = model[0](batch())
    with torch.no_grad():
        for part in model[1:]:
            part.weight = nn.Parameter(part.weight.cuda())
            data = part(data)
            part.weight = nn.Parameter(part.weight.cpu())
    return 0


@case
def updated_by_hand_at_the_end():
    model = layers(8).cuda()
    model(batch()).sum().backward()
    for parameter in model.parameters():
        parameter.data = parameter.data - 0.1 * parameter.grad
    return 0


@case
def updated_by_hand_and_kept():
    kept.append(layers(8).cuda())
    kept[0](batch()).sum().backward()
    for parameter in kept[0].parameters():
        parameter.data = parameter.data - 0.1 * parameter.grad
    return 8 * MIB


@case
def lazy():
    nn.Sequential(layer(), nn.LazyLinear(3584, bias=False)).cuda()(batch())
    return 8 * MIB


@case
def frozen_and_not_called():
    kept.append(layers(2).cuda())
    gc.freeze()
    kept[0][0].forward(batch())
    return 2 * MIB


@case
def in_a_cycle_with_counters_reset():
    model = layers(2).cuda()
    model.__dict__["itself"] = model
    model(batch())
    torch.cuda.reset_accumulated_memory_stats()
    del model
    gc.collect()
    layer().cuda()(batch())
    return 2 * MIB


@case
def scripted():
    torch.jit._script.script(layers(2)).cuda()(batch())
    return 2 * MIB


@case
def without_modules():
    kept.append(nn.Parameter(torch.ones(MIB // 4, device="cuda")))
    return MIB


@case
def without_weights():
    batch()
    return 0


@case
def compiled_and_then_halved():
    first = layer().cuda()
    first(batch())
    second = torch.compile(layers(8), backend="aot_eager", fullgraph=True).cuda().half()
    second(batch(dtype=torch.half)).sum().backward()
    return 5 * MIB


@case
def exported():
    model = layers(2).cuda()
    data = batch()
    strict = {"strict": True} if torch.__version__ >= "2.3" else {}
    torch.export.export(model, (data,), **strict).module()(data)
    return 2 * MIB


@case
def freed_and_moved_under_the_compiler():
    graphs = []

    def count_graphs(graph, _):
        graphs.append(graph)
        return graph

    @torch._dynamo.disable(recursive=False)
    def swap(models):
        models.pop().cpu()
        models.pop()

    @torch.compile(backend=count_graphs)
    def step(data, models):
        data = data + 1
        swap(models)
        return data + 1

    step(batch(), [layer().cuda(), layer().cuda()])
    assert len(graphs) == 2, graphs
    return 2 * MIB


@case
def moved_within_one_graph():
    model = layers(2).cuda()
    torch.compile(lambda data: model.to(data.device)(data), backend="eager", fullgraph=True)(batch())
    return 2 * MIB


def run(job):
    if os.fork() == 0:
        weights = job()
        assert not nn.modules.module._global_forward_pre_hooks
        print(job.__name__, os.getpid(), weights, flush=True)
        os._exit(0)
    if os.wait()[1] != 0:
        print(job.__name__, "failed", flush=True)


for job in CASES:
    if job.__name__ in sys.argv or len(sys.argv) == 1:
        run(job)
