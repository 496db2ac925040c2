"""What the applications share. It uses the client at import, which some servers run before they fork."""

import os

import httpx
import requests

from rollcall_client import Client

port = int(os.environ["PORT"])
client = Client()
settings = client.settings("shop/")
http = httpx.Client(transport=client.transport(), timeout=60)
session = requests.Session()
session.mount("http://", client.adapter())
session.get("http://back/", timeout=60)


def greet(caller: httpx.Client | requests.Session) -> str:
    return f"{settings.get()['greeting']} {caller.get('http://back/', timeout=60).text}"
