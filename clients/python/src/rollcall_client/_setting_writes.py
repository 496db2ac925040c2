"""Changes of settings. The request id makes a repeat at another member safe."""

import secrets

from . import _wire as wire
from ._config import text
from ._engine import Engine
from ._errors import invalid
from ._stream import Method

_PUT = Method("/rollcall.v1.Config/Put", wire.PutConfigRequest, wire.PutConfigResponse)
_DELETE = Method("/rollcall.v1.Config/Delete", wire.DeleteConfigRequest, wire.DeleteConfigResponse)


async def put(engine: Engine, key: str, value: str, secret: bool, reason: str) -> int:
    if not isinstance(value, str):
        raise invalid("value", f"must be a string, not {type(value).__name__}")
    request = wire.PutConfigRequest(
        namespace=engine.config.namespace,
        key=text("key", key),
        value=value.encode(),
        secret=secret or None,  # False would make a secret key plain.
        reason=text("reason", reason),
        request_id=secrets.token_hex(12),
    )
    return (await engine.members.call(_PUT, request, f"set {key}", write=True)).version


async def delete(engine: Engine, key: str, reason: str) -> bool:
    request = wire.DeleteConfigRequest(
        namespace=engine.config.namespace,
        key=text("key", key),
        reason=text("reason", reason),
        request_id=secrets.token_hex(12),
    )
    return (await engine.members.call(_DELETE, request, f"delete {key}", write=True)).existed
