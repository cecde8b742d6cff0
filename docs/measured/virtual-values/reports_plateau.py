import numpy as np
import torch
from PIL import Image
from transformers import AutoImageProcessor, AutoModelForImageClassification

dev = "cuda" if torch.cuda.is_available() else "cpu"
rng = np.random.default_rng(2)
pics = [Image.fromarray(rng.integers(0, 255, (6, 8, 3), dtype=np.uint8)).resize((320, 240)) for _ in range(12)]
proc = AutoImageProcessor.from_pretrained("microsoft/resnet-50")
model = AutoModelForImageClassification.from_pretrained("microsoft/resnet-50", num_labels=3, ignore_mismatched_sizes=True).to(dev).train()
opt = torch.optim.SGD(model.parameters(), 1e-3, momentum=0.9)
plateau, history = torch.optim.lr_scheduler.ReduceLROnPlateau(opt, patience=0), []
x, y = proc(images=pics[:4], return_tensors="pt").pixel_values, torch.arange(4) % 3
for epoch in range(3):
    loss = model(x.to(dev), labels=y.to(dev)).loss
    if torch.isnan(loss):
        raise RuntimeError("diverged")
    opt.zero_grad(); loss.backward(); opt.step()
    history.append(loss.item()); plateau.step(history[-1])
print("best epoch", int(np.argmin(history)), min(history))
