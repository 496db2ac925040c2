import os

if os.getenv("PATCH_EARLY"):
    from gevent import monkey

    monkey.patch_all()

from rollcall_client import Client


def when_ready(server: object) -> None:
    Client().register_server("front", int(os.environ["PORT"]))
