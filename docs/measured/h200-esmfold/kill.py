"""Kills the agent of card 0 with SIGKILL while its run holds the card, three times, and looks at what stays. The argument is dev's --data-dir. Needs psutil."""

import subprocess
import sys
import time

import psutil


def used():
    """MiB in use on card 0."""
    return int(subprocess.check_output(["nvidia-smi", "-i", "0", "--query-gpu=memory.used", "--format=csv,noheader,nounits"], text=True))


def find_agent(folder: str) -> "psutil.Process | None":
    """The agent that works in this folder."""
    for process in psutil.process_iter(["cmdline"]):
        command = process.info["cmdline"] or []
        if command[1:2] == ["agent"] and folder in command:
            return process
    return None


before = used()
for number, held in enumerate((2500, 6000, 9500), 1):
    deadline = time.monotonic() + 90
    while not (agent := find_agent(sys.argv[1] + "/agent-0")) or used() - before < held:
        if time.monotonic() > deadline:
            sys.exit(f"kill {number}: no run held {held} MiB")
        time.sleep(0.02)
    tree, at = {p.pid for p in agent.children(recursive=True)}, used() - before
    agent.kill()
    began, gone, free = time.monotonic(), None, None
    while time.monotonic() < began + 30 and (gone is None or free is None):
        live = {p.pid for p in psutil.process_iter(["status"]) if p.info["status"] != psutil.STATUS_ZOMBIE}
        now = time.monotonic() - began
        gone = now if gone is None and not tree & live else gone
        free = now if free is None and used() <= before else free
        time.sleep(0.02)
    print(f"kill {number}: the run held {at} MiB; {len(tree)} processes gone after {gone} s, the memory free after {free} s", flush=True)
