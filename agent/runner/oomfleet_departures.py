"""Notices in a fork what may make it differ from a fresh run, even if forks have equalled those at other sizes.

A fork finds its packages imported before its job begins, and its garbage collector at another count. This file reports
where that matters in audit events, which the run's journal takes. departures.go in package forking judges them.
"""

import atexit
import builtins
import collections.abc
import contextlib
import gc
import importlib
import importlib.util
import inspect
import sys
import types
from typing import Any, NamedTuple

FUNCTION_TYPES = (types.FunctionType, types.BuiltinFunctionType)
SETTING_TYPES = (bool, int, float, str, type(None))
# No attribute shows these settings of torch. Other getters are not called, since one might start CUDA.
TORCH_GETTERS = {"get_default_dtype", "get_default_device", "get_float32_matmul_precision"}


def report_departure(clause: str) -> None:
    sys.audit("fork departs", "/" + clause)  # all entries of a journal are paths


def is_class(value: object) -> bool:
    """Unlike isinstance, this runs none of the value's code."""
    return issubclass(type(value), type)


def is_setting(name: object, value: object) -> bool:
    """Packages keep their own state under private names, and change that as a job runs."""
    return type(value) in SETTING_TYPES and isinstance(name, str) and not name.startswith("_")


def read_torch_setting(getter: str) -> object:
    """Returns None for a getter that this release of torch lacks."""
    return getattr(sys.modules.get("torch"), getter, lambda: None)()


def find_globals(value: Any) -> "dict[str, Any]":
    """Returns those of the module that has defined a function. A wrapper's __module__ names what it wraps."""
    function = value.__func__ if type(value) is types.MethodType else value
    if is_class(function):
        return getattr(sys.modules.get(function.__module__), "__dict__", {})
    return function.__globals__ if type(function) is types.FunctionType else {}


def is_agents(value: object) -> bool:
    """Reports whether a function is one with which the agent watches the job."""
    names = find_globals(value)
    return names is globals() or names.get("__name__", "").startswith(("oomfleet_", "sitecustomize"))


def list_top_level_names(code: types.CodeType) -> "set[str]":
    """Returns the names that a file's code uses outside its functions. A dotted one counts as its parts."""
    names = {part for name in code.co_names for part in name.split(".")}
    for inner in code.co_consts:
        if isinstance(inner, types.CodeType) and not inner.co_flags & inspect.CO_NEWLOCALS:  # the body of a class
            names |= list_top_level_names(inner)
    return names


class Attribute(NamedTuple):
    """A function, a class or a setting, as a module or class held it after its import."""

    owner: str
    namespace: "collections.abc.Mapping[str, Any]"
    name: str
    value: object


def may_be_source(attribute: Attribute, names: "set[str]") -> bool:
    """Reports whether a file that uses some names may have got an attribute's value from there.

    Many modules hold a value like pathlib.Path, but the file has it from one that defines it, or that the file names.
    """
    is_of_class = isinstance(attribute.namespace, types.MappingProxyType)
    is_defined_there = getattr(attribute.value, "__module__", None) == attribute.owner
    is_defined_there = is_defined_there or find_globals(attribute.value) is attribute.namespace
    return is_of_class or is_defined_there or names.issuperset(attribute.owner.split("."))


