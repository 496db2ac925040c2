"""The drivers' end of the protocol in docs/architecture/scenarios.md."""

import json
import threading
from collections.abc import Iterator
from contextlib import contextmanager
from typing import Any

from rollcall_client import Pick

Json = dict[str, Any]
_output = threading.Lock()


def emit(**line: object) -> None:
    with _output:
        print(json.dumps(line), flush=True)


@contextmanager
def responding(request: Json) -> Iterator[Json]:
    """Yields the result to fill in."""
    result: Json = {}
    try:
        yield result
    except Exception as error:
        emit(id=request["id"], error={"message": repr(error), "reason": getattr(error, "reason", None)})
    else:
        emit(id=request["id"], result=result)


def tags(args: Json) -> tuple[str, ...]:
    return (args["tag"],) if args.get("tag") else ()


def instance_options(args: Json) -> Json:
    return {
        **{name: args[name] for name in ("service", "id", "address", "port", "version") if name in args},
        **_durations(args),
        "on_lost": lambda _: emit(event="lost", service=args["service"], id=args["id"]),
    }


def request_options(args: Json) -> Json:
    if args["protocol"] != "http":
        raise ValueError("this library calls only by HTTP")
    return {
        "method": args["method"],
        "url": f"http://{args['service']}/",
        "headers": args["headers"],
        **_durations(args),
    }


def settings_options(prefix: str) -> Json:
    return {
        "parse": _parse,
        "on_change": lambda values: emit(event="settings", prefix=prefix, values=values),
        "on_error": lambda _: emit(event="settings-failed", prefix=prefix),
    }


def lock_options(args: Json) -> Json:
    return {**_durations(args), "on_lost": lambda _: emit(event="lock-lost", name=args["name"])}


def picked(pick: Pick, args: Json) -> Json:
    pick.done(failed=args.get("failed", False))
    return {"id": pick.target.id, "address": pick.target.address, "port": pick.target.port}


def _durations(args: Json) -> Json:
    return {name: args[f"{name}Ms"] / 1000 for name in ("ttl", "wait", "timeout") if f"{name}Ms" in args}


def _parse(values: dict[str, str]) -> dict[str, str]:
    if "invalid" in values.values():
        raise ValueError("a value is invalid")
    return values
