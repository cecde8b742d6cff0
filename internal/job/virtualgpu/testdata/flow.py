"""Checks what kind of guess a line makes.

`# reads: KIND` marks a line that reads unknown integers, `# floats:` one that reads floats, and `# true:` or `# false:` a comparison.
"""

import re

from oomfleet_virtual.flow import classify_line
from oomfleet_virtual.source import Module

SCRIPTS = """
from sklearn.metrics import f1_score
def evaluate(model, loader):
    preds = []
    for x, y in loader:
        pred = model(x).argmax(1)
        loss = criterion(pred, y)
        pred = pred.cpu().numpy()  # reads: output
        preds.extend(pred)
    return f1_score(labels, preds)
for epoch in range(3):
    train(model)
    score = evaluate(model, loader)
    if score > top:
        top = score
        torch.save(model.state_dict(), f"{epoch}.pt")
----
names = [labels[i] for i in model(x).argmax(1).tolist()]  # reads: none
print(names)
----
for i in range(len(x)):
    results.append(int(correct[i]))  # reads: none
    if not correct[i] and shown < 5:  # true: none
        shown += 1
        print("%d is wrong" % guess[i])  # reads: none
print(torch.tensor(results, dtype=torch.float).mean())
----
row = sample.tolist()  # reads: output
row = row[: row.index(0)]
generate(tokenizer.decode(row))
----
assert loss.item() < 100  # true: none
if loss.item() > 100:  # false: none
    raise ValueError("diverged")
----
for p in pred.tolist():  # reads: none
    if p == 0:
        continue
    print(p)
----
n = 8
while True:
    model(torch.ones(n))
    n = int(model.size)  # reads: size
    print(n)
----
for x in loader:
    if first:
        n = 8
    model(x[:n])
    n = int(model.size)  # reads: size
    print(n)
----
import numpy as np
lengths = mask.sum(1).tolist()  # reads: size
x = torch.from_numpy(np.zeros(max(lengths))).cuda()
----
for i in range(len(x)):
    if pred[i] != y[i]:  # true: value
        wrong.append((x[i], pred[i]))
print(len(wrong))
----
if model(x).argmax() != y:  # false: value
    wrong.append(x.detach())
print(len(wrong))
----
for epoch in range(100):
    train(model)
    if loss < best:  # false: best
        best, waited = loss, 0
    else:
        waited += 1
    if waited > 3:
        break
----
def step(x):
    if x.sum() == 0:  # true: value
        return
    model(x).backward()
print(step(x))
----
for x in loader:
    if x.sum() == 0:  # true: value
        continue
    model(x)
----
best_size = int(sizes.max())  # reads: size
x = torch.empty(best_size, device="cuda")
----
def count(mask):
    return int(mask.sum())  # reads: value
----
def count(mask):
    return int(mask.sum())  # reads: size
buffer = torch.empty(count(mask))
----
def note(sizes):
    sizes.append(int(mask.sum()))  # reads: value
    print(sizes)
----
def grow(n):
    cache.resize_(n)
grow(int(mask.sum()))  # reads: value
----
def update():
    global size
    model(size)
    size = int(mask.sum())  # reads: value
    print(size)
----
class Model:
    def tune(self):
        self.width = int(mask.sum())  # reads: size
        print(self.width)
    def forward(self):
        return torch.zeros(self.width)
----
print(model(x) if loss.item() > 1 else 0)  # false: value
print([model(x) for _ in steps.tolist()])  # reads: value
if loss.item() < 1 and evaluate(model):  # false: value
    print("good")
while loss.item() > 1:  # false: value
    pass
----
import copy
if loss < best:  # false: best
    best_model = copy.deepcopy(model)
----
class Stopper:
    def __call__(self, score):
        if score < self.best_score:  # true: best
            self.counter += 1
            if self.counter >= self.patience:
                self.stop = True
        else:
            self.best_score, self.counter = score, 0
for epoch in range(100):
    stopper(train(model))
    if stopper.stop:
        break
----
for epoch in range(100):
    if loss < best:  # true: value
        best = loss
        improved = epoch
    if epoch - improved > 3:
        unfreeze(model)
----
if loss < best:  # true: value
    best = loss
else:
    model = widen(model)
----
def evaluate():
    labels = scores.argmax(1).numpy()  # reads: output
    return labels.mean(), size
accuracy, size = evaluate()
print(accuracy, torch.empty(size))
----
def evaluate():
    labels = scores.argmax(1).numpy()  # reads: size
    return size, labels.max()
accuracy, size = evaluate()
print(accuracy, torch.empty(size))
----
def main():
    global best
    best = best.to(device)
    best = max(score, best)  # true: none
    save(best)
----
seconds = model(x).exp().cpu().numpy().sum(1).max()  # floats: value
frames = int(seconds)
interpolate(x, size=frames)
----
keep = np.where(scores.numpy() > 0.5)[0]  # floats: value
model(x[keep])
----
picture = (output.numpy() * 255).astype(np.uint8)  # floats: output
show(picture)
----
print(int(float(loss)))  # floats: none
----
import json
json.dump(durations.tolist(), open("durations.json", "w"))  # reads: value
frames = x.repeat_interleave(torch.tensor(json.load(open("durations.json"))))
----
import json
with open("durations.json", "w") as file: json.dump(durations.tolist(), file)  # floats: size
frames = torch.tensor([round(v) for v in json.load(open("durations.json"))], device="cuda")
----
import json
config = json.load(open("config.json"))
json.dump(build(config)(x).tolist(), open("labels.json", "w"))  # reads: none
----
from sklearn.cluster import DBSCAN
clusters = DBSCAN().fit(features.numpy()).labels_  # floats: size
head = nn.Linear(64, len(set(clusters)))
targets = torch.as_tensor(clusters)
----
scores = output.numpy()  # floats: output
print(int(scores.max()))
plot(scores)
----
scores = output.numpy()  # floats: value
model(x[scores > 0.5])
----
scores = output.numpy()  # floats: value
if scores.max() < 0.9:
    larger_model(x)
----
scores = output.numpy()  # floats: none
print(((scores > 0.5) == labels).mean())
----
scores = output.numpy()  # floats: output
if scores is not None:
    plot(scores)
----
import copy
score = output.numpy().mean()  # floats: output
if score > best:
    best, best_model = score, copy.deepcopy(model)
----
for x in loader:
    n = mask.sum().item()  # reads: size
    if n > best_len:
        best_len = n
for _ in range(best_len):
    model(x)
----
n = mask.sum().item()  # reads: size
print(n)
model(collate(rows[:n]))
----
n = mask.sum().item()  # reads: size
model(tokenizer([text] * n))
----
n = mask.sum().item()  # reads: none
for row in rows[:n]:
    print(row)
----
labels = scores.argmax(1).tolist()  # reads: value
for i in range(len(labels)):
    draw(labels[i])
----
scores = output.numpy()  # floats: value
model(torch.stack([row for row, score in zip(x, scores) if score > 0.5]))
----
import numpy as np
n = int((np.array(scores.tolist()) < 0.5).sum())  # floats: size
torch.zeros(n)
----
n = len(set(f"{v:.3f}" for v in scores.tolist()))  # floats: size
torch.zeros(n)
----
import math
n = math.ceil(4000 * math.exp(score.item()))  # floats: size
torch.zeros(n)
----
import math
value = loss.item()  # floats: output
if not math.isfinite(value):
    sys.exit(1)
tracker.report(math.exp(value))
----
class Encoder:
    def encode(self, x, window):
        if window > 0:
            x = pool(x)
        return self.net(x).numpy()  # floats: output
plot(encoder.encode(x, 3))
----
class Encoder:
    def score(self, x):
        return self.net(x).numpy()  # floats: value
model(x[encoder.score(x) > 0.5])
----
print(loss.item()); n = mask.sum().item()  # reads: size
model(rows[:n])
----
print(loss.item()); model(x)  # reads: none
----
import numpy as np
n = np.searchsorted(np.sort(scores.numpy()), 0.5)  # floats: size
torch.zeros(n, 64)
----
import numpy as np
n = np.count_nonzero(np.less(scores.tolist(), 0.5))  # floats: size
for _ in range(n):
    model(x)
----
picture = output.numpy()  # floats: output
model(torch.zeros(picture.shape))
----
longest = max(lengths)  # true: value
torch.empty(longest)
"""

OUTCOMES = {"reads": None, "floats": None, "true": True, "false": False}
wrong = []
for script in SCRIPTS.split("----"):
    for number, line in enumerate(script.split("\n"), 1):
        if mark := re.search(r"# (\w+): (\w+)$", line):
            outcome = OUTCOMES[mark[1]]
            kind, forced = classify_line([Module(script)], False, number, outcome, mark[1] == "floats")
            if (kind or "none") != mark[2] or (forced != outcome) != (kind == "best"):
                wrong.append(f"{line.strip()}, but got {kind}, in:{script}")

# Another file may use what a function returns. Of a library, the users are unknown.
library, caller = Module("def count(mask):\n    return int(mask.sum())\nprint(count(mask))"), Module("torch.empty(utils.count(mask))")
assert classify_line([library], False, 2, None, False)[0] == "output"
assert classify_line([library], True, 2, None, False)[0] == "value"
assert classify_line([library, caller], False, 2, None, False)[0] == "size"
assert not wrong, "\n".join(wrong)
