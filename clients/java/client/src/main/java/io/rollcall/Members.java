package io.rollcall;

import com.google.protobuf.Empty;
import com.google.protobuf.Int32Value;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor;
import io.grpc.Status;
import io.grpc.protobuf.ProtoUtils;
import java.util.ArrayList;
import java.util.Collections;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.ThreadLocalRandom;
import java.util.concurrent.TimeUnit;
import java.util.function.Consumer;
import java.util.stream.Stream;

/** The shared connection, and the choice of its member. Confined to the loop. */
final class Members {
  static final long RESPONSE_TIMEOUT_MS = 3_000;

  /** Members remember a request id for 60 s. */
  static final long REPEAT_WRITE_MS = 45_000;

  static final long RETURN_INTERVAL_MS = 30_000;

  /** The standard health check, with messages of the same encoding: this saves a dependency. */
  static final MethodDescriptor<Empty, Int32Value> HEALTH =
      MethodDescriptor.newBuilder(
              ProtoUtils.marshaller(Empty.getDefaultInstance()),
              ProtoUtils.marshaller(Int32Value.getDefaultInstance()))
          .setType(MethodDescriptor.MethodType.UNARY)
          .setFullMethodName("grpc.health.v1.Health/Check")
          .build();

  private static final int SERVING = 1;

  record Member(String address, ManagedChannel channel) {}

  private final Loop loop;
  private final Credentials credentials;
  private final List<String> addresses = new ArrayList<>();
  private final List<String> preferred;
  private final Set<ManagedChannel> channels = new HashSet<>();
  private final Set<Runnable> returnListeners = new HashSet<>();
  private final io.grpc.Context origin = io.grpc.Context.current().fork();
  private Member current;
  private boolean closed;

  Members(Loop loop, Credentials credentials, List<String> servers, List<String> preferred) {
    this.loop = loop;
    this.credentials = credentials;
    this.preferred = preferred;
    Stream.concat(preferred.stream(), servers.stream()).distinct().forEach(addresses::add);
    addresses.forEach(credentials::checkSafe);
    Collections.shuffle(addresses.subList(0, preferred.size()));
    Collections.shuffle(addresses.subList(preferred.size(), addresses.size()));
    current = connect(addresses.get(0));
    if (!preferred.isEmpty()) {
      loop.after(RETURN_INTERVAL_MS, () -> tryPreferred(0));
    }
  }

  int size() {
    return addresses.size();
  }

  Member current() {
    return current;
  }

  /** The listeners to call after a return to a preferred member. */
  Set<Runnable> returnListeners() {
    return returnListeners;
  }

  /** Moves to the next member. A new channel reads the credentials again, and has no backoff. */
  void leave(Member member) {
    if (member == current || size() > 1 && member.address.equals(current.address)) {
      use(connect(addresses.get((addresses.indexOf(member.address) + 1) % size())));
    }
  }

  /** The pause doubles with each round of all members. */
  long backoffMs(int failures) {
    long max = Math.min(2_000, 100L << Math.min(failures / size(), 5));
    return ThreadLocalRandom.current().nextLong(max / 2, max + 1);
  }

  /**
   * Runs the task in the context that created the client, without its trace. A tracing agent would
   * otherwise add a stream and all its reconnections to the trace of the request that first needed
   * it.
   */
  void outsideOfRequests(Runnable task) {
    origin.run(() -> Spans.outside(task));
  }

  /** Starts a call, whose callbacks run on the loop. Even a regular end counts as an error. */
  <Q, R> ClientCall<Q, R> start(
      Member member,
      MethodDescriptor<Q, R> method,
      Consumer<R> onMessage,
      Consumer<RollcallException> onEnd) {
    ClientCall<Q, R> call = member.channel.newCall(method, CallOptions.DEFAULT);
    call.start(
        new ClientCall.Listener<>() {
          @Override
          public void onMessage(R message) {
            onMessage.accept(message);
            call.request(1);
          }

          @Override
          public void onClose(Status status, Metadata trailers) {
            onEnd.accept(RollcallException.of(member.address, status, trailers));
          }
        },
        credentials.headers());
    call.request(1);
    return call;
  }

  /** Makes one attempt at a unary call. Cancelling the result cancels the call. */
  <Q, R> CompletableFuture<R> call(
      Member member, MethodDescriptor<Q, R> method, Q request, long timeoutMs) {
    var result = new CompletableFuture<R>();
    ClientCall<Q, R> call = start(member, method, result::complete, result::completeExceptionally);
    call.sendMessage(request);
    call.halfClose();
    loop.unlessDone(
        result,
        timeoutMs,
        () ->
            result.completeExceptionally(
                RollcallException.unavailable("TIMEOUT", member.address + " did not respond")));
    result.exceptionally(
        error -> {
          loop.execute(() -> call.cancel("abandoned", null));
          return null;
        });
    return result;
  }

  void close() {
    closed = true;
    channels.forEach(ManagedChannel::shutdownNow);
  }

  private void use(Member member) {
    // Working streams continue on the former channel.
    current.channel.shutdown();
    current = member;
  }

  private Member connect(String address) {
    if (closed) {
      return current;
    }
    ManagedChannel channel =
        credentials
            .channelBuilder(address)
            .executor(loop)
            .offloadExecutor(loop::offload)
            .disableRetry()
            .maxInboundMessageSize(8 << 20)
            .keepAliveTime(10, TimeUnit.SECONDS)
            .keepAliveTimeout(5, TimeUnit.SECONDS)
            .build();
    channels.removeIf(ManagedChannel::isTerminated);
    channels.add(channel);
    return new Member(address, channel);
  }

  private void tryPreferred(int index) {
    loop.after(RETURN_INTERVAL_MS, () -> tryPreferred((index + 1) % preferred.size()));
    if (preferred.contains(current.address)) {
      return;
    }
    Member member = connect(addresses.get(index));
    call(member, HEALTH, Empty.getDefaultInstance(), RESPONSE_TIMEOUT_MS)
        .whenComplete(
            (status, error) -> {
              if (error == null && status.getValue() == SERVING) {
                use(member);
                List.copyOf(returnListeners).forEach(Runnable::run);
              } else {
                member.channel.shutdownNow();
              }
            });
  }
}