class SharedModules:
    """Knows which imports of a warm interpreter depend on their place in the job.

    A root is a module that the warm interpreter has imported by name. All others have come with one of those.
    """

    def __init__(self) -> None:
        # For each module, its root.
        self.roots: dict[str, str] = {}
        # Functions and classes, by the id of their value.
        self.attributes: dict[int, list[Attribute]] = {}
        # Public attributes with plain values, by their name. That another module holds True too says nothing.
        self.settings: dict[str, list[Attribute]] = {}
        # The names that each of the present root's files uses.
        self.names_by_file: dict[str, set[str]] = {}
        # The settings that the present root's files have named so far.
        self.named: list[Attribute] = []
        # For each root, the attributes of earlier ones that it has taken, as with "from x import y".
        self.taken: dict[str, list[Attribute]] = {}
        # For some roots, an attribute of another package that they replace.
        self.patched: dict[str, Attribute] = {}
        # For each root, the getters of torch that its files name, and for each getter the value that forks start with.
        self.getters: dict[str, set[str]] = {}
        self.torch_settings: dict[str, object] = {}

    def add_code(self, code: types.CodeType) -> None:
        """Call it for each file that an import runs."""
        names = list_top_level_names(code)
        self.names_by_file.setdefault(code.co_filename, set()).update(names)
        for name in names.intersection(self.settings):
            self.named.extend(found for found in self.settings[name] if found.owner.rpartition(".")[2] in names)

    def add_root(self, root: str, installed: "set[str]") -> None:
        """Call it right after the import."""
        added: list[Attribute] = []
        self.taken[root] = []
        self.getters[root] = set()
        for name in installed.intersection(sys.modules).difference(self.roots):
            self.roots[name] = root
            namespace = getattr(sys.modules[name], "__dict__", {})
            held = self.list_attributes(name, namespace)
            added.extend(held)
            names = self.names_by_file.get(namespace.get("__file__", ""), set())
            self.taken[root].extend(self.list_sources(held, names.union(name.split("."))))  # for relative imports
            if name.partition(".")[0] != "torch":  # its own modules name them in tables, and call them only later
                self.getters[root] |= names & TORCH_GETTERS
        self.taken[root] = list({id(found): found for found in self.taken[root] + self.named}.values())
        self.named = []
        self.names_by_file.clear()

        classes: list[Any] = [found.value for found in added if is_class(found.value)]
        for found in {id(found): found for found in classes if id(found) not in self.attributes}.values():
            added.extend(self.list_attributes(f"{found.__module__}.{found.__name__}", vars(found)))
        for attribute in added:
            if type(attribute.value) in SETTING_TYPES:
                self.settings.setdefault(attribute.name, []).append(attribute)
            else:
                self.attributes.setdefault(id(attribute.value), []).append(attribute)

    def list_sources(self, held: "list[Attribute]", names: "set[str]") -> "list[Attribute]":
        """Returns the attributes of earlier roots from which a module may have its own, or its classes' bases."""
        values: list[Any] = [found.value for found in held]
        values += [base for value in values if is_class(value) for base in value.__bases__]
        earlier = (found for key in set(map(id, values)) for found in self.attributes.get(key, ()))
        return [found for found in earlier if may_be_source(found, names)]

    @staticmethod
    def list_attributes(owner: str, namespace: "collections.abc.Mapping[str, Any]") -> "list[Attribute]":
        return [
            Attribute(owner, namespace, name, value)
            for name, value in list(namespace.items())
            if type(value) in FUNCTION_TYPES or is_class(value) or is_setting(name, value)
        ]

    def find_patches(self) -> None:
        """Call it after the last import."""
        for attributes in self.attributes.values():
            for attribute in attributes:
                present = attribute.namespace.get(attribute.name)
                if present is attribute.value:
                    continue
                module = find_globals(present).get("__name__", "")
                if module in self.roots and module.partition(".")[0] != attribute.owner.partition(".")[0]:
                    self.patched[self.roots[module]] = attribute
        for taken in self.taken.values():  # a fork starts with what the last import has left
            for at, attribute in enumerate(taken):
                present = attribute.namespace.get(attribute.name)
                if present is not attribute.value:
                    taken[at] = attribute._replace(value=present)
        self.torch_settings = {name: read_torch_setting(name) for names in self.getters.values() for name in names}
        self.attributes.clear()
        self.settings.clear()

    def check_reuse(self, root: str) -> None:
        """Call it in a fork, where a fresh run would import the root."""
        for owner, namespace, name, value in self.taken[root]:
            present = namespace.get(name)
            if present is not value and not is_agents(present):
                report_departure(f"it replaces {owner}.{name} before it imports {root}")
                return
        for name in sorted(self.getters[root]):
            if read_torch_setting(name) != self.torch_settings[name]:
                report_departure(f"it changes torch.{name}() before it imports {root}")
                return
        patched = self.patched.get(root)
        if patched and sys.modules["torch"].cuda.is_initialized():
            report_departure(f"it uses the GPU before it imports {root}, which replaces {patched.owner}.{patched.name}")


