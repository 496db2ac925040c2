"""The program's handle to a registered instance."""

from contextlib import suppress
from typing import Self, Unpack

from . import _limits as limits
from ._config import reject_unknown, seconds
from ._errors import ClosedError
from ._session import Session
from ._spec import InstanceChanges, wire_fields


class Registration:
    """An instance that stays registered until it retires. Leaving `with` or `async with` retires it.

    It belongs to the process that created it: in a forked child, `retire` does nothing.
    """

    def __init__(self, session: Session) -> None:
        self._session = session

    @property
    def id(self) -> str:
        """The id of the instance."""
        return self._session.spec.id

    @property
    def address(self) -> str:
        """The address that callers use."""
        return self._session.spec.endpoints[0].address

    @property
    def incarnation(self) -> int:
        """The revision of the registration. It changes when an expired registration is restored."""
        return self._session.incarnation

    @property
    def lost(self) -> bool:
        """Whether another process has taken the id or deregistered the instance. It is never taken back."""
        return self._session.lost

    def update(self, **changes: Unpack[InstanceChanges]) -> None:
        """Replaces the given fields, and keeps the others.

        Raises:
            OutcomeUnknownError: No member confirmed it in time. The client keeps trying.
            LostError: The instance is retired or lost.
        """
        reject_unknown(changes, InstanceChanges.__optional_keys__)
        self._session.engine.run(self._session.update(wire_fields(changes)))

    async def aupdate(self, **changes: Unpack[InstanceChanges]) -> None:
        """Like `update`, for asyncio."""
        reject_unknown(changes, InstanceChanges.__optional_keys__)
        await self._session.engine.arun(self._session.update(wire_fields(changes)))

    def retire(self, timeout: float = 5) -> None:
        """Waits up to `timeout` seconds for callers to move away, and deregisters. Keep serving until it returns.

        Raises:
            OutcomeUnknownError: No member confirmed it. The registration expires by itself.
        """
        with suppress(ClosedError):
            self._session.engine.run(self._session.retire(seconds("timeout", timeout, 0, limits.TTL_MAX)))

    async def aretire(self, timeout: float = 5) -> None:
        """Like `retire`, for asyncio."""
        with suppress(ClosedError):
            await self._session.engine.arun(self._session.retire(seconds("timeout", timeout, 0, limits.TTL_MAX)))

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.retire()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aretire()
