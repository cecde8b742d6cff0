import numpy as np
import torch
from PIL import Image
from transformers import AutoImageProcessor, DetrForObjectDetection

dev = "cuda" if torch.cuda.is_available() else "cpu"
rng = np.random.default_rng(2)
pics = [Image.fromarray(rng.integers(0, 255, (6, 8, 3), dtype=np.uint8)).resize((320, 240)) for _ in range(12)]
proc, model = AutoImageProcessor.from_pretrained("facebook/detr-resnet-50"), DetrForObjectDetection.from_pretrained("facebook/detr-resnet-50").to(dev)
with torch.no_grad():
    out = model(**proc(images=pics[0], return_tensors="pt").to(dev))
result = proc.post_process_object_detection(out, target_sizes=[(240, 320)], threshold=0.9)[0]
for score, label, box in zip(result["scores"], result["labels"], result["boxes"]):
    print(model.config.id2label[label.item()], round(score.item(), 3), [round(v, 2) for v in box.tolist()])
