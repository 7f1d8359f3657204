"""How the checks wait: for an event. Only make timed judges how soon it comes."""

import os
import queue
import time

PATIENCE = 120  # s; it ends the wait for what never comes, and judges no speed
TIMED = bool(os.environ.get("TIMED"))


def within(limit):
    """How long to wait for what an idle machine does within the limit."""
    return limit if TIMED else PATIENCE


class Told:
    """Collects what a listener is told, with the time."""

    def __init__(self):
        self._events = queue.Queue()

    def add(self, value):
        self._events.put((time.monotonic(), value))

    def wait(self, limit, fits):
        """Waits for a value that fits, told from now on, and gives when that was."""
        end = time.monotonic() + limit
        last = "nothing"
        while True:
            try:
                at, value = self._events.get(timeout=max(0, end - time.monotonic()))
            except queue.Empty:
                raise TimeoutError(f"not told within {limit:.1f} s; last told: {str(last)[:300]}") from None
            if fits(value):
                return at
            last = value
