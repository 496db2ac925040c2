"""Compares sequential httpx calls through the library with calls to a fixed URL."""

import argparse
import json
import time

import httpx

from rollcall_client import Client


def measure(http: httpx.Client, url: str, calls: int) -> float:
    started = time.perf_counter()
    for _ in range(calls):
        http.get(url).raise_for_status()
    return round((time.perf_counter() - started) * 1000, 3)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("service")
    parser.add_argument("url")
    parser.add_argument("calls", type=int)
    parser.add_argument("rounds", type=int)
    options = parser.parse_args()
    with (
        Client() as client,
        httpx.Client(transport=client.transport()) as library,
        httpx.Client(transport=httpx.HTTPTransport()) as fixed,
    ):
        sides = {"libraryMs": (library, f"http://{options.service}/"), "fixedMs": (fixed, options.url)}
        for side in sides.values():
            measure(*side, min(options.calls, 200))
        for _ in range(options.rounds):
            print(json.dumps({name: measure(*side, options.calls) for name, side in sides.items()}), flush=True)


if __name__ == "__main__":
    main()
