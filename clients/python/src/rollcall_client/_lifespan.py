"""Registration for ASGI applications.

uvicorn's port is closed at both ends of the lifespan. So a keeper registers once the port accepts connections, and
signal handlers retire the instance before the server learns of the signal.
"""

import asyncio
import signal
import threading
from collections.abc import AsyncIterator, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from types import FrameType

from ._config import Address
from ._errors import ClosedError
from ._keeper import Keeper
from ._registration import Registration
from ._serving import is_of_event_loop, warn_of_early_stop


class Lifespan:
    """Pass it to `FastAPI(lifespan=...)`, or enter `async with lifespan(app)` in a lifespan of your own."""

    def __init__(
        self,
        register: Callable[[Sequence[Address], float], Keeper] | None,
        listen: Sequence[Address],
        retire_timeout: float,
    ) -> None:
        self._register = register
        self._listen = listen
        self._retire_timeout = retire_timeout
        self._keeper: Keeper | None = None

    @property
    def registration(self) -> Registration | None:
        """None until the instance is registered, while another worker has registered it, and under `rollcall run`."""
        return self._keeper.registration if self._keeper else None

    @asynccontextmanager
    async def __call__(self, app: object = None) -> AsyncIterator[None]:
        if self._register is None:
            yield
            return
        self._keeper = None
        stopping = asyncio.Event()
        task = asyncio.create_task(self._run(self._register, stopping))
        with _delayed_signals(stopping, task):
            try:
                yield
            finally:
                stopping.set()
                await task

    async def _run(self, register: Callable[[Sequence[Address], float], Keeper], stopping: asyncio.Event) -> None:
        with suppress(ClosedError):
            keeper = self._keeper = register(self._listen, self._retire_timeout)
            try:
                await stopping.wait()
            finally:
                await keeper.engine.arun(keeper.stop())


@contextmanager
def _delayed_signals(stopping: asyncio.Event, retired: asyncio.Task[None]) -> Iterator[None]:
    """Passes the first signal on when `retired` is done, and further ones at once."""
    loop = asyncio.get_running_loop()
    former: dict[int, Callable[[int, FrameType | None], object]] = {}
    signals = 0

    def retire_first(number: int) -> None:
        stopping.set()
        retired.add_done_callback(lambda _: signals == 1 and former[number](number, None))

    def handle(number: int, frame: FrameType | None) -> None:
        nonlocal signals
        signals += 1
        if signals > 1 or retired.done():
            former[number](number, frame)
        else:
            loop.call_soon_threadsafe(retire_first, number)

    if threading.current_thread() is threading.main_thread():
        if is_of_event_loop(signal.getsignal(signal.SIGTERM)):
            warn_of_early_stop()
        for number in (signal.SIGINT, signal.SIGTERM):
            if callable(handler := signal.getsignal(number)):
                former[number] = handler
                signal.signal(number, handle)
    try:
        yield
    finally:
        for replaced, original in former.items():
            if signal.getsignal(replaced) is handle:
                signal.signal(replaced, original)
