"""The public entry point."""

from __future__ import annotations

import asyncio
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING, Any, Self, Unpack, overload

from . import _limits as limits
from . import _setting_writes as setting_writes
from ._callbacks import listener
from ._config import (
    LOCAL_SERVERS,
    Address,
    Config,
    FilterOptions,
    HttpOptions,
    QueryOptions,
    addresses,
    flag,
    seconds,
    text,
)
from ._credentials import StrPath, Tls, Token, option
from ._engine import Core
from ._errors import LostError, invalid
from ._feed import Pick
from ._http import Services
from ._identity import Identity
from ._instance_watch import InstanceWatch
from ._instances import Instance, discover
from ._keeper import Keeper
from ._lifespan import Lifespan
from ._lock import Lock
from ._registration import Registration
from ._serving import Serving
from ._session import Session
from ._settings import Settings
from ._spec import InstanceOptions, describe

if TYPE_CHECKING:
    from requests.adapters import BaseAdapter

    from .aiohttp import Middleware
    from .httpx import AsyncBase, AsyncTransport, Base, Transport
    from .requests import Adapter

OnLost = Callable[[LostError], object]
OnInstances = Callable[[list[Instance]], object]
OnError = Callable[[Exception], object]


class Client:
    """A connection to a Rollcall cluster. Create one for the whole program; it connects on first use.

    Threads, event loops and forked children may share it. Each method that waits has an asyncio form with the prefix
    `a`. Callbacks run on a background thread; those given to an asyncio form run on its event loop, and may be async.

    Args:
        servers: `host:port` of the members. Default: ROLLCALL_SERVER, or else the members on this machine.
        preferred_servers: Members to use while they work. Default without `servers`: ROLLCALL_PREFERRED_SERVER.
        namespace: Default: ROLLCALL_NAMESPACE, or else `default`.
        service: The program's name on the map. Default: ROLLCALL_SERVICE, or else its first registered service.
        id: Its instance id, for registrations and gradual releases of settings. Default: ROLLCALL_ID.
        zone: Its zone, whose instances it prefers. Default: ROLLCALL_ZONE.
        cache: A directory from which it starts while no member responds. Default: ROLLCALL_CACHE.
        timeout: Seconds to wait for the members, with all retries.
        pass_over_slow: Give most calls of a much slower instance to the others. Default: ROLLCALL_PASS_OVER_SLOW,
            or else true.
        tls: Use TLS even without `ca` or `certificate`, with the system's certificate authorities.
        ca: The certificate authority of the members, as a path or PEM text. Default: ROLLCALL_CA.
        certificate: Default: ROLLCALL_CERTIFICATE.
        key: Default: ROLLCALL_KEY.
        token: Default: ROLLCALL_TOKEN.
        token_file: Default: ROLLCALL_TOKEN_FILE.
        identity: The path of the certificate for calls to services that have a rule. Default: ROLLCALL_IDENTITY.
        identity_key: The path of its key. Default: the same file, or ROLLCALL_IDENTITY_KEY for ROLLCALL_IDENTITY.
        identity_roots: The path of the roots that verify those services. Default: ROLLCALL_IDENTITY_ROOTS.
    """

    def __init__(
        self,
        servers: str | Sequence[str] | None = None,
        *,
        preferred_servers: str | Sequence[str] | None = None,
        namespace: str | None = None,
        service: str | None = None,
        id: str | None = None,
        zone: str | None = None,
        cache: StrPath | None = None,
        timeout: float = 10,
        pass_over_slow: bool | None = None,
        tls: bool = False,
        ca: StrPath | None = None,
        certificate: StrPath | None = None,
        key: StrPath | None = None,
        token: str | None = None,
        token_file: StrPath | None = None,
        identity: StrPath | None = None,
        identity_key: StrPath | None = None,
        identity_roots: StrPath | None = None,
    ) -> None:
        if servers is None:
            members = addresses("ROLLCALL_SERVER", option(None, "SERVER") or LOCAL_SERVERS)
            if preferred_servers is None:
                preferred_servers = option(None, "PREFERRED_SERVER")
        else:
            members = addresses("servers", servers)
        pems = option(ca, "CA"), option(certificate, "CERTIFICATE"), option(key, "KEY")
        # `rollcall watch` sets ROLLCALL_SERVICE to the watched service.
        if service is None and not option(None, "REVISION"):
            service = option(None, "SERVICE")
        config = Config(
            servers=members,
            preferred=addresses("preferred_servers", preferred_servers) if preferred_servers else [],
            namespace=text("namespace", option(namespace, "NAMESPACE") or "default"),
            service=text("service", service) if service else "",
            id=text("id", option(id, "ID")),
            zone=text("zone", option(zone, "ZONE")),
            cache=option(cache, "CACHE"),
            timeout=seconds("timeout", timeout, 0.001, 600),
            pass_over_slow=flag("pass_over_slow", pass_over_slow),
            tls=Tls(*pems) if tls or any(pems) else None,
            token=Token(token, token_file),
            identity=Identity(identity, identity_key, identity_roots),
        )
        self._core = Core(config)

    def register(
        self, service: str, port: int, *, on_lost: OnLost | None = None, **options: Unpack[InstanceOptions]
    ) -> Registration:
        """Registers an instance, and keeps it registered. Call it once the port accepts connections.

        `on_lost` is called if another process takes the id or deregisters the instance.
        """
        spec, ttl = describe(self._core.config, service, port, options)
        session = Session(self._core.engine(), spec, ttl, listener("on_lost", on_lost, None))
        with _on_failure(partial(session.engine.soon, session.abandon)):
            session.engine.run(session.start())
        return Registration(session)

    async def aregister(
        self, service: str, port: int, *, on_lost: OnLost | None = None, **options: Unpack[InstanceOptions]
    ) -> Registration:
        """Like `register`, for asyncio."""
        spec, ttl = describe(self._core.config, service, port, options)
        session = Session(self._core.engine(), spec, ttl, listener("on_lost", on_lost, asyncio.get_running_loop()))
        with _on_failure(partial(session.engine.soon, session.abandon)):
            await session.engine.arun(session.start())
        return Registration(session)

    def lifespan(
        self,
        service: str,
        port: int,
        *,
        listen: str | None = None,
        retire_timeout: float = 5,
        on_lost: OnLost | None = None,
        **options: Unpack[InstanceOptions],
    ) -> Lifespan:
        """Returns a lifespan for FastAPI or Starlette under uvicorn.

        It registers once this process serves the port, and on SIGTERM or SIGINT retires before the port closes. Under
        `rollcall run`, it registers nothing. `listen` is the server's own `host:port`, if callers use another one.
        """
        spec, ttl = describe(self._core.config, service, port, options)

        def register(listen: Sequence[Address], retire_timeout: float) -> Keeper:
            notify = listener("on_lost", on_lost, asyncio.get_running_loop())
            return Keeper(self._core.engine(), spec, ttl, notify, listen, retire_timeout)

        if on_lost is not None and not callable(on_lost):
            raise invalid("on_lost", "must be a function")
        return Lifespan(None if option(None, "RUN") else register, *_server_options(listen, retire_timeout))

    def register_server(
        self,
        service: str,
        port: int,
        *,
        listen: str | None = None,
        retire_timeout: float = 5,
        on_lost: OnLost | None = None,
        **options: Unpack[InstanceOptions],
    ) -> Serving:
        """Like `lifespan`, for WSGI and other servers. It returns at once.

        Call it on the main thread, before the server listens or after it has set its signal handlers: for gunicorn,
        in `when_ready`, and for Django under uvicorn, in `asgi.py`.
        """
        spec, ttl = describe(self._core.config, service, port, options)
        notify, server = listener("on_lost", on_lost, None), _server_options(listen, retire_timeout)
        return Serving(None if option(None, "RUN") else Keeper(self._core.engine(), spec, ttl, notify, *server))

    def transport(
        self, base: Base | None = None, *, services: Sequence[str] = (), **options: Unpack[HttpOptions]
    ) -> Transport:
        """Returns a transport for httpx or httpx2, with which `http://orders/` calls an instance of `orders`.

        A host is a service if it has neither a dot nor a port; list services with a dot in `services`. `base` sends
        the requests, and has the options for TLS and pooling. It is a transport, or a function that creates one.
        """
        from .httpx import Transport

        return Transport(Services(self._core, services, options), base)

    def async_transport(
        self, base: AsyncBase | None = None, *, services: Sequence[str] = (), **options: Unpack[HttpOptions]
    ) -> AsyncTransport:
        """Like `transport`, for `httpx.AsyncClient`."""
        from .httpx import AsyncTransport

        return AsyncTransport(Services(self._core, services, options), base)

    def adapter(
        self, base: BaseAdapter | None = None, *, services: Sequence[str] = (), **options: Unpack[HttpOptions]
    ) -> Adapter:
        """Like `transport`, for requests. Mount it for both `http://` and `https://`."""
        from .requests import Adapter

        return Adapter(Services(self._core, services, options), base)

    def middleware(self, *, services: Sequence[str] = (), **options: Unpack[HttpOptions]) -> Middleware:
        """Like `transport`, for aiohttp: `ClientSession(middlewares=[client.middleware()])`."""
        from .aiohttp import Middleware

        return Middleware(Services(self._core, services, options))

    def pick(self, service: str, **options: Unpack[QueryOptions]) -> Pick:
        """Picks the instance for one call of any protocol. Only the first pick of a service waits for a member.

        Raises:
            NoInstanceError: The service has no callable instance.
            AccessError: The service accepts only callers with an identity, and the program has none.
        """
        query, engine = self._core.config.query(options), self._core.engine()
        return Pick(engine.follower.known(service, query) or engine.run(engine.follower.first(service, query)))

    async def apick(self, service: str, **options: Unpack[QueryOptions]) -> Pick:
        """Like `pick`, for asyncio."""
        query, engine = self._core.config.query(options), self._core.engine()
        return Pick(engine.follower.known(service, query) or await engine.arun(engine.follower.first(service, query)))

    def instances(self, service: str, **options: Unpack[FilterOptions]) -> list[Instance]:
        """Requests the registered instances from a member, callable or not. To call one, use `pick`."""
        engine = self._core.engine()
        return engine.run(discover(engine.members, service, engine.config.filter(options)))

    async def ainstances(self, service: str, **options: Unpack[FilterOptions]) -> list[Instance]:
        """Like `instances`, for asyncio."""
        engine = self._core.engine()
        return await engine.arun(discover(engine.members, service, engine.config.filter(options)))

    def watch(
        self, service: str, *, on_change: OnInstances | None = None, **options: Unpack[FilterOptions]
    ) -> InstanceWatch:
        """Reads the registered instances, and follows their changes. Later lists go to `on_change`."""
        notify = listener("on_change", on_change, None)
        watch = InstanceWatch(self._core, service, self._core.config.filter(options), notify)
        with _on_failure(watch.close):
            self._core.engine().run(watch._start())
        return watch

    async def awatch(
        self, service: str, *, on_change: OnInstances | None = None, **options: Unpack[FilterOptions]
    ) -> InstanceWatch:
        """Like `watch`, for asyncio."""
        notify = listener("on_change", on_change, asyncio.get_running_loop())
        watch = InstanceWatch(self._core, service, self._core.config.filter(options), notify)
        with _on_failure(watch.close):
            await self._core.engine().arun(watch._start())
        return watch

    @overload
    def settings(
        self,
        prefix: str,
        *,
        on_change: Callable[[dict[str, str]], object] | None = None,
        on_error: OnError | None = None,
    ) -> Settings[dict[str, str]]: ...

    @overload
    def settings[T](
        self,
        prefix: str,
        *,
        parse: Callable[[dict[str, str]], T],
        on_change: Callable[[T], object] | None = None,
        on_error: OnError | None = None,
    ) -> Settings[T]: ...

    def settings(
        self,
        prefix: str,
        *,
        parse: Callable[[dict[str, str]], Any] = dict,
        on_change: Callable[[Any], object] | None = None,
        on_error: OnError | None = None,
    ) -> Settings[Any]:
        """Reads the keys under a prefix, and follows their changes.

        `parse` gets the values by key, without the prefix. If it rejects the first values, this method raises its
        exception. Later exceptions go to `on_error`, and later values to `on_change`.
        """
        callbacks = listener("on_change", on_change, None), listener("on_error", on_error, None)
        settings = Settings(self._core, prefix, parse, *callbacks)
        with _on_failure(settings.close):
            self._core.engine().run(settings._start())
        return settings

    @overload
    async def asettings(
        self,
        prefix: str,
        *,
        on_change: Callable[[dict[str, str]], object] | None = None,
        on_error: OnError | None = None,
    ) -> Settings[dict[str, str]]: ...

    @overload
    async def asettings[T](
        self,
        prefix: str,
        *,
        parse: Callable[[dict[str, str]], T],
        on_change: Callable[[T], object] | None = None,
        on_error: OnError | None = None,
    ) -> Settings[T]: ...

    async def asettings(
        self,
        prefix: str,
        *,
        parse: Callable[[dict[str, str]], Any] = dict,
        on_change: Callable[[Any], object] | None = None,
        on_error: OnError | None = None,
    ) -> Settings[Any]:
        """Like `settings`, for asyncio."""
        loop = asyncio.get_running_loop()
        callbacks = listener("on_change", on_change, loop), listener("on_error", on_error, loop)
        settings = Settings(self._core, prefix, parse, *callbacks)
        with _on_failure(settings.close):
            await self._core.engine().arun(settings._start())
        return settings

    def put_setting(self, key: str, value: str, *, secret: bool = False, reason: str = "") -> int:
        """Writes a setting, and returns its version. A secret key stays secret."""
        engine = self._core.engine()
        return engine.run(setting_writes.put(engine, key, value, secret, reason))

    async def aput_setting(self, key: str, value: str, *, secret: bool = False, reason: str = "") -> int:
        """Like `put_setting`, for asyncio."""
        engine = self._core.engine()
        return await engine.arun(setting_writes.put(engine, key, value, secret, reason))

    def delete_setting(self, key: str, *, reason: str = "") -> bool:
        """Deletes a setting, and returns whether it existed."""
        engine = self._core.engine()
        return engine.run(setting_writes.delete(engine, key, reason))

    async def adelete_setting(self, key: str, *, reason: str = "") -> bool:
        """Like `delete_setting`, for asyncio."""
        engine = self._core.engine()
        return await engine.arun(setting_writes.delete(engine, key, reason))

    def lock(
        self, name: str, *, ttl: float = 15, wait: float | None = None, reason: str = "", on_lost: OnLost | None = None
    ) -> Lock:
        """Returns a lock, which `with` or `async with` acquires.

        Args:
            name: The same for all contenders.
            ttl: Seconds for which the lock outlives a dead holder.
            wait: Seconds to wait for another holder. None: without a limit.
            reason: Shown by `rollcall locks`.
            on_lost: Called if renewals fail, while a third of `ttl` remains.
        """
        return Lock(self._core, name, ttl, wait, reason, on_lost)

    def close(self) -> None:
        """Deregisters remaining instances at once, signals the loss of held locks, and ends all threads."""
        self._core.close()

    async def aclose(self) -> None:
        """Like `close`, for asyncio."""
        await asyncio.to_thread(self.close)

    def __enter__(self) -> Self:
        return self

    def __exit__(self, *_: object) -> None:
        self.close()

    async def __aenter__(self) -> Self:
        return self

    async def __aexit__(self, *_: object) -> None:
        await self.aclose()


def _server_options(listen: str | None, retire_timeout: float) -> tuple[list[Address], float]:
    return addresses("listen", listen) if listen else [], seconds("retire_timeout", retire_timeout, 0, limits.TTL_MAX)


@contextmanager
def _on_failure(undo: Callable[[], None]) -> Iterator[None]:
    """Runs on the caller's side, since a cancellation can arrive after the background thread has succeeded."""
    try:
        yield
    except BaseException:
        undo()
        raise
