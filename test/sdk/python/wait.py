"""Helpers that wait for a condition instead of a fixed duration. Only `make timed` enforces time limits."""

import os
import queue
import time

PATIENCE = 120  # seconds; ends a hung wait, and is not a performance limit
TIMED = bool(os.environ.get("TIMED"))


def within(limit):
    """Returns limit under `make timed`, and PATIENCE otherwise."""
    return limit if TIMED else PATIENCE


class Told:
    """Collects a listener's notifications with their timestamps."""

    def __init__(self):
        self._events = queue.Queue()

    def add(self, value):
        self._events.put((time.monotonic(), value))

    def wait(self, limit, fits):
        """Waits for the next matching notification, and returns its timestamp."""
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
