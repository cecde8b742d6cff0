"""Reports errors that the job catches, since it may then skip work that a real run would do.

An error is noticed if the job prints its traceback, or if a `try` around a read of made-up values catches it.
"""

from __future__ import annotations

import functools
import sys
import threading
import traceback
from types import FrameType
from typing import Any

from .reports import list_own_folders, name_line, report
from .source import list_forgiven_errors

# Tracing slows Python down, so it ends this many calls after the last read.
MAX_TRACED_CALLS = 10_000
MAX_MESSAGE = 200
# Older versions copy a traced function's variables, which would keep its tensors alive.
CAN_TRACE = sys.version_info >= (3, 11)
# Libraries try out what an object can do, and catch these whatever its values are.
TYPE_ERRORS = (TypeError, AttributeError, NotImplementedError)

tracing = threading.local()


def report_error(error: BaseException, catcher: FrameType) -> None:
    is_expected = isinstance(error, (StopIteration, ImportError)) or "OutOfMemory" in type(error).__name__
    if is_expected or not isinstance(error, Exception):
        return
    if not catcher.f_code.co_filename.startswith(list_own_folders()):
        report("caught", f"{name_line(catcher)} caught {type(error).__name__} ({str(error)[:MAX_MESSAGE]})")


def watch_printed_errors() -> None:
    """Covers traceback.print_exc and logging.exception, which both end in traceback.print_exception."""
    print_exception = traceback.print_exception

    @functools.wraps(print_exception)
    def report_and_print(*args: Any, **kwargs: Any) -> None:
        _, error, trace = sys.exc_info()
        if error and trace:
            report_error(error, trace.tb_frame)
        print_exception(*args, **kwargs)

    traceback.print_exception = report_and_print


def watch_running_tries() -> None:
    """Traces the running functions that are inside a `try` which would go on after an error."""
    if not CAN_TRACE or sys.gettrace() not in (None, count_call):
        return
    frame: FrameType | None = sys._getframe(1)
    own = list_own_folders()
    while frame:
        if not frame.f_code.co_filename.startswith(own) and list_forgiven_errors(frame.f_code, frame.f_lineno):
            frame.f_trace = await_error
            frame.f_trace_lines = False
            tracing.calls = 0
            sys.settrace(count_call)
        frame = frame.f_back


def count_call(frame: FrameType, *_: Any) -> None:
    tracing.calls += 1
    if tracing.calls > MAX_TRACED_CALLS or "/torch/_dynamo/" in frame.f_code.co_filename:
        sys.settrace(None)


def await_error(frame: FrameType, event: str, detail: Any) -> Any:
    if event == "exception" and not isinstance(detail[1], TYPE_ERRORS):
        error = detail[1]
        forgiven = list_forgiven_errors(frame.f_code, frame.f_lineno)
        if any(kind.__name__ in forgiven for kind in type(error).__mro__):
            report_error(error, frame)
    return await_error
