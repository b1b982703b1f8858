"""Writers and callers that use little CPU while a scenario waits for a timer or a process."""

import contextlib
import threading

from plans import Load
from workload import Workload

# Number of calls that follow a hurry without a pause, so that the next fault meets some in flight.
MOMENTUM = 12


class Pace(threading.Event):
    """The `over` of `Threads`. It makes them pause when they check it before each call."""

    def __init__(self, pause):
        super().__init__()
        self.pause, self.momentum, self.hurry = pause, 0, threading.Event()

    def is_set(self):
        self.momentum -= 1
        if self.momentum < 0:
            self.hurry.wait(self.pause)
        return super().is_set()

    @contextlib.contextmanager
    def hurried(self):
        self.hurry.set()
        yield
        self.momentum = MOMENTUM
        self.hurry.clear()


class PacedWorkload(Workload):
    """Writes at full speed only during `progress` and just after it."""

    def __init__(self, cluster):
        super().__init__(cluster)
        self.over = Pace(0.5)

    def progress(self, by):
        with self.over.hurried():
            super().progress(by)


class PacedLoad(Load):
    """Each client pauses before each request, except within `hurried`."""

    def __init__(self, urls, value, clients, pause=0.05):
        super().__init__(urls, value, clients)
        self.over = Pace(pause)
        self.hurried = self.over.hurried
