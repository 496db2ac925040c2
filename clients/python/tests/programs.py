"""Programs that need a process of their own, for forks and signals."""

import gc
import os
import socket
import sys
import time

from rollcall_client import Client
from rollcall_client import _limits as limits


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
        deadline = time.monotonic() + 60
        while settings.get() != {"reader": "child"}:
            assert time.monotonic() < deadline
            time.sleep(0.01)
        assert not connections() & of_parent
        assert not lock.held
        lock.release()
        registration.retire()
        gc.collect()
        return
    assert os.wait()[1] == 0
    assert connections() == of_parent
    assert lock.held
    registration.retire()


def serve(client: Client) -> None:
    import uvicorn
    from fastapi import FastAPI

    listener = socket.socket()
    listener.bind(("127.0.0.1", 0))
    lifespan = client.lifespan("web", listener.getsockname()[1], ttl=3600, retire_timeout=600)
    app = FastAPI(lifespan=lifespan)
    app.get("/registered")(lambda: lifespan.registration is not None)
    server = uvicorn.Server(uvicorn.Config(app, log_level="warning"))
    app.get("/stopping")(lambda: server.should_exit)
    server.run([listener])


if __name__ == "__main__":
    limits.RESPONSE_TIMEOUT = limits.FOLLOW_SILENCE = limits.SETTINGS_SILENCE = limits.STALE_AFTER = 600
    with Client(sys.argv[2:], timeout=60) as client:
        {"fork": fork, "serve": serve}[sys.argv[1]](client)
