"""Flag unusual sensor readings and compare every flagged reading with every other."""
import torch

torch.manual_seed(4)
readings = torch.randn(100000, 32, device="cuda")
flagged = readings[readings.abs().amax(1) > 3.0]
count = len(flagged)
print("flagged", count)
if count > 1:
    unit = flagged / flagged.norm(dim=1, keepdim=True)
    similarity = unit @ unit.T
    off_diagonal = similarity - 2 * torch.eye(count, device="cuda")
    print("mean nearest similarity", off_diagonal.amax(1).mean().item())
