package io.rollcall;

import static io.rollcall.Identities.spiffe;
import static io.rollcall.ScriptedMember.background;
import static io.rollcall.ScriptedMember.eventually;
import static io.rollcall.ScriptedMember.result;
import static io.rollcall.ScriptedMember.target;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertThrows;
import static org.junit.jupiter.api.Assertions.assertTrue;

import com.google.protobuf.Empty;
import com.google.protobuf.Int32Value;
import io.grpc.CallOptions;
import io.grpc.ChannelCredentials;
import io.grpc.ConnectivityState;
import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.grpc.ManagedChannel;
import io.grpc.ManagedChannelBuilder;
import io.grpc.NameResolverRegistry;
import io.grpc.stub.ClientCalls;
import io.rollcall.v1.CallerMode;
import io.rollcall.v1.Target;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CompletionException;
import java.util.concurrent.atomic.AtomicBoolean;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class GrpcIdentityTest extends IdentityFixture {
  private static final ChannelCredentials INSECURE = InsecureChannelCredentials.create();

  private final List<ManagedChannel> channels = new ArrayList<>();

  @AfterEach
  void closeChannels() {
    channels.forEach(ManagedChannel::shutdownNow);
  }

  @Test
  void failsNoCallDuringChanges() throws Exception {
    var plain = target(member.listen(InsecureServerCredentials.create()));
    var secure = instance("web");
    var channel = channel("web");
    var stop = new AtomicBoolean();
    var load =
        background(
            () -> {
              while (!stop.get()) {
                call(channel).join();
              }
              return true;
            });
    var names = List.of("front", "rsa");
    int step = 0;
    for (CallerMode mode : List.of(OPEN, REPORT, ENFORCE, ENFORCE, OPEN)) {
      String name = names.get(step++ % 2);
      renew(name);
      answer("web", mode, mode == OPEN ? plain : secure);
      // Only the call in flight may still use the former connection.
      serve();
      assertEquals(mode == OPEN ? "plaintext" : name, serve());
    }
    eventually(() -> member.hasCall(Members.HEALTH));
    stop.set(true);
    serve();
    result(load);
  }

  @Test
  void dropsAPlaintextConnectionBeforeTheAcknowledgement() throws Exception {
    var plain = target(member.listen(InsecureServerCredentials.create()));
    var channel = channel("web");
    var first = call(channel);
    answer("web", null, plain);
    assertEquals("plaintext", serve());
    result(first);
    answer("web", REPORT, plain);
    assertFails(call(channel), spiffe("web"));
  }

  @Test
  void leavesAWithdrawnRootWhileIdle() throws Exception {
    var channel = channel("web");
    var first = call(channel);
    answer("web", ENFORCE, instance("web"));
    assertEquals("front", serve());
    result(first);
    trust("other-root");
    advanceUntil(() -> channel.getState(false) != ConnectivityState.READY);
    assertFails(call(channel), "without a valid chain");
  }

  @ParameterizedTest
  @ValueSource(strings = {"front", "two-names", "foreign", "expired"})
  void rejectsAWrongInstance(String flaw) throws Exception {
    var channel = channel("web");
    var first = call(channel);
    var wrong = instance(flaw);
    answer("web", ENFORCE, wrong);
    assertFails(first, "web must have the identity " + spiffe("web"));
    answer("web", ENFORCE, wrong, instance("web"));
    eventually(() -> channel.getState(true) == ConnectivityState.READY);
    var second = call(channel);
    assertEquals("front", serve());
    result(second);
  }

  @Test
  void sharesNoConnectionBetweenServices() throws Exception {
    var instance = instance("web");
    var first = call(channel("web"));
    answer("web", ENFORCE, instance);
    serve();
    result(first);
    var other = call(channel("pay"));
    answer("pay", ENFORCE, instance);
    assertFails(other, "presented " + spiffe("web"));
  }

  @Test
  void failsUnsentWithoutAnIdentity() {
    restartWithoutIdentity();
    var plain = target(member.listen(InsecureServerCredentials.create()));
    var channel = channel("web");
    var first = call(channel);
    answer("web", ENFORCE, plain);
    assertFails(first, "web accepts only callers with an identity");
    answer("web", REPORT, plain);
    var second = call(channel);
    assertEquals("plaintext", serve());
    result(second);
  }

  @Test
  void needsItsCredentialsInTheChannelOfAFramework() throws Exception {
    var registry = new NameResolverRegistry();
    registry.register(client.nameResolverProvider());
    var first = call(open(Grpc.newChannelBuilder("rollcall:///web", INSECURE, registry)));
    answer("web", REPORT, instance("web"));
    assertFails(first, "credentials: cannot use mutual TLS");
    var credentials = client.channelCredentials(INSECURE);
    var second = call(open(Grpc.newChannelBuilder("rollcall:///web", credentials, registry)));
    assertEquals("front", serve());
    result(second);
  }

  private Target.Builder instance(String name) throws Exception {
    return target(member.listen(Identities.grpcCredentials(name)));
  }

  private ManagedChannel channel(String service) {
    return open(client.channelBuilder("rollcall:///" + service, INSECURE));
  }

  private ManagedChannel open(ManagedChannelBuilder<?> builder) {
    channels.add(builder.build());
    return channels.getLast();
  }

  /** Responds to the next call, and returns its caller. */
  private String serve() {
    var call = member.next(Members.HEALTH);
    call.send(Int32Value.of(1));
    return Identities.callerOf(call.session());
  }

  private void assertFails(CompletableFuture<?> call, String part) {
    eventually(() -> call.isDone() || member.hasCall(Members.HEALTH));
    assertFalse(member.hasCall(Members.HEALTH));
    var text = new StringBuilder();
    Throwable error = assertThrows(CompletionException.class, call::join);
    for (; error != null; error = error.getCause()) {
      text.append(error.getMessage()).append('\n');
    }
    assertTrue(text.toString().contains(part), text.toString());
  }

  private static CompletableFuture<Int32Value> call(ManagedChannel channel) {
    return background(
        () ->
            ClientCalls.blockingUnaryCall(
                channel, Members.HEALTH, CallOptions.DEFAULT, Empty.getDefaultInstance()));
  }
}
