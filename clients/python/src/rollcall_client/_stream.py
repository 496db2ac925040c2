"""One gRPC call. This module hides grpclib, which, unlike grpcio, has no native threads and survives a fork."""

import asyncio
import ssl
from collections import deque
from contextlib import suppress
from dataclasses import dataclass
from typing import Self

import grpclib.client
from google.protobuf.message import Message
from grpclib.const import Cardinality, Status
from grpclib.encoding.base import StatusDetailsCodecBase
from grpclib.exceptions import GRPCError, StreamTerminatedError

from ._config import Address
from ._errors import RollcallError, UnavailableError, from_status
from ._runtime import Runtime, wait


@dataclass(frozen=True)
class Method[Request: Message, Response: Message]:
    path: str
    request: type[Request]
    response: type[Response]


class _RawDetails(StatusDetailsCodecBase):
    def encode(self, status: Status, message: str | None, details: bytes) -> bytes:
        return details

    def decode(self, status: Status, message: str | None, data: bytes) -> bytes:
        return data


class Connection:
    """`turn` counts the client's moves between members, so that many failed streams cause only one move."""

    def __init__(self, address: Address, tls: ssl.SSLContext | None, turn: int) -> None:
        self.address = address
        self.turn = turn
        self.channel = grpclib.client.Channel(*address, ssl=tls, status_details_codec=_RawDetails())
        self.users = 1

    def release(self) -> None:
        self.users -= 1
        if self.users == 0:
            self.channel.close()


class Stream[Request: Message, Response: Message]:
    """Runs in its own task, since grpclib cancels the tasks that use a broken call."""

    def __init__(self, runtime: Runtime, connection: Connection, method: Method[Request, Response], token: str) -> None:
        self.connection = connection
        self.connected = False
        self.heard = False
        self.completed = False
        self._outbox: asyncio.Queue[Request | None] = asyncio.Queue()
        self._inbox: deque[Response] = deque()
        self.failure: RollcallError | None = None
        self._changed = asyncio.Event()
        connection.users += 1
        self._task = runtime.spawn(self._run(method, token))
        self._task.add_done_callback(lambda _: connection.release())

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    def close(self) -> None:
        """Cancels the call, without a half-close."""
        self._task.cancel()

    def send(self, request: Request) -> None:
        self._outbox.put_nowait(request)

    def half_close(self) -> None:
        self._outbox.put_nowait(None)

    def wake(self) -> None:
        """Ends a pending `poll`."""
        self._changed.set()

    async def poll(self, timeout: float) -> Response | None:
        """Returns the next response, or None after the timeout. Raises once the call has ended."""
        if not self._inbox and not self.failure:
            self._changed.clear()
            await wait(self._changed, timeout)
        if self._inbox:
            return self._inbox.popleft()
        if self.failure:
            raise self.failure
        return None

    async def receive(self, timeout: float) -> Response:
        response = await self.poll(timeout)
        if response is None:
            raise self.silent()
        return response

    def silent(self) -> UnavailableError:
        return self.error("did not respond in time", "TIMEOUT")

    def error(self, problem: str, reason: str = "BROKEN") -> UnavailableError:
        return UnavailableError(f"{self.connection.address} {problem}", reason)

    async def _run(self, method: Method[Request, Response], token: str) -> None:
        metadata = {"authorization": f"Bearer {token}"} if token else {}
        try:
            async with self.connection.channel.request(
                method.path, Cardinality.STREAM_STREAM, method.request, method.response, metadata=metadata
            ) as call:
                await call.send_request()
                self.connected = True
                await self._exchange(call)
        except GRPCError as error:
            message = f"{self.connection.address}: {error.message or error.status.name}"
            self.failure = from_status(error.details or b"", error.status.value, message)
        except Exception as error:  # Sockets, TLS, HTTP/2 and protobuf have no common base class.
            if not self.connected:
                self.failure = self.error(
                    f"is unreachable: {str(error) or 'the TLS handshake was cut off'}", "UNREACHABLE"
                )
            else:
                self.completed = isinstance(error, _EndedError)
                hint = "" if self.heard else "; unless it has stopped, check the port and the TLS options"
                self.failure = self.error(f"ended the call: {error}{hint}")
        self._changed.set()

    async def _exchange(self, call: grpclib.client.Stream[Request, Response]) -> None:
        writer = asyncio.create_task(self._write(call))
        try:
            async for response in call:
                self.heard = True
                self._inbox.append(response)
                self._changed.set()
        finally:
            writer.cancel()
        raise _EndedError("no further response")

    async def _write(self, call: grpclib.client.Stream[Request, Response]) -> None:
        with suppress(Exception):  # The reader gets the cause.
            while (request := await self._outbox.get()) is not None:
                await call.send_message(request)
            await call.end()


class _EndedError(StreamTerminatedError):
    """Makes grpclib raise the call's status. Its usual way needs a half-close, which would end a session."""
