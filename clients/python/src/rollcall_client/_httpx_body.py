"""Notices when the body of an httpx response breaks or is abandoned."""

from collections.abc import AsyncGenerator, AsyncIterator, Iterator
from functools import cache
from typing import Any

from ._http import Call
from ._reasons import is_cancellation


class _Body:
    def __init__(self, library: Any, call: Call, source: Any) -> None:
        self._library = library
        self._breaks = (library.NetworkError, library.RemoteProtocolError)
        self._call = call
        self._source = source

    def _failed(self, error: BaseException) -> None:
        if isinstance(error, self._breaks):
            self._call.body_broke()
        elif isinstance(error, self._library.TimeoutException) or is_cancellation(error):
            self._call.body_abandoned(not is_cancellation(error))


class SyncBody(_Body):
    def __iter__(self) -> Iterator[bytes]:
        self._call.body_awaited()
        try:
            for chunk in self._source:
                self._call.received()
                yield chunk
        except BaseException as error:
            self._failed(error)
            raise

    def close(self) -> None:
        self._call.body_closed()
        self._source.close()


class AsyncBody(_Body):
    async def __aiter__(self) -> AsyncIterator[bytes]:
        self._call.body_awaited()
        chunks = aiter(self._source)
        try:
            async for chunk in chunks:
                self._call.received()
                yield chunk
        except BaseException as error:
            self._failed(error)
            raise
        finally:
            # httpx2 closes its nested generators. httpx leaves them to the event loop, which would close them twice.
            if self._library.__name__ == "httpx2" and isinstance(chunks, AsyncGenerator):
                await chunks.aclose()

    async def aclose(self) -> None:
        self._call.body_closed()
        await self._source.aclose()


def watch_body(library: Any, call: Call, response: Any, kind: type) -> None:
    # A closed response is in memory, and a mock may return it again.
    if not response.is_closed:
        response.stream = _stream_class(library, kind)(library, call, response.stream)


@cache
def _stream_class(library: Any, kind: Any) -> Any:
    """Each library accepts only streams of its own classes."""
    return type(kind.__name__, (kind, library.SyncByteStream if kind is SyncBody else library.AsyncByteStream), {})
