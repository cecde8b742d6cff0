"""Writes the inputs of generate.py, embed.py and lora.py: made-up English texts of varying length."""

import json
import random

COMMON_WORDS = """
the of and to in is that for it as with was on be by at this have from or one had not but what all were when we
there can an your which their said if do will each about how up out them then she many some so these would other
into has more her two like him see time could no make than first been its who now people my made over did down only
way find use may water long little very after words called just where most know
"""


def write_texts(name: str, count: int, log_of_median: float, most_words: int) -> None:
    words = COMMON_WORDS.split()
    lengths = [max(4, min(most_words, int(random.lognormvariate(log_of_median, 0.8)))) for _ in range(count)]
    texts = (" ".join(random.choice(words) for _ in range(length)) for length in lengths)
    with open(name, "w") as file:
        file.writelines(json.dumps({"text": text}) + "\n" for text in texts)


random.seed(1)
write_texts("prompts.jsonl", 60, 5.0, 1500)
write_texts("docs.jsonl", 3000, 4.2, 900)
write_texts("train.jsonl", 400, 4.6, 1200)
