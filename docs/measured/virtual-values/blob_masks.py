"""Threshold a microscope picture, label the blobs with scipy, and measure each on the GPU."""
import torch
from scipy import ndimage

torch.manual_seed(7)
picture = torch.rand(384, 384, device="cuda")
labels, n_blobs = ndimage.label((picture > 0.98).cpu().numpy())

label_map = torch.from_numpy(labels).cuda()
ids = torch.arange(1, n_blobs + 1, device="cuda", dtype=label_map.dtype)
masks = (label_map[None] == ids[:, None, None]).float()
brightness = (masks * picture).sum((1, 2)) / masks.sum((1, 2))
print("blobs", n_blobs, "brightest", sorted(brightness.tolist(), reverse=True)[:5])
