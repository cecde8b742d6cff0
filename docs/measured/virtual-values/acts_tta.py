import numpy as np
import timm
import torch
from PIL import Image

dev = "cuda" if torch.cuda.is_available() else "cpu"
rng = np.random.default_rng(2)
pics = [Image.fromarray(rng.integers(0, 255, (6, 8, 3), dtype=np.uint8)).resize((320, 240)) for _ in range(12)]
net = timm.create_model("resnet50.a1_in1k", pretrained=True).to(dev).eval()
x = torch.stack([torch.from_numpy(np.array(p.resize((160, 160)))).permute(2, 0, 1) / 255 for p in pics]).to(dev)
with torch.no_grad():
    p = net(x).softmax(1)
    entropy = -(p * p.clamp_min(1e-9).log()).sum(1).mean()
    size = int(np.interp(float(entropy), [0, 3], [160, 448]))
    print(size, net(torch.nn.functional.interpolate(x, size)).argmax(1))
