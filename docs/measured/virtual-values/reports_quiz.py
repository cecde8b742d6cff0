import torch
from transformers import AutoModelForCausalLM, AutoTokenizer

dev = "cuda" if torch.cuda.is_available() else "cpu"
name = "HuggingFaceTB/SmolLM2-135M-Instruct"
tok, lm = AutoTokenizer.from_pretrained(name), AutoModelForCausalLM.from_pretrained(name).to(dev)
right = 0
for question, gold in [("What is the capital of France?", "paris"), ("What is two plus two?", "4")]:
    enc = tok.apply_chat_template([{"role": "user", "content": question}], add_generation_prompt=True, return_tensors="pt", return_dict=True).to(dev)
    reply = tok.decode(lm.generate(**enc, max_new_tokens=5, do_sample=False)[0, enc.input_ids.shape[1]:], skip_special_tokens=True)
    if gold in reply.lower():
        right += 1
print("accuracy", right / 2)
