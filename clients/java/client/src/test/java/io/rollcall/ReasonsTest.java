package io.rollcall;

import static io.rollcall.ScriptedMember.target;
import static org.junit.jupiter.api.Assertions.assertDoesNotThrow;
import static org.junit.jupiter.api.Assertions.assertEquals;

import com.google.protobuf.Empty;
import com.google.protobuf.Int32Value;
import io.grpc.CallOptions;
import io.grpc.ClientCall;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.grpc.ManagedChannel;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.Server;
import io.grpc.ServerCall;
import io.grpc.ServerServiceDefinition;
import io.grpc.Status;
import io.grpc.netty.shaded.io.grpc.netty.NettyServerBuilder;
import io.grpc.stub.ClientCalls;
import io.rollcall.v1.Target;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.net.Socket;
import java.net.SocketTimeoutException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpConnectTimeoutException;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandler;
import java.net.http.HttpResponse.BodyHandlers;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;
import java.util.concurrent.atomic.AtomicBoolean;
import java.util.function.Consumer;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class ReasonsTest extends ReasonContract {
  private static final Int32Value RESPONSE = Int32Value.of(1);

  private final List<Runnable> stops = new ArrayList<>();

  @AfterEach
  void stopGrpc() {
    stops.forEach(Runnable::run);
  }

  @Override
  protected List<Caller> callers() {
    var http = client.httpClient(HttpClient.newHttpClient(), Query::of);
    Sender async =
        (url, timeout) -> {
          var response = http.sendAsync(request(url, timeout), handler(url));
          if (isLateStream(url)) {
            response.orTimeout(timeout.toMillis(), TimeUnit.MILLISECONDS);
          }
          try {
            return response.get();
          } finally {
            response.cancel(true);
          }
        };
    Sender sync =
        (url, timeout) ->
            isLateStream(url)
                ? async.get(url, timeout)
                : http.send(request(url, timeout), handler(url));
    return List.of(new Caller("sync", true, sync), new Caller("async", true, async));
  }

  /** Only a future has a timeout for the body. */
  private static boolean isLateStream(URI url) {
    return url.getPath().equals("/event-stream-not-in-time");
  }

  /** The timeout of a request ends with its headers, so a caller gives up by an interrupt. */
  private static BodyHandler<?> handler(URI url) {
    Thread caller = Thread.currentThread();
    return List.of("/body-not-in-time", "/event-stream-cancelled").contains(url.getPath())
        ? BodyHandlers.ofByteArrayConsumer(part -> caller.interrupt())
        : BodyHandlers.ofString();
  }

  @Test
  void reportsTheReasonsOfGrpcCalls() throws Exception {
    for (Vector vector : vectors().grpc()) {
      var status = Status.fromCodeValue(vector.status());
      var instance = serve(call -> end(call, status));
      invoke(expect("code-" + vector.status(), vector.reason(), false, instance));
    }
    for (Vector vector : vectors().situations()) {
      invokeIn(vector.situation(), vector.reason());
    }
    assertReported();
  }

  @Test
  void grpcGivesTheShareOfAnUnreachableVersionToTheOthers() throws Exception {
    var old = serve(call -> end(call, Status.OK)).setGroup(1);
    var off = serve(call -> end(call, Status.INTERNAL)).setGroup(2).setPriority(2);
    var channel =
        channel(expect("web", "", false, member.deadBackend(), member.deadBackend(), old, off));
    for (int i = 0; i < 30; i++) {
      assertEquals(RESPONSE, call(() -> check(channel)));
    }
  }

  @Test
  void reportsTheRetriesOfAGrpcPolicy() throws Exception {
    var instance = serve(call -> end(call, Status.UNAVAILABLE));
    String name = expect("web", "retried server_error server_error", false, instance);
    var policy =
        Map.of(
            "maxAttempts",
            2.0,
            "initialBackoff",
            "0.01s",
            "maxBackoff",
            "0.01s",
            "backoffMultiplier",
            1.0,
            "retryableStatusCodes",
            List.of("UNAVAILABLE"));
    var method = Map.of("name", List.of(Map.of()), "retryPolicy", policy);
    var channel =
        client
            .channelBuilder("rollcall:///" + name, InsecureChannelCredentials.create())
            .defaultServiceConfig(Map.of("methodConfig", List.of(method)))
            .build();
    stops.add(channel::shutdownNow);
    call(() -> check(channel));
    assertReported();
  }

  @Test
  void reportsTheBestReasonOfAPick() {
    Map<Outcome, String> outcomes =
        Map.of(
            Outcome.SUCCESS, "",
            Outcome.ERROR, "server_error",
            Outcome.UNAVAILABLE, "server_error",
            Outcome.NO_RESPONSE, "no_connection",
            Outcome.ABANDONED, "abandoned");
    outcomes.forEach(
        (outcome, reason) -> pick("outcome-" + outcome.ordinal(), reason).done(outcome));
    pick("connect", "no_connection").doneWithError(new HttpConnectTimeoutException(""));
    pick("socket", "no_connection").doneWithError(new SocketTimeoutException("Connect timed out"));
    pick("read", "timeout").doneWithError(new SocketTimeoutException("Read timed out"));
    pick("status", "server_error").doneWithError(new IllegalStateException());
    assertReported();
  }

  private Pick pick(String name, String reason) {
    return (Pick) call(() -> client.pick(Query.of(expect(name, reason, false, target(1)))));
  }

  private void invokeIn(String name, String reason) throws Exception {
    var context = io.grpc.Context.current().withCancellation();
    switch (name) {
      case "no-instance" -> expect(name, reason, false);
      case "port-closed" -> expect(name, reason, false, member.deadBackend());
      case "untrusted-certificate" -> expect(name, reason, true, secure("foreign"));
      case "expired-certificate" -> expect(name, reason, true, secure("expired"));
      case "plaintext-port" -> expect(name, reason, true, serve(call -> {}));
      case "no-response-in-time" -> {
        exceedDeadlines(name, reason, call -> {});
        return;
      }
      case "body-not-in-time" -> {
        // An expired deadline is a timeout, also after the headers.
        exceedDeadlines(name, "timeout", call -> call.sendHeaders(new Metadata()));
        return;
      }
      case "event-stream-not-in-time", "event-stream-complete" -> {
        return; // Only HTTP has it.
      }
      case "event-stream-cancelled" -> {
        var instance = serve(call -> call.sendHeaders(new Metadata()));
        expect(name, "pauses", false, instance);
        var stream = channel(name).newCall(Members.HEALTH, CallOptions.DEFAULT);
        call(() -> cancelAfterHeaders(stream));
        return;
      }
      case "cancelled-early" -> expect(name, reason, false, serve(call -> context.cancel(null)));
      case "closed-before-response" -> {
        List<Socket> sockets = new CopyOnWriteArrayList<>();
        var instance = serve(call -> assertDoesNotThrow(sockets.get(0)::close));
        expect(name, reason, false, identities.forwarding(instance, sockets));
      }
      case "broken-body" -> expect(name, reason, false, serve(ReasonsTest::breakOff));
      default -> throw new AssertionError("unknown situation " + name);
    }
    var channel = channel(name);
    call(context.wrap(() -> check(channel)));
  }

  /** The first call keeps the wait for a connection out of the deadlines. */
  private void exceedDeadlines(
      String name, String reason, Consumer<ServerCall<Empty, Int32Value>> stall)
      throws IOException {
    var isFirst = new AtomicBoolean(true);
    var instance =
        serve(
            call -> {
              if (isFirst.getAndSet(false)) {
                end(call, Status.OK);
              } else {
                stall.accept(call);
              }
            });
    var channel = channel(expect(name, reason + " " + reason, false, instance));
    call(() -> check(channel));
    var options = CallOptions.DEFAULT.withDeadlineAfter(1, TimeUnit.SECONDS);
    call(
        () ->
            ClientCalls.blockingUnaryCall(
                channel, Members.HEALTH, options, Empty.getDefaultInstance()));
    var timer = Executors.newSingleThreadScheduledExecutor();
    stops.add(timer::shutdownNow);
    call(
        io.grpc.Context.current()
            .withDeadlineAfter(1, TimeUnit.SECONDS, timer)
            .wrap(() -> check(channel)));
  }

  private static void breakOff(ServerCall<Empty, Int32Value> call) {
    call.sendHeaders(new Metadata());
    call.close(Status.UNAVAILABLE, new Metadata());
  }

  private static void end(ServerCall<Empty, Int32Value> call, Status status) {
    if (status.isOk()) {
      call.sendHeaders(new Metadata());
      call.sendMessage(RESPONSE);
    }
    call.close(status, new Metadata());
  }

  private void invoke(String service) {
    var channel = channel(service);
    call(() -> check(channel));
  }

  private static Status cancelAfterHeaders(ClientCall<Empty, Int32Value> call) {
    var closed = new CompletableFuture<Status>();
    call.start(
        new ClientCall.Listener<>() {
          @Override
          public void onHeaders(Metadata headers) {
            CompletableFuture.delayedExecutor(100, TimeUnit.MILLISECONDS)
                .execute(() -> call.cancel("enough", null));
          }

          @Override
          public void onClose(Status status, Metadata trailers) {
            closed.complete(status);
          }
        },
        new Metadata());
    call.sendMessage(Empty.getDefaultInstance());
    call.halfClose();
    return closed.join();
  }

  private static Int32Value check(ManagedChannel channel) {
    return ClientCalls.blockingUnaryCall(
        channel, Members.HEALTH, CallOptions.DEFAULT, Empty.getDefaultInstance());
  }

  private ManagedChannel channel(String service) {
    var channel =
        client
            .channelBuilder("rollcall:///" + service, InsecureChannelCredentials.create())
            .build();
    stops.add(channel::shutdownNow);
    return channel;
  }

  private Target.Builder secure(String certificate) throws Exception {
    return target(member.listen(Identities.grpcCredentials(certificate)));
  }

  private Target.Builder serve(Consumer<ServerCall<Empty, Int32Value>> script) throws IOException {
    var service =
        ServerServiceDefinition.builder(Members.HEALTH.getServiceName())
            .addMethod(
                // The server of a unary method does not flush its headers.
                Members.HEALTH.toBuilder().setType(MethodType.SERVER_STREAMING).build(),
                (call, headers) -> {
                  script.accept(call);
                  return new ServerCall.Listener<>() {};
                });
    Server server =
        NettyServerBuilder.forAddress(
                new InetSocketAddress("127.0.0.1", 0), InsecureServerCredentials.create())
            .addService(service.build())
            .build()
            .start();
    stops.add(server::shutdownNow);
    return target(server.getPort());
  }

  private static HttpRequest request(URI url, Duration timeout) {
    return HttpRequest.newBuilder(url).timeout(timeout).build();
  }
}
