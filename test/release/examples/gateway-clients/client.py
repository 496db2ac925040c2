"""Calls each method of the service in chatty-service.ts, and prints all that it learns: a line for each call."""

import json
import sys
import threading

import grpc

channel = grpc.insecure_channel(sys.argv[1], options=[("grpc.default_authority", "greeter")])


def tell(*facts):
    print(json.dumps(facts), flush=True)


def metadata(entries):
    return sorted([key, repr(value)] for key, value in entries or () if key != "date")


def finish(name, call, answers):
    tell(
        name,
        str(call.code()),
        call.details(),
        answers,
        metadata(call.initial_metadata()),
        metadata(call.trailing_metadata()),
    )


def unary(name, message=b"", given=()):
    try:
        answer, call = channel.unary_unary(f"/test.Chatty/{name}").with_call(message, metadata=given)
        finish(name, call, repr(answer))
    except grpc.RpcError as error:
        finish(name, error, "")


def stream(name, *messages):
    call = channel.stream_stream(f"/test.Chatty/{name}")(iter(messages))
    finish(name, call, [repr(answer) for answer in call])


unary("Echo", b"hello", (("x-twice", "a"), ("x-twice", "b")))
unary("Fail")
unary("Missing")
stream("Count", bytes([3]))
stream("Sum", bytes([1]), bytes([2]))
stream("Chat", b"one", b"two")
try:
    channel.unary_unary("/test.Chatty/Hang")(b"", timeout=0.3)
except grpc.RpcError as error:
    tell("Hang", str(error.code()))
hanging = channel.unary_unary("/test.Chatty/Hang").future(b"")
# The test writes a line when the call is under way.
threading.Thread(target=lambda: (sys.stdin.readline(), hanging.cancel())).start()
try:
    hanging.result()
except grpc.RpcError, grpc.FutureCancelledError:
    tell("Hang", str(hanging.code()))
