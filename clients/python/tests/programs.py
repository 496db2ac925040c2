"""Programs that need a process of their own, for forks and signals."""

import asyncio
import gc
import logging
import os
import socket
import sys
import threading
import time
from collections.abc import AsyncIterator
from unittest import mock

from rollcall_client import Client
from rollcall_client import _limits as limits
from rollcall_client._workers import Workers


def calls_and_closes(client: Client) -> None:
    limits.FIRST_REPORT = limits.LAST_REPORT_TIMEOUT = 600
    client.pick("web").done(failed=True)


def calls_and_exits(_: Client) -> None:
    calls_and_closes(Client(sys.argv[2:], timeout=60))
    # The child inherits the call, but must not report it.
    if os.fork():
        os.wait()


def fork(client: Client) -> None:
    import httpx
    import requests

    registration = client.register("web", 80, ttl=3600)
    lock = client.lock("report", ttl=3600).acquire()
    settings = client.settings("shop/")
    http, session = httpx.Client(transport=client.transport(), timeout=60), requests.Session()
    session.mount("http://", client.adapter())

    def connections() -> set[str]:
        return {each.get("http://web/").headers["client-port"] for each in (http, session)}

    of_parent = connections()
    if os.fork() == 0:
        assert settings.get() == {"reader": "child"}
        assert not connections() & of_parent
        (feed,) = client._core.engine().follower.feeds.values()
        assert feed.take_counts()["v0"]["a"].calls == 2  # The parent reports its own.
        assert not lock.held
        lock.release()
        registration.retire()
        gc.collect()
        return
    assert os.wait()[1] == 0
    assert connections() == of_parent
    assert lock.held
    registration.retire()


def fork_in_outage(client: Client) -> None:
    limits.RESUME_WAIT = 0
    settings = client.settings("shop/")
    client.pick("web")
    if os.fork() == 0:
        assert (client.pick("web").target.id, settings.get()) == ("a", {"reader": "parent"})
    else:
        assert os.wait()[1] == 0


def greenlets(client: Client) -> None:
    import gevent

    hubs = []
    handler = mock.Mock(level=0, handle=lambda _: hubs.append(gevent.get_hub()))
    logging.getLogger("rollcall_client").addHandler(handler)
    logging.getLogger("rollcall_client").setLevel("DEBUG")

    # The member responds only when it has both requests, so neither wait may block the other.
    hub = gevent.spawn(client.settings, "shop/", parse=lambda _: gevent.get_hub())
    assert client.pick("web").target.id == "a"
    assert hub.get().get() is gevent.get_hub()
    assert hubs == [gevent.get_hub()]
    asyncio.run(asyncio.sleep(0))  # Fails if it sees a running loop, like Django's queries.


def serve(client: Client) -> None:
    import uvicorn
    from fastapi import FastAPI

    listener = socket.socket()
    listener.bind(("127.0.0.1", 0))
    lifespan = client.lifespan("web", listener.getsockname()[1], address="127.0.0.1", ttl=3600, retire_timeout=600)
    app = FastAPI(lifespan=lifespan)
    app.get("/registered")(lambda: lifespan.registration is not None)
    server = uvicorn.Server(uvicorn.Config(app, log_level="warning"))
    app.get("/stopping")(lambda: server.should_exit)
    server.run([listener])


def serve_without_lifespan(client: Client) -> None:
    """Like Django's asgi.py, which uvicorn loads before it sets its signal handlers."""
    import uvicorn
    from fastapi import FastAPI

    listener = socket.socket()
    listener.bind(("127.0.0.1", 0))
    serving = client.register_server(
        "web", listener.getsockname()[1], address="127.0.0.1", ttl=3600, retire_timeout=600
    )
    app = FastAPI()
    app.get("/registered")(lambda: serving.registration is not None)
    server = uvicorn.Server(uvicorn.Config(app, log_level="warning", lifespan="off"))
    app.get("/stopping")(lambda: server.should_exit)
    server.run([listener])


def aiohttp_with_lifespan(client: Client) -> None:
    from aiohttp import web

    listener = socket.create_server(("127.0.0.1", 0))

    async def registered(app: web.Application) -> AsyncIterator[None]:
        async with client.lifespan("web", listener.getsockname()[1])(app):
            yield

    app = web.Application()
    app.cleanup_ctx.append(registered)
    web.run_app(app, sock=listener)


def aiohttp_without_lifespan(client: Client) -> None:
    from aiohttp import web

    listener = socket.socket()
    listener.bind(("127.0.0.1", 0))
    limits.HANDLER_CHECK = 0
    client.register_server("web", listener.getsockname()[1])
    web.run_app(web.Application(), sock=listener)


def worker(client: Client) -> None:
    """Its standard input is the shared socket."""
    listener = socket.socket(fileno=0)
    lead = Workers.lead
    handles_signals = threading.Event()

    def announcing(workers: Workers) -> bool:
        handles_signals.wait()  # The background thread starts before the handlers are set.
        print("joined", flush=True)
        return lead(workers)

    with mock.patch.object(Workers, "lead", announcing):
        client.register_server("web", listener.getsockname()[1], address="127.0.0.1", ttl=3600, retire_timeout=600)
        handles_signals.set()
        while True:
            time.sleep(0.1)


def without_server(client: Client) -> None:
    """The port is that of another process."""
    from fastapi import FastAPI
    from fastapi.testclient import TestClient

    limits.LISTEN_WARNING = 0
    with TestClient(FastAPI(lifespan=client.lifespan("web", int(sys.argv[2].partition(":")[2])))):
        time.sleep(60)


def behind_proxy(client: Client) -> None:
    with socket.create_server(("127.0.0.1", 0)):
        client.register_server("web", int(sys.argv[2].partition(":")[2]))
        time.sleep(60)


def under_pytest(client: Client) -> None:
    """The listener may be a debugger's. The variables of pytest are inherited."""
    __import__("pytest")
    limits.LISTEN_WARNING = 0
    behind_proxy(client)


if __name__ == "__main__":
    limits.RESPONSE_TIMEOUT = limits.FOLLOW_SILENCE = limits.SETTINGS_SILENCE = limits.STALE_AFTER = 600
    limits.RESUME_WAIT = limits.STOP_GRACE = limits.CONNECT_TIMEOUT = 60
    with Client(sys.argv[2:], timeout=60) as client:
        globals()[sys.argv[1]](client)
