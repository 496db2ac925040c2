"""Registration for ASGI applications.

uvicorn's port is closed at both ends of the lifespan. So a task registers once the port accepts connections, and
signal handlers retire the instance before the server learns of the signal.
"""

import asyncio
import signal
import threading
from collections.abc import AsyncIterator, Awaitable, Callable, Iterator, Sequence
from contextlib import asynccontextmanager, contextmanager, suppress
from time import monotonic
from types import FrameType

from . import _limits as limits
from ._config import Address
from ._errors import ClosedError, RollcallError, UnavailableError
from ._registration import Registration
from ._runtime import log


class Lifespan:
    """Pass it to `FastAPI(lifespan=...)`, or enter `async with lifespan(app)` in a lifespan of your own.

    Attributes:
        registration: None until the instance is registered, and under `rollcall run`.
    """

    def __init__(
        self, register: Callable[[], Awaitable[Registration]] | None, listen: Sequence[Address], retire_timeout: float
    ) -> None:
        self.registration: Registration | None = None
        self._register = register
        self._listen = listen
        self._retire_timeout = retire_timeout

    @asynccontextmanager
    async def __call__(self, app: object = None) -> AsyncIterator[None]:
        if self._register is None:
            yield
            return
        self.registration = None
        stopping = asyncio.Event()
        task = asyncio.create_task(self._run(self._register, stopping))
        with _delayed_signals(stopping, task):
            try:
                yield
            finally:
                stopping.set()
                await task

    async def _run(self, register: Callable[[], Awaitable[Registration]], stopping: asyncio.Event) -> None:
        starting = asyncio.create_task(self._start(register))
        try:
            await stopping.wait()
        finally:
            starting.cancel()
        await asyncio.wait([starting])
        if self.registration:
            try:
                await self.registration.aretire(self._retire_timeout)
            except RollcallError as error:
                log.warning("%s", error)

    async def _start(self, register: Callable[[], Awaitable[Registration]]) -> None:
        warn_at = monotonic() + limits.LISTEN_WARNING
        while not await self._is_listening():
            if monotonic() >= warn_at:
                warn_at = monotonic() + limits.LISTEN_WARNING
                log.warning("not registered: nothing listens on %s; check `port` or set `listen`", self._listen[0])
            await asyncio.sleep(limits.BACKOFF_MIN)
        while self.registration is None:
            try:
                self.registration = await register()
            except ClosedError:
                return
            except UnavailableError as error:
                log.warning("not registered yet: %s", error)
            except RollcallError as error:
                log.error("the registration was rejected: %s", error)
                await asyncio.sleep(limits.REJECTED_RETRY)

    async def _is_listening(self) -> bool:
        for address in self._listen:
            with suppress(OSError, UnicodeError, asyncio.TimeoutError):
                _, writer = await asyncio.wait_for(asyncio.open_connection(*address), limits.CONNECT_TIMEOUT)
                writer.close()
                return True
        return False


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
