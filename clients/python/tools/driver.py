"""The scenario driver for the synchronous API, with threads and requests."""

import json
import sys
from concurrent.futures import ThreadPoolExecutor

import driver_protocol as protocol
import requests
from driver_protocol import Json

from rollcall_client import Client, Lock, Registration, Settings


class Driver:
    def connect(self, _: Json) -> None:
        self.client = Client()
        self.registrations: dict[tuple[str, str], Registration] = {}
        self.sessions: dict[tuple[str, ...], requests.Session] = {}
        self.views: dict[str, Settings[dict[str, str]]] = {}
        self.locks: dict[str, Lock] = {}

    def register(self, args: Json) -> Json:
        registration = self.client.register(**protocol.instance_options(args))
        self.registrations[args["service"], args["id"]] = registration
        return {"incarnation": registration.incarnation}

    def retire(self, args: Json) -> None:
        self.registrations.pop((args["service"], args["id"])).retire()

    def call(self, args: Json) -> Json:
        tags = protocol.tags(args)
        if tags not in self.sessions:
            session = requests.Session()
            session.trust_env = False
            session.mount("http://", self.client.adapter(tags=tags))
            self.sessions[tags] = session
        response = self.sessions[tags].request(**protocol.request_options(args))
        return {"status": response.status_code, "body": response.text}

    def pick(self, args: Json) -> Json:
        return protocol.picked(self.client.pick(args["service"], tags=protocol.tags(args)), args)

    def settings(self, args: Json) -> Json:
        prefix = args["prefix"]
        if prefix not in self.views:
            self.views[prefix] = self.client.settings(prefix, **protocol.settings_options(prefix))
        return {"values": self.views[prefix].get()}

    def lock(self, args: Json) -> Json:
        lock = self.locks[args["name"]] = self.client.lock(args["name"], **protocol.lock_options(args)).acquire()
        return {"fence": lock.fence}

    def unlock(self, args: Json) -> None:
        self.locks.pop(args["name"]).release()

    def close(self, _: Json) -> None:
        self.client.close()


def main() -> None:
    driver = Driver()

    def respond(request: Json) -> None:
        with protocol.responding(request) as result:
            result.update(getattr(driver, request["op"])(request["args"]) or {})

    with ThreadPoolExecutor(128) as pool:
        for line in sys.stdin:
            pool.submit(respond, json.loads(line))


if __name__ == "__main__":
    main()
