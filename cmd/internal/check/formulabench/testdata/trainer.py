"""Three steps of fine-tuning DistilBERT with Trainer, which then saves a checkpoint. Usage: LENGTH BATCH"""
import sys

import transformers as tf

length, batch = map(int, sys.argv[1:])
steps = 3
model = tf.DistilBertForSequenceClassification(tf.DistilBertConfig())
rows = [{"input_ids": [1000 + row] * length, "labels": row % 2} for row in range(steps * batch)]
settings = tf.TrainingArguments("tuned", max_steps=steps, per_device_train_batch_size=batch, bf16=True, report_to=[])
tf.Trainer(model, settings, train_dataset=rows).train()
