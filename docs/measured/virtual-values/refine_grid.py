"""Double a grid's resolution until neighbouring samples of a field are close enough."""
import torch

torch.manual_seed(6)
phase = torch.rand((), device="cuda")
side = 256
while True:
    axis = torch.linspace(0, 1, side, device="cuda")
    field = torch.sin(40 * axis + phase)[:, None] * torch.cos(40 * axis)[None, :]
    jumps = field.diff(dim=0).abs()
    if side < 16384 and jumps.max() > 0.007:
        side *= 2
    else:
        break
print("side", side, "energy", field.square().mean().item())
