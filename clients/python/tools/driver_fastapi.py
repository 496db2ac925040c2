"""The scenario driver for the asyncio API, with httpx. Each registration is a FastAPI application under uvicorn."""

import asyncio
import json
import socket
import sys
import threading

import driver_protocol as protocol
import httpx
import uvicorn
from driver_protocol import Json
from fastapi import FastAPI

from rollcall_client import Client, Lifespan, Lock, Settings


class Application:
    """Runs on a thread, so that several do not compete for the signals. The registered port belongs to the runner."""

    def __init__(self, lifespan: Lifespan, listener: socket.socket) -> None:
        config = uvicorn.Config(FastAPI(lifespan=lifespan), log_level="warning")
        self._server = uvicorn.Server(config)
        self._thread = threading.Thread(target=self._server.run, args=([listener],), daemon=True)
        self._thread.start()

    async def stop(self) -> None:
        self._server.should_exit = True
        await asyncio.to_thread(self._thread.join)


class Driver:
    async def connect(self, _: Json) -> None:
        self.client = Client()
        self.applications: dict[tuple[str, str], Application] = {}
        self.http: dict[tuple[str, ...], httpx.AsyncClient] = {}
        self.views: dict[str, Settings[dict[str, str]]] = {}
        self.locks: dict[str, Lock] = {}

    async def register(self, args: Json) -> Json:
        listener = socket.create_server(("127.0.0.1", 0))
        listen = f"127.0.0.1:{listener.getsockname()[1]}"
        lifespan = self.client.lifespan(listen=listen, **protocol.instance_options(args))
        application = Application(lifespan, listener)
        try:
            async with asyncio.timeout(30):
                while lifespan.registration is None:
                    await asyncio.sleep(0.02)
        except TimeoutError:
            await application.stop()
            raise
        self.applications[args["service"], args["id"]] = application
        return {"incarnation": lifespan.registration.incarnation}

    async def retire(self, args: Json) -> None:
        await self.applications.pop((args["service"], args["id"])).stop()

    async def call(self, args: Json) -> Json:
        tags = protocol.tags(args)
        if tags not in self.http:
            self.http[tags] = httpx.AsyncClient(transport=self.client.async_transport(tags=tags))
        response = await self.http[tags].request(**protocol.request_options(args))
        return {"status": response.status_code, "body": response.text}

    async def pick(self, args: Json) -> Json:
        return protocol.picked(await self.client.apick(args["service"], tags=protocol.tags(args)), args)

    async def settings(self, args: Json) -> Json:
        prefix = args["prefix"]
        if prefix not in self.views:
            self.views[prefix] = await self.client.asettings(prefix, **protocol.settings_options(prefix))
        return {"values": self.views[prefix].get()}

    async def lock(self, args: Json) -> Json:
        lock = self.locks[args["name"]] = await self.client.lock(args["name"], **protocol.lock_options(args)).aacquire()
        return {"fence": lock.fence}

    async def unlock(self, args: Json) -> None:
        await self.locks.pop(args["name"]).arelease()

    async def close(self, _: Json) -> None:
        await asyncio.gather(*(application.stop() for application in self.applications.values()))
        await asyncio.gather(*(http.aclose() for http in self.http.values()))
        await self.client.aclose()


async def main() -> None:
    driver = Driver()

    async def respond(request: Json) -> None:
        with protocol.responding(request) as result:
            result.update(await getattr(driver, request["op"])(request["args"]) or {})

    async with asyncio.TaskGroup() as tasks:
        while line := await asyncio.to_thread(sys.stdin.readline):
            tasks.create_task(respond(json.loads(line)))


if __name__ == "__main__":
    asyncio.run(main())
