import torch
from transformers import AutoModelForMaskedLM, AutoTokenizer

dev = "cuda" if torch.cuda.is_available() else "cpu"
tok, model = AutoTokenizer.from_pretrained("facebook/esm2_t6_8M_UR50D"), AutoModelForMaskedLM.from_pretrained("facebook/esm2_t6_8M_UR50D").to(dev)
seq, scores = "MKTAYIAKQRQISFVKSHFSRQLEERLGLIEVQ" * 12, {}
for at in (3, 17, 40):
    ids = tok([seq] * 4, return_tensors="pt").input_ids.to(dev); ids[:, at + 1] = tok.mask_token_id
    with torch.no_grad():
        logp = model(ids).logits[0, at + 1].log_softmax(-1)
    for new in "ADW":
        scores[f"{seq[at]}{at + 1}{new}"] = (logp[tok.convert_tokens_to_ids(new)] - logp[tok.convert_tokens_to_ids(seq[at])]).item()
for name, s in sorted(scores.items(), key=lambda kv: kv[1]):
    print(name, f"{s:+.2f}", "harmful" if s < -2 else "neutral")
