"""The keys under one prefix: from a watch, or at the start from a stale list or the cache."""

import asyncio
from collections.abc import Iterable
from pathlib import Path

from . import _limits as limits
from . import _wire as wire
from ._cache import is_older
from ._engine import Engine
from ._errors import RollcallError, UnavailableError
from ._members import Retries
from ._runtime import log
from ._stream import Method, Stream

_WATCH = Method("/rollcall.v1.Config/Watch", wire.WatchConfigRequest, wire.WatchConfigResponse)
_LIST = Method("/rollcall.v1.Config/List", wire.ListConfigRequest, wire.ListConfigResponse)


def cache_path(engine: Engine, prefix: str) -> Path | None:
    return engine.cache.path("settings", engine.config.namespace, prefix)


def origin_of(kept: wire.ListConfigResponse | None) -> str:
    return kept.header.cluster_id if kept is not None and kept.entries else ""


def _is_setting(entry: wire.ConfigEntry) -> bool:
    return entry.key.rpartition("/")[2] not in (".next", ".schema") and not entry.lock


class ConfigWatch:
    """Sets `changed` after new values or a rejection. Values are provisional until `live`.

    `origin` is the cluster of the settings that the program has. A new cluster does not replace them by nothing.
    """

    def __init__(self, engine: Engine, prefix: str, origin: str) -> None:
        self.changed = asyncio.Event()
        self.live = False
        self.rejection: RollcallError | None = None
        self.retries = Retries(engine.members)
        self._engine = engine
        self._prefix = prefix
        self._request = wire.WatchConfigRequest(
            namespace=engine.config.namespace, prefix=prefix, instance=engine.config.id, cluster_id=origin
        )
        self.path = cache_path(engine, prefix)
        self._entries: dict[str, wire.ConfigEntry] = {}
        self._has_new_secrets = False

    def values(self) -> dict[str, str]:
        return {
            key.removeprefix(self._prefix): entry.value.decode(errors="replace")
            for key, entry in self._entries.items()
            if _is_setting(entry)
        }

    async def run(self) -> None:
        while True:
            stream = self._engine.members.open(_WATCH, self._request)
            try:
                with stream:
                    await self._read(stream)
            except RollcallError as error:
                is_repeat = self.retries.cause is not None and self.retries.cause.reason == error.reason
                if not isinstance(error, UnavailableError) and not is_repeat:
                    self.rejection = error
                    self.changed.set()
                await asyncio.sleep(self.retries.failed(stream.connection, error))

    async def fall_back(self, cached: wire.ListConfigResponse | None) -> None:
        config = self._engine.config
        await asyncio.sleep(config.start_delay(limits.STALE_AFTER))
        if self.live:
            return
        listing = asyncio.create_task(self._list_stale(cached))
        try:
            await asyncio.wait([listing], timeout=config.start_delay(limits.CACHE_AFTER - limits.STALE_AFTER))
            if cached is not None and not listing.done() and not self.live:
                log.warning("no member responds; using the cached settings of %r, without secrets", self._prefix)
                self._offer(cached)
            if (listed := await listing) is not None:
                self._offer(cached if cached is not None and is_older(listed.header, cached.header) else listed)
        finally:
            listing.cancel()

    def _offer(self, listed: wire.ListConfigResponse) -> None:
        if not self.live:
            self._entries = {entry.key: entry for entry in listed.entries}
            self.changed.set()

    async def _list_stale(self, cached: wire.ListConfigResponse | None) -> wire.ListConfigResponse | None:
        request = wire.ListConfigRequest(
            namespace=self._request.namespace, prefix=self._prefix, consistency=wire.CONSISTENCY_STALE
        )
        listed = wire.ListConfigResponse()
        while not self.live:
            try:
                page = await self._engine.members.call(_LIST, request, "list the settings")
            except UnavailableError:
                continue
            except RollcallError:
                break  # The watch reports it.
            listed.MergeFrom(page)
            if not page.more or not page.entries:
                is_new = self._request.cluster_id not in ("", page.header.cluster_id)
                if self.live or not is_new or any(map(_is_setting, listed.entries)):
                    return listed
                log.warning("the cluster is new and lacks %r; using the cached settings, without secrets", self._prefix)
                return cached
            request.after_key, request.min_revision = page.entries[-1].key, page.header.revision
        return None

    async def _read(self, stream: Stream[wire.WatchConfigRequest, wire.WatchConfigResponse]) -> None:
        members = self._engine.members
        batch: list[wire.ConfigEntry] = []
        # A resumed watch may have nothing to send before its first progress message.
        timeout = limits.SETTINGS_SILENCE if self.live else self.retries.timeout(limits.RESPONSE_TIMEOUT)
        while not members.should_return(stream.connection):
            response = await stream.receive(timeout)
            timeout = limits.SETTINGS_SILENCE
            batch.extend(response.entries)
            if response.more:
                continue
            self._apply(response, batch)
            batch = []
            if response.header.age_ms > limits.SETTINGS_SILENCE * 1000 and len(members.addresses) > 1:
                raise stream.error("has no leader", "NO_LEADER")
            self.retries.reset()

    def _apply(self, last: wire.WatchConfigResponse, batch: list[wire.ConfigEntry]) -> None:
        replaces = last.kind in (wire.CONFIG_BATCH_KIND_SNAPSHOT, wire.CONFIG_BATCH_KIND_RESET)
        if replaces:
            self._entries, self.live = {}, True
        elif not self.live or last.kind not in (wire.CONFIG_BATCH_KIND_DELTA, wire.CONFIG_BATCH_KIND_PROGRESS):
            return
        self._request.resume_revision, self._request.cluster_id = last.to_revision, last.header.cluster_id
        for entry in batch:
            if entry.deleted:
                self._entries.pop(entry.key, None)
            else:
                self._entries[entry.key] = entry
        self._has_new_secrets |= any(entry.secret for entry in batch)
        if replaces or batch:
            self.changed.set()

    def snapshot(self) -> wire.ListConfigResponse:
        """The content for the cache file."""
        header = wire.ResponseHeader(revision=self._request.resume_revision, cluster_id=self._request.cluster_id)
        return wire.ListConfigResponse(header=header, entries=self._without_secrets(self._entries.values()))

    async def remove_cached_secrets(self) -> None:
        """Removes the keys that have become secret since they were saved."""

        def remove(cached: wire.ListConfigResponse) -> bool:
            plain = self._without_secrets(cached.entries)
            if len(plain) == len(cached.entries):
                return False
            cached.CopyFrom(wire.ListConfigResponse(header=cached.header, entries=plain))
            return True

        if self._has_new_secrets:
            self._has_new_secrets = False
            await self._engine.cache.redact(self.path, wire.ListConfigResponse, remove)

    def _without_secrets(self, entries: Iterable[wire.ConfigEntry]) -> list[wire.ConfigEntry]:
        """A gradual release counts as secret while its key is."""
        secrets = {key + suffix for key, entry in self._entries.items() if entry.secret for suffix in ("", "/.next")}
        return [each for each in entries if each.key not in secrets]
