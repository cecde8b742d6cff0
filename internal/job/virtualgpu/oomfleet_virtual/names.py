"""What flow.py knows of libraries. A library or method that is not listed here is taken to be able to use the card."""

from __future__ import annotations

import sys

# Packages that never use the card. So does Python's own library, except for the modules that copy or run other things.
HOST_PACKAGES = {
    *getattr(sys, "stdlib_module_names", ("argparse", "collections", "csv", "json", "logging", "math", "os", "pathlib", "re", "sys", "time")),
    *("numpy", "scipy", "sklearn", "pandas", "matplotlib", "seaborn", "PIL", "cv2", "tqdm", "rich", "tabulate", "yaml", "wandb", "mlflow"),
} - {"copy", "subprocess", "multiprocessing", "importlib", "runpy", "ctypes"}
# Those of their functions that run code which the source does not show, or change how other code runs.
OPAQUE = {"exec", "eval", "__import__", "globals", "locals", "vars", "setattr", "system", "popen", "execv", "execvp", "environ", "putenv", "seed"}
# Those of them whose calls change only their arguments, files or reports. Any other has state of its own, as `random` has.
STATELESS = {
    *("argparse", "bisect", "collections", "contextlib", "csv", "dataclasses", "datetime", "functools", "glob", "hashlib", "heapq", "io", "itertools"),
    *("json", "logging", "math", "operator", "os", "pathlib", "pickle", "pprint", "re", "shutil", "statistics", "string", "sys", "textwrap", "time", "typing", "warnings"),
    *("numpy", "scipy", "sklearn", "pandas", "matplotlib", "seaborn", "PIL", "cv2", "tqdm", "rich", "tabulate", "yaml", "wandb", "mlflow"),
}
# The parts of these packages that have such state all the same.
STATEFUL = {"random", "rvs", "resample", "train_test_split", "chdir", "setLevel", "isEnabledFor"}
# Functions and attributes that say where reports go, and the objects from which a job can get them back.
HOOKS = {
    *("addHandler", "addFilter", "setFormatter", "setStream", "basicConfig", "dictConfig", "setLoggerClass", "setLogRecordFactory", "handlers", "filters"),
    *("emit", "stream", "stdout", "stderr", "redirect_stdout", "redirect_stderr", "showwarning", "formatwarning", "StreamHandler"),
}
BUFFERS = ("StringIO", "BytesIO", "QueueHandler", "MemoryHandler", "BufferingHandler")
# Functions that give a tensor's size.
SIZES = {"len", "shape", "size", "numel", "nelement"}
# Functions and attributes whose result is on the host.
TO_HOST = SIZES | {"item", "tolist", "numpy", "cpu", "float", "int", "bool", "str", "repr", "format", "decode", "batch_decode", "convert_ids_to_tokens", "get_last_lr"}
HOST_ATTRIBUTES = SIZES | {"device", "dtype", "ndim", "config", "param_groups"}
# Functions that report or look at their arguments. They allocate nothing on the card, and keep nothing that the job gets back.
REPORTS = TO_HOST | {
    *("print", "detach", "state_dict", "load_state_dict", "save", "save_pretrained", "items", "keys", "values", "get", "join", "index"),
    *("zip", "enumerate", "isinstance", "log", "log_dict", "debug", "info", "warning", "error", "add_scalar", "add_scalars", "add_text"),
    *("set_postfix", "set_postfix_str", "set_description", "convert_tokens_to_string"),
}
# Those that are also the names of a tensor's or a model's methods, which do allocate.
AMBIGUOUS = {"float", "int", "bool", "log", "decode"}
# Functions whose result is a number or a text.
IMMUTABLE = TO_HOST - {"tolist", "numpy", "cpu", "batch_decode", "convert_ids_to_tokens"} | {"range", "round", "abs", "join", "open"}
# Functions of libraries whose result may be, or write to, an argument or a part of their object.
PARTS = {
    *("get", "setdefault", "pop", "popleft", "popitem", "items", "values", "copy", "view", "reshape", "ravel", "numpy", "asarray", "from_numpy"),
    *("cursor", "writer", "DictWriter", "partial", "choice", "chain", "result"),
}
# Methods that store their argument. One that is handed on, and not called, is not followed.
STORES = {"append", "appendleft", "add", "extend", "insert", "put", "update", "write", "writerow", "setdefault", "__setitem__"}
# Functions that make a generator or a function run.
DRIVERS = {"map", "apply", "submit", "next", "islice", "takewhile"}
# Attributes in which trainers keep the results that they have read.
RESULTS = {"state", "callback_metrics", "logged_metrics", "best_model_score"}
EXITS = {"sys.exit", "exit", "quit", "os._exit"}
# Errors that no value can cause.
OUTSIDE_ERRORS = ("KeyboardInterrupt", "OutOfMemoryError", "ImportError", "ModuleNotFoundError")
