"""What flow.py knows of libraries. Code that made-up values decide may call only what is listed here."""

from __future__ import annotations

import re

import torch

# Packages that compute on the host and keep no state. Those of the first kind, like the builtins, may return what they are given.
PLAIN_PACKAGES = {"__future__", "abc", "collections", "contextlib", "csv", "dataclasses", "enum", "functools", "heapq", "itertools", "operator", "tqdm", "typing"}
DATA_PACKAGES = {
    *("argparse", "bisect", "datetime", "glob", "hashlib", "io", "json", "logging", "math", "os", "pathlib", "pickle", "pprint", "re", "shutil"),
    *("statistics", "string", "sys", "tempfile", "textwrap", "time", "traceback", "warnings"),
    *("cv2", "matplotlib", "mlflow", "numpy", "pandas", "PIL", "rich", "scipy", "seaborn", "sklearn", "tabulate", "wandb", "yaml"),
}
# The parts of them that keep state or run other things after all.
STATEFUL = re.compile(
    r"random|rvs|(re)?sample|shuffle|train_test_split|environ|putenv|chdir|system|popen|(exec|spawn)[lv]\w*|_?exit|quit|kill"
    r"|(lru_)?cache|next|heap(pop|pushpop|replace)|QueueHandler|imwrite|modules|argv|sleep"
)
# Packages and attributes through which a job gets back what it has printed or logged.
LOGS = {"logging", "warnings"}
STREAMS = {"stdout", "stderr", "redirect_stdout", "redirect_stderr", "getvalue", "getbuffer", "seek"}
# Functions and attributes that only look at a tensor, a model or anything else. Their results are on the host.
SIZES = {"len", "shape", "size", "numel", "nelement"}
HOST_ATTRIBUTES = SIZES | {"device", "dtype", "ndim", "config"}
REPORTS = SIZES | {
    *("item", "tolist", "numpy", "cpu", "str", "repr", "format", "isinstance", "print", "debug", "info", "warning", "error"),
    *("state_dict", "load_state_dict", "save", "save_pretrained", "get_last_lr"),
    *("add_scalar", "add_scalars", "add_text", "set_postfix", "set_postfix_str", "set_description"),
}
CONVERSIONS = {"float", "int", "bool"}  # only as builtins
# Functions that change nothing but files, and are harmless unless they get something on the card.
HARMLESS = {name for name in dir(str) if name[0] != "_"} - {"encode", "translate"} | {
    *("get", "items", "keys", "values", "decode", "batch_decode", "convert_ids_to_tokens", "convert_tokens_to_string"),
    *("log", "flush", "close", "mkdir", "makedirs", "savefig"),
    *("save_image", "make_grid", "to_pil_image", "add_image", "add_images", "add_figure", "add_histogram"),
}
# Functions of libraries that do not act on the values that they are given, and keep none.
ONLY_CONVERT_OR_SAVE = {"decode", "batch_decode", "convert_ids_to_tokens", "convert_tokens_to_string", "log_metrics", "save_metrics"}
# Methods that store their argument.
STORES = {"append", "appendleft", "add", "extend", "insert", "put", "update", "write", "writerow", "setdefault", "__setitem__", "heappush"}
RANDOM = re.compile(r"rand|normal(?!ize)|uniform|bernoulli|dropout|multinomial|exponential|poisson|gumbel|attention")
# The methods by which a tensor on the host draws random numbers, and so changes all later ones.
DRAWS = re.compile(r"(random|normal|uniform|bernoulli|exponential|geometric|cauchy|log_normal)_|bernoulli|multinomial")
TORCH_FUNCTIONS = {*dir(torch.Tensor), *dir(torch._C._VariableFunctions), *dir(torch.nn.functional)}
# Functions of tensors and arrays that draw no random numbers. If one that runs uses the card, that is seen.
ARITHMETIC = {name for name in TORCH_FUNCTIONS | {"astype"} if not RANDOM.search(name)} - STORES
# Functions that call no method of the objects that they get, except special ones like __len__.
CALLS_ONLY_OPERATORS = (ARITHMETIC | STORES) - {"min", "max", "sort", "apply_", "map_", "map2_"} | {
    *("range", "enumerate", "zip", "list", "tuple", "set", "dict", "reversed", "hasattr", "getattr", "setattr"),
    *("super", "type", "ValueError", "RuntimeError", "NotImplementedError"),
}
REFLECTION = {"getattr", "vars", "attrgetter", "methodcaller"}
# The attributes by which an optimizer or a scheduler is recognized.
OF_OPTIMIZERS = {"step", "param_groups", "get_last_lr"}
# Functions and operators whose result has the shape of their tensors, whatever number they get beside them.
# A power is none of them, since its backward pass needs less for an exponent of 0.
ELEMENTWISE = re.compile(
    r"(__[ri]?)?(add|sub|rsub|mul|div|truediv|true_divide|addcmul|addcdiv|lerp|clamp|clamp_min|clamp_max|clip"
    r"|lt|le|gt|ge|eq|ne)_{0,2}"
)
COMPARISONS = re.compile(r"_*(lt|le|gt|ge|eq|ne)_*")
# Functions whose result shares nothing with their arguments.
FRESH = {"range", "round", "abs", "open", "Path", "zeros", "ones", "empty", "full", "zeros_like", "array"}
COMPUTED = {  # only as methods, or as functions of a package
    *("sum", "mean", "std", "var", "norm", "any", "all", "argmax", "argmin", "softmax", "log_softmax", "clone", "dim"),
    *("cat", "stack", "concatenate", "matmul", "bmm", "einsum", "linear", "exp", "sqrt", "sin", "cos", "tanh", "erf"),
    *("eq", "ne", "masked_fill", "repeat", "arange", "new_zeros", "ones_like", "layer_norm", "gelu", "sigmoid"),
}
# Builtins, functions of NumPy and methods whose result has the same type, whatever values they get.
BUILTIN_TYPES = CONVERSIONS | {"str", "list", "tuple", "dict"}
MAKES_ARRAY = {"array", "asarray", "ascontiguousarray", "zeros", "ones", "full", "empty"}
KEEPS_TYPE = {"cpu", "numpy", "detach", "clone", "copy", "astype", "float", "transpose", "permute", "flatten"}
# Functions whose first argument is, or holds, the keys of a dictionary.
TAKES_KEYS = {"dict", "OrderedDict", "Counter", "fromkeys", "setdefault"}
ITERATORS = {"iter", "count", "cycle"}
# Functions that take only as much of a generator as they need, and builtins that take all of it at once.
STOPS_EARLY = {"any", "all", "takewhile", "islice"}
TAKES_ALL = {"list", "tuple", "set", "dict", "sorted", "sum", "min", "max"}
# Functions that change an argument, even where their result is used, as in a lambda.
CHANGES_ARGUMENT = {"setattr", "delattr", "setitem", "heappush", "insort", "insort_left", "insort_right", "copyto"}
# Builtins that reach variables which the source does not name.
OPAQUE = {"exec", "eval", "globals", "locals"}
# Errors that no value can cause.
OUTSIDE_ERRORS = ("KeyboardInterrupt", "OutOfMemoryError", "ImportError", "ModuleNotFoundError")
