"""Implements the driver side of the harness's line protocol."""

import multiprocessing
import os
import sys
import threading
import time
import traceback
from importlib.metadata import version

ADDR, USER, PASSWORD = (os.environ["NACOS_" + key] for key in ("ADDR", "USERNAME", "PASSWORD"))
NAME, PORT, WORK = os.environ["NAME"], int(os.environ["PORT"]), os.environ["WORK"]
GROUP, PEER = "DEFAULT_GROUP", NAME + "-peer"
LIMIT = 100  # seconds; shorter than the harness timeout, so that the driver can report the last value

_last = {}

# The SDK's HTTP client starts a process, which would otherwise run the driver again.
multiprocessing.set_start_method("fork")


def say(*words):
    # Use a single write, so that lines from different threads do not interleave.
    os.write(1, ("@ " + " ".join(map(str, words)) + "\n").encode())


def versions(package, *others):
    say("version", ", ".join([version(package)] + [f"{p} {version(p)}" for p in others]))


def announce():
    """Reports that the product registers as NAME, discovers PEER and listens to the config NAME."""
    say("registered", GROUP, NAME)
    say("watching", GROUP, PEER)
    say("listening", GROUP, NAME)


def _changed(word, value):
    if _last.get(word) != value:
        _last[word] = value
        say(word, value)


def instances(ports):
    _changed("instances", ",".join(map(str, sorted(ports))))


def config(content):
    _changed("config", content)


def every(seconds, action):
    """Repeats an action in a thread. Errors are only logged, because the server may be down."""

    def loop():
        while True:
            try:
                action()
            except Exception as e:
                print(repr(e), file=sys.stderr)
            time.sleep(seconds)

    threading.Thread(target=loop, daemon=True).start()


def equal(got, want):
    assert got == want, f"got {got!r}, want {want!r}"


def becomes(read, want):
    """Polls for a value, because a read may reach a different node than the preceding write."""
    deadline = time.monotonic() + LIMIT
    while (got := read()) != want and time.monotonic() < deadline:
        time.sleep(0.3)
    equal(got, want)


def unique():
    return f"{NAME}-{time.time_ns()}"


def serve(checks=None):
    """Reports that the driver is ready, and runs the checks on request until the input ends."""
    say("ready")
    # Avoid sys.stdin, because a process forked by an SDK would deadlock on its lock.
    for _ in open(0, closefd=False):
        for name, check in (checks or {}).items():
            try:
                check()
                say("ok", name)
            except Exception as e:
                traceback.print_exc()
                say("failed", f"{name}: {e!r}")
