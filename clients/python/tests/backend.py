"""An HTTP server that records its requests. The path selects the response."""

import socket
import ssl
import struct
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import unquote


class Backend(ThreadingHTTPServer):
    def __init__(self, tls: ssl.SSLContext | None = None) -> None:
        self._tls = tls
        self.connections = 0
        super().__init__(("127.0.0.1", 0), _Handler)
        self.arrivals: list[tuple[str, str, bytes]] = []
        threading.Thread(target=self.serve_forever, args=(0.01,)).start()

    def get_request(self) -> tuple[socket.socket, object]:
        connection, peer = super().get_request()
        self.connections += 1
        return self._tls.wrap_socket(connection, server_side=True) if self._tls else connection, peer


class _Handler(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True
    server: Backend

    def do_GET(self) -> None:
        body = self.rfile.read(int(self.headers.get("content-length", 0)))
        if self.headers.get("transfer-encoding"):
            body = b"".join(iter(self.rfile.readline, b"\r\n"))
        self.server.arrivals.append((self.headers["host"], self.path, body))
        if self.path.startswith("/body/"):
            self._send_body(self.path.removeprefix("/body/"))
            return
        if self.path == "/hang":
            self.rfile.read()
        if self.path in ("/hang", "/reset"):
            self.close_connection = True
            return
        to = unquote(self.path.partition("/to/")[2])
        self.send_response(307 if to else int(self.path[1:]) if self.path[1:].isdigit() else 200)
        location = f"http://{self.headers['host']}/moved" if self.path == "/308" else "/moved"
        self.send_header("Location", to or self.headers.get("move-to", location))
        self.send_header("Client-Port", str(self.client_address[1]))
        self.send_header("Content-Length", "0")
        self.end_headers()

    def _send_body(self, how: str) -> None:
        self.close_connection = True
        self.send_response(int(how) if how.isdigit() else 200)
        if "event-stream" in how:
            self.send_header("Content-Type", "Text/Event-Stream; charset=utf-8")
        self.send_header(*(("Transfer-Encoding", "chunked") if "chunked" in how else ("Content-Length", "9")))
        self.end_headers()
        self.wfile.write(b"123456789" if how == "complete" else b"2\r\nab\r\n")
        if "slow" in how:
            time.sleep(0.3)
            self.wfile.write(b"0\r\n\r\n" if "chunked" in how else b"89")
        if "endless" in how:
            with suppress(ConnectionError):
                self.rfile.read()
        elif how == "reset":
            self.connection.setsockopt(socket.SOL_SOCKET, socket.SO_LINGER, struct.pack("ii", 1, 0))
            self.connection.close()

    def do_POST(self) -> None:
        self.do_GET()

    def log_message(self, format: str, *args: object) -> None:
        pass
