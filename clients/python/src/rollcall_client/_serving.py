"""Registration for WSGI servers, and others without a lifespan."""

import atexit
import os
import signal
import sys
import threading
from contextlib import suppress
from types import FrameType

from ._errors import ClosedError
from ._keeper import Keeper
from ._registration import Registration


class Serving:
    """A server that stays registered until SIGTERM, SIGINT or the end of the process."""

    def __init__(self, keeper: Keeper | None, /) -> None:
        self._keeper = keeper
        if keeper:
            atexit.register(self.retire)
            # uWSGI handles signals outside Python.
            if threading.current_thread() is threading.main_thread() and "uwsgi" not in sys.modules:
                for number in (signal.SIGINT, signal.SIGTERM):
                    _delay(number, keeper)

    @property
    def registration(self) -> Registration | None:
        """None until the instance is registered, while another worker has registered it, and under `rollcall run`."""
        return self._keeper.registration if self._keeper and not self._keeper.engine.inherited else None

    def retire(self) -> None:
        """Retires the instance, or leaves it to the other workers. Keep serving until it returns."""
        if self._keeper:
            with suppress(ClosedError):
                self._keeper.engine.run(self._keeper.stop())


def _delay(number: int, keeper: Keeper) -> None:
    """Restores the former handler at the first signal, and repeats the signal once the instance has retired."""
    former, engine = signal.getsignal(number), keeper.engine

    def repeat(_: object = None) -> None:
        if os.name == "posix":
            os.kill(os.getpid(), number)  # Unlike `raise_signal`, this wakes the main thread.
        else:
            signal.raise_signal(number)

    def handle(_: int, frame: FrameType | None) -> None:
        signal.signal(number, former)
        if engine.inherited or engine.stopped:
            repeat()
        else:
            engine.soon(lambda: engine.spawn(keeper.stop()).add_done_callback(repeat))

    if former not in (None, signal.SIG_IGN):
        signal.signal(number, handle)
