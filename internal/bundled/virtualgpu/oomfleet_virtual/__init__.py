"""The Python side of the virtual GPU. Start reading at start.py."""
