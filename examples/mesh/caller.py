"""Calls the health service of a target such as xds:///web, again and again, and prints each result."""

import sys
import time

import grpc
import grpc.experimental

# A HealthCheckResponse with the status SERVING. With generated stubs, only the channel below is needed.
SERVING = b"\x08\x01"


def main(target: str) -> None:
    # TLS if `rollcall secure` orders it for the service.
    credentials = grpc.xds_channel_credentials(grpc.experimental.insecure_channel_credentials())
    channel = grpc.secure_channel(target, credentials)
    check = channel.unary_unary("/grpc.health.v1.Health/Check")
    while True:
        try:
            print("SERVING" if check(b"", timeout=30) == SERVING else "NOT_SERVING", flush=True)
        except grpc.RpcError as error:
            print(f"failed: {error.code().name}: {error.details()}", flush=True)
        time.sleep(0.02)


if __name__ == "__main__":
    if len(sys.argv) != 2:
        sys.exit("give a target, such as xds:///web")
    main(sys.argv[1])
