raise ImportError("an installed transformers would not load with the pretend torch")
