"""Follows the screens for each job of jobs_quota.py without a GPU: rehearse.py FLEETCTL.

The printed lines really run, but a stand-in for the job only reports the cap that reaches it.
This tests the check, not the advice.
"""
from __future__ import annotations

import contextlib
import pathlib
import re
import subprocess
import sys
import tempfile
from collections.abc import Iterator

import check
import jobs_quota
from harness import MIB, Context, Result


class Rehearsal(Context):
    cap_mib = 0

    def shell(self, script: str) -> subprocess.CompletedProcess[str]:
        """Runs the launcher with printenv for a job, and fails the job so that nothing counts as fitting."""
        done = super().shell(re.sub(r"python \S*user_fold\.py.*", "printenv OOMFLEET_CAP_BYTES", script))
        self.cap_mib = int(done.stdout or 0) // MIB
        return subprocess.CompletedProcess(script, 1, "", done.stderr)

    @contextlib.contextmanager
    def ballast(self, usable_mib: int) -> Iterator[None]:
        yield


def main() -> int:
    wrong = 0
    with tempfile.TemporaryDirectory() as scratch:
        real = check.make_context(sys.argv[1], pathlib.Path(scratch))
        ctx = Rehearsal(real.fleetctl, real.scratch)
        for job in jobs_quota.jobs(ctx):
            result = job.run()
            assert isinstance(result, Result)
            expected = 0 if job.name == "--format env" else result.cap_mib  # it prints no cap without a card
            print(f"{result.name}: printed {result.cap_mib} MiB, in force {ctx.cap_mib}, of {job.gpu_mib} set aside")
            wrong += ctx.cap_mib != expected or not 0 < result.cap_mib < job.gpu_mib
    return int(wrong > 0)


if __name__ == "__main__":
    sys.exit(main())
