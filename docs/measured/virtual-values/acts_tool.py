import torch
from transformers import AutoModel, AutoModelForSeq2SeqLM, AutoTokenizer

dev = "cuda" if torch.cuda.is_available() else "cpu"
tok, lm = AutoTokenizer.from_pretrained("google/flan-t5-small"), AutoModelForSeq2SeqLM.from_pretrained("google/flan-t5-small").to(dev)
def embed():
    t, m = AutoTokenizer.from_pretrained("distilbert/distilbert-base-uncased"), AutoModel.from_pretrained("distilbert/distilbert-base-uncased").to(dev)
    with torch.no_grad():
        return m(**t(["long review " * 200] * 8, return_tensors="pt").to(dev)).last_hidden_state.shape
TOOLS = {"positive": embed}
reply = tok.decode(lm.generate(**tok("Is this review positive or negative? I love this wonderful film.", return_tensors="pt").to(dev), max_new_tokens=3)[0], skip_special_tokens=True)
tool = TOOLS.get(reply.strip().lower())
print(tool() if tool else "no tool")
