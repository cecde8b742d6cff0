"""LoRA fine-tune with Trainer."""
import argparse
import json

from peft import LoraConfig, get_peft_model
from transformers import (
    AutoModelForCausalLM,
    AutoTokenizer,
    DataCollatorForLanguageModeling,
    Trainer,
    TrainingArguments,
)

p = argparse.ArgumentParser()
p.add_argument("--model", default="distilbert/distilgpt2")
p.add_argument("--data", default="train.jsonl")
p.add_argument("--output-dir", default="lora-out")
p.add_argument("--max-length", type=int, default=512)
p.add_argument("--batch-size", type=int, default=8)
p.add_argument("--epochs", type=float, default=1)
p.add_argument("--max-steps", type=int, default=-1)
p.add_argument("--max-eval-samples", type=int)
p.add_argument("--pad-to-max-length", action="store_true")
a = p.parse_args()

tok = AutoTokenizer.from_pretrained(a.model)
tok.pad_token = tok.pad_token or tok.eos_token
model = AutoModelForCausalLM.from_pretrained(a.model)
model = get_peft_model(model, LoraConfig(r=16, lora_alpha=32, lora_dropout=0.05, task_type="CAUSAL_LM"))
with open(a.data) as lines:
    rows = [tok(json.loads(line)["text"], truncation=True, max_length=a.max_length,
                padding="max_length" if a.pad_to_max_length else False) for line in lines]
train, test = rows[:320], rows[320:][: a.max_eval_samples]
args = TrainingArguments(a.output_dir, per_device_train_batch_size=a.batch_size, per_device_eval_batch_size=a.batch_size,
                         num_train_epochs=a.epochs, max_steps=a.max_steps, learning_rate=2e-4, bf16=True,
                         eval_strategy="epoch", save_strategy="epoch", logging_steps=10, report_to="none", disable_tqdm=True)
trainer = Trainer(model=model, args=args, train_dataset=train, eval_dataset=test,
                  data_collator=DataCollatorForLanguageModeling(tok, mlm=False))
trainer.train()
model.save_pretrained(a.output_dir)
