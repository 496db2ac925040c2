"""Starts background work in a request, and calls in every way that the library offers."""

import asyncio

import aiohttp
import httpx
import requests
from flask import Flask

from rollcall_client import Client

app = Flask(__name__)
kept: list[object] = []


async def call_concurrently(client: Client) -> None:
    async with (
        httpx.AsyncClient(transport=client.async_transport(), timeout=None) as http,
        aiohttp.ClientSession(middlewares=[client.middleware()]) as session,
    ):
        await asyncio.gather(http.get("http://python-async/"), session.get("http://python-aiohttp/"))


@app.get("/")
def handle() -> str:
    client = Client(timeout=60)

    def changed(_: object) -> None:
        client.pick("background").done()
        print("changed", flush=True)

    kept.append(client.settings("shop/", on_change=changed))
    client.pick("python-pick").done()
    asyncio.run(call_concurrently(client))
    with requests.Session() as session:
        session.mount("http://", client.adapter())
        session.get("http://python-requests/")
    with httpx.Client(transport=client.transport(), timeout=None) as http:
        return http.get("http://go/").text


app.run("127.0.0.1", 8001)
