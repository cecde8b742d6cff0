# Finds refusals of memory that reach the job as another error than OutOfMemoryError. Inline puts this text
# into the runner, the recorder and the cap's hook, so it works from Python 3.7 on and imports next to nothing.

import sys

TYPE_CHECKING = False
if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType
    from typing import Any


class WrappedErrorWatch:
    """Calls on_error when a refusal makes a call into PyTorch fail with a plain RuntimeError, as TorchScript does.

    The allocator counts such a refusal like one that cuDNN copes with, and the job may catch the error. So after each
    refusal this class traces the calling frame for one step, unless a debugger is tracing it.
    """

    def __init__(self, torch: "Any", on_error: "Callable[[BaseException | None], None]") -> None:
        self.core = torch._C
        self.on_error = on_error
        try:
            self.core._cuda_attach_out_of_memory_observer(self.note_refusal)
        except RuntimeError:  # the cudaMallocAsync backend takes no observer
            return

    def note_refusal(self, *_: int) -> None:
        try:
            caller = sys._getframe().f_back
            if caller is None:
                self.check_backward_pass()
            elif sys.gettrace() is None:
                self.trace_next_step(caller)
        except Exception:  # noqa: BLE001, S110  PyTorch would raise it in the job
            pass

    def check_backward_pass(self) -> None:
        """Autograd's threads run no Python. TorchScript's nodes have this name, and none holds a convolution."""
        if "DifferentiableGraph" in self.core._current_autograd_node().name():
            self.on_error(None)

    def trace_next_step(self, caller: "FrameType") -> None:
        def trace(_frame: "FrameType", event: str, detail: "Any") -> None:
            sys.settrace(None)
            caller.f_trace = None
            if event == "exception" and detail[0] is RuntimeError and "out of memory" in str(detail[1]):
                self.on_error(detail[1])

        caller.f_trace = trace
        sys.settrace(trace)
