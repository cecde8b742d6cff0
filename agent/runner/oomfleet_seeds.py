"""Gives each fork random numbers of its own, wherever a fresh run would have had them.

datasets, for one, makes a generator when it is imported, and names cache files with it. Forks that shared that
generator would read each other's files.
"""

import collections.abc
import contextlib
import gc
import random
import sys
from typing import Any


class UnseededGenerators:
    """The generators of Python and NumPy that imports have made without a seed. The others keep their state."""

    def __init__(self) -> None:
        # The numbers that the system has given out as seeds.
        self.entropy: set[int] = set()
        self.pythons: dict[int, random.Random] = {}
        self.seed_sequences: list[Any] = []
        self.bit_generators: list[Any] = []

    @contextlib.contextmanager
    def watch(self) -> "collections.abc.Iterator[None]":
        """Finds those that are made inside. A generator of Python does not remember how it was seeded."""
        plain_seed = random.Random.seed
        plain_urandom = random._urandom  # type: ignore[attr-defined]  # NumPy gets its seeds there, through secrets

        def seed(generator: random.Random, a: Any = None, *more: Any, **options: Any) -> None:
            plain_seed(generator, a, *more, **options)
            self.pythons.pop(id(generator), None)
            if a is None or self.is_entropy(a):
                self.pythons[id(generator)] = generator

        def urandom(size: int) -> bytes:
            drawn: bytes = plain_urandom(size)
            self.entropy.add(int.from_bytes(drawn, "big"))
            return drawn

        random.Random.seed = seed  # type: ignore[assignment]
        random._urandom = urandom  # type: ignore[attr-defined]
        try:
            yield
        finally:
            random.Random.seed = plain_seed  # type: ignore[method-assign]
            random._urandom = plain_urandom  # type: ignore[attr-defined]
        self.find_numpys()

    def is_entropy(self, seed: object) -> bool:
        """A small number may have been both drawn and chosen."""
        return type(seed) is int and seed >= 1 << 16 and seed in self.entropy

    def find_numpys(self) -> None:
        """Each of NumPy's generators rests on a bit generator, which keeps the sequence that has seeded it."""
        numpy = sys.modules.get("numpy.random")
        if numpy is None:
            return

        kinds = (numpy.SeedSequence, numpy.BitGenerator)
        for found in gc.get_objects():
            if not issubclass(type(found), kinds):  # isinstance would run a proxy's code
                continue
            if isinstance(found, numpy.SeedSequence):
                if self.is_entropy(found.entropy):
                    self.seed_sequences.append(found)
            elif self.is_entropy(getattr(found._seed_seq, "entropy", None)):
                self.bit_generators.append(found)

    def draw_new_seeds(self) -> None:
        """Call it first in each fork. Python's own global generator does this by itself."""
        torch_generator = getattr(sys.modules.get("torch"), "default_generator", None)
        if torch_generator is not None:
            torch_generator.seed()
        for generator in self.pythons.values():
            random.Random.seed(generator)

        for sequence in self.seed_sequences:  # so that what is spawned from them is new too
            sequence.__init__(spawn_key=sequence.spawn_key, pool_size=sequence.pool_size)
        for generator in self.bit_generators:
            generator.state = type(generator)(generator._seed_seq).state
        if "numpy.random" in sys.modules:
            sys.modules["numpy.random"].seed()


unseeded_generators = UnseededGenerators()
