"""Usage: names.py serve NAME PORT, or names.py call TARGET. The server responds with its name."""

import sys
import time
from concurrent.futures import ThreadPoolExecutor

import grpc


def serve(name: str, port: str) -> None:
    method = grpc.unary_unary_rpc_method_handler(lambda _request, _context: name.encode())
    server = grpc.server(ThreadPoolExecutor(), [grpc.method_handlers_generic_handler("Names", {"Get": method})])
    server.add_insecure_port(f"0.0.0.0:{port}")
    server.start()
    print("ready", flush=True)
    server.wait_for_termination()


def call(target: str) -> None:
    if target.startswith("xds:"):
        channel = grpc.insecure_channel(target)
    else:
        channel = grpc.insecure_channel("127.0.0.1:80", [("grpc.default_authority", target)])
    get = channel.unary_unary("/Names/Get")
    for _ in range(10_000):
        try:
            print("called", get(b"", timeout=30).decode(), flush=True)
        except grpc.RpcError as error:
            print("call failed:", error.details(), flush=True)
        time.sleep(0.1)


if sys.argv[1] == "serve":
    serve(*sys.argv[2:])
else:
    call(sys.argv[2])