class ImportWatch:
    """Sees a fork import a module that is there already. Python has no audit event for that."""

    def __init__(self, shared: SharedModules) -> None:
        self.shared = shared
        self.waiting = set(shared.taken)
        self.plain_import = builtins.__import__
        builtins.__import__ = self.import_names  # type: ignore[assignment]
        # importlib.import_module calls this, also for those who have taken that function from its module.
        self.plain_find_and_load = importlib._bootstrap._find_and_load  # type: ignore[attr-defined]
        importlib._bootstrap._find_and_load = self.find_and_load  # type: ignore[attr-defined]

    def import_names(
        self, name: str, globals: Any = None, locals: Any = None, fromlist: Any = (), level: int = 0
    ) -> types.ModuleType:
        module = name
        if level:
            with contextlib.suppress(Exception):  # the import itself will say what is wrong
                module = importlib.util.resolve_name("." * level + name, globals["__package__"])
        self.note(module)
        for attribute in fromlist or ():
            self.note(f"{module}.{attribute}")
        return self.plain_import(name, globals, locals, fromlist, level)

    def find_and_load(self, name: str, *more: Any, **options: Any) -> types.ModuleType:
        self.note(name)
        return self.plain_find_and_load(name, *more, **options)

    def note(self, name: str) -> None:
        """An import of a module is one of its packages too."""
        while name:
            if name in self.waiting:
                self.waiting.discard(name)
                sys.audit("reused module", name)
                self.shared.check_reuse(name)
            name = name.rpartition(".")[0]


class GarbageWatch:
    """Sees a fork allocate after a collection that nobody has asked for has freed tensors.

    In a fresh run, that collection might come too late.
    """

    def __init__(self) -> None:
        self.is_asked_for = False
        self.blocks_in_use = 0
        self.has_freed = False

    def start(self, torch: Any) -> None:
        self.has_cuda_started = torch.cuda.is_initialized
        self.read_counters = torch._C._cuda_memoryStats
        self.plain_collect = gc.collect
        gc.collect = self.collect
        gc.callbacks.append(self.see_collection)
        atexit.register(self.check)

    def collect(self, generation: int = 2) -> int:
        self.is_asked_for = True
        try:
            return self.plain_collect(generation)
        finally:
            self.is_asked_for = False

    def see_collection(self, phase: str, found: "dict[str, int]") -> None:
        if self.is_asked_for or not self.has_cuda_started():
            return
        self.check()
        if phase == "start":
            self.blocks_in_use = self.count_blocks("current")
        elif found["collected"] and self.count_blocks("current") < self.blocks_in_use:
            self.has_freed = True
            self.allocated_before = self.count_blocks("allocated")

    def check(self) -> None:
        """Call it at the end of a fork that skips atexit. A job's model often becomes garbage when its work is done."""
        if self.has_freed and self.count_blocks("allocated") != self.allocated_before:
            report_departure("it leaves tensors in reference cycles to Python's garbage collector")

    def count_blocks(self, counter: str) -> int:
        blocks: int = self.read_counters(0)["allocation"]["all"][counter]
        return blocks


shared_modules = SharedModules()
garbage_watch = GarbageWatch()


def watch_for_departures() -> None:
    """Call it first in each fork."""
    ImportWatch(shared_modules)
    garbage_watch.start(sys.modules["torch"])
