package io.rollcall;

import static io.rollcall.ScriptedMember.apply;
import static io.rollcall.ScriptedMember.background;
import static io.rollcall.ScriptedMember.eventually;
import static io.rollcall.ScriptedMember.incarnation;
import static io.rollcall.ScriptedMember.opened;
import static io.rollcall.ScriptedMember.result;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertFalse;
import static org.junit.jupiter.api.Assertions.assertNotEquals;
import static org.junit.jupiter.api.Assertions.assertTrue;

import io.grpc.Status;
import io.rollcall.v1.InstanceSpec;
import io.rollcall.v1.InstanceStatus;
import io.rollcall.v1.RegistryGrpc;
import io.rollcall.v1.SessionGoing;
import io.rollcall.v1.SessionLost;
import io.rollcall.v1.SessionOpen;
import io.rollcall.v1.SessionPong;
import io.rollcall.v1.SessionRegisterMode;
import io.rollcall.v1.SessionRequest;
import io.rollcall.v1.SessionResponse;
import io.rollcall.v1.SessionResult;
import io.rollcall.v1.SessionResultStatus;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

class SessionTest extends ClientFixture {
  private static final Instance INSTANCE = Instance.of("web", 80);

  private final Registration registration = client.registerInBackground(INSTANCE);
  private ScriptedCall<SessionRequest, SessionResponse> stream =
      member.next(RegistryGrpc.getSessionMethod());

  @AfterEach
  void abandon() {
    advanceUntil(CompletableFuture.runAsync(registration::close)::isDone);
  }

  @Test
  void postponesMetadataWhileTheClusterIsFull() {
    register();
    registration.setMetadata(Map.of("role", "large"));
    stream.take(SessionRequest::hasWrite);
    registration.setUp(false);
    stream.fail(error(Status.RESOURCE_EXHAUSTED, "OVERLOADED"));
    moved();
    var resumed = opened(7).toBuilder();
    resumed.getOpenedBuilder().setLastSequence(1);
    stream.send(resumed.build());
    var down = apply(stream, incarnation(5)).getUpdate().getInstance();
    assertEquals(InstanceStatus.INSTANCE_STATUS_DOWN, down.getStatus());
    assertEquals(Map.of(), down.getMetadataMap());
    clock.advance(2_000);
    var again = stream.take(SessionRequest::hasWrite).getWrite();
    assertEquals(3, again.getSequence());
    assertTrue(again.getOperations(0).getUpdate().getInstance().containsMetadata("role"));
  }

  @Test
  void restoresWithTheLatestMetadataUnlessRejected() {
    register();
    registration.setMetadata(Map.of("role", "standby"));
    stream.fail(error(Status.NOT_FOUND, "UNKNOWN_SESSION"));
    stream = member.next(RegistryGrpc.getSessionMethod());
    stream.send(opened(8));
    var first = stream.take(SessionRequest::hasWrite).getWrite().getOperations(0);
    assertTrue(first.getRegister().getInstance().containsMetadata("role"));
    stream.fail(error(Status.RESOURCE_EXHAUSTED, "OVERLOADED"));
    moved();
    stream.send(opened(8));
    assertEquals(0, apply(stream, incarnation(9)).getRegister().getInstance().getMetadataCount());
    eventually(() -> registration.incarnation() == 9);
  }

  @Test
  void repeatsALostOpenAndALostWrite() {
    SessionOpen first = stream.take().getOpen();
    clock.advance(3_000);
    assertEquals(first, moved());
    stream.send(opened(7));
    var write = stream.take(SessionRequest::hasWrite);
    stream.fail(NO_LEADER);
    assertEquals(
        SessionOpen.newBuilder().setSessionId(7).setClusterId("a").setAttachment(2).build(),
        moved());
    stream.fail(NO_LEADER);
    assertEquals(3, moved().getAttachment());
    stream.send(opened(7));
    assertEquals(write, stream.take(SessionRequest::hasWrite));
  }

  @Test
  void leavesAMemberThatDoesNotRenewAndCountsTheLease() {
    register();
    long id = stream.take(SessionRequest::hasPing).getPing().getPingId();
    clock.advance(3_333);
    long next = stream.take(SessionRequest::hasPing).getPing().getPingId();
    assertNotEquals(id, next);
    stream.send(
        SessionResponse.newBuilder().setPong(SessionPong.newBuilder().setPingId(next)).build());
    stream.take(SessionRequest::hasPing);
    clock.advance(3_000);
    assertEquals(7, moved().getSessionId());
    assertTrue(registration.isRegistered());
    clock.suspend(3_667);
    assertFalse(registration.isRegistered());
  }

  @Test
  void leavesOnGoingWithoutEndingTheSession() {
    register();
    var former = stream;
    stream.send(SessionResponse.newBuilder().setGoing(SessionGoing.getDefaultInstance()).build());
    assertEquals(7, moved().getSessionId());
    assertFalse(former.halfClosed.isDone());
  }

  @Test
  void restoresWithTheMembersDefaultsUnlessSuperseded() {
    stream.send(opened(7));
    apply(stream, incarnation(5).setInstance(InstanceSpec.newBuilder().setId("filled")));
    stream.fail(error(Status.NOT_FOUND, "UNKNOWN_SESSION"));
    stream = member.next(RegistryGrpc.getSessionMethod());
    assertEquals(0, stream.take().getOpen().getSessionId());
    stream.send(opened(8));
    var restore =
        apply(stream, refused(error(Status.FAILED_PRECONDITION, "SUPERSEDED"))).getRegister();
    assertEquals(SessionRegisterMode.SESSION_REGISTER_MODE_RESTORE, restore.getMode());
    assertEquals(5, restore.getOwnIncarnation());
    assertEquals("filled", restore.getInstance().getId());
    assertEquals("SUPERSEDED", result(registration.lost()).reason());
  }

  @Test
  void restoresOnceAnOlderIncarnationHasExpired() {
    register();
    stream.fail(error(Status.NOT_FOUND, "UNKNOWN_SESSION"));
    stream = member.next(RegistryGrpc.getSessionMethod());
    stream.send(opened(8));
    apply(stream, refused(error(Status.FAILED_PRECONDITION, "SUPERSEDED")).setIncarnation(4));
    assertEquals(8, moved().getSessionId());
    stream.send(opened(8));
    assertEquals(5, apply(stream, incarnation(9)).getRegister().getOwnIncarnation());
    eventually(() -> registration.incarnation() == 9);
    assertFalse(registration.lost().isDone());
  }

  @Test
  void ignoresAnOlderTakeoverAndUnknownMessages() {
    register();
    stream.send(lost(4));
    stream.send(SessionResponse.getDefaultInstance());
    stream.send(lost(0));
    assertEquals("UNKNOWN_INSTANCE", result(registration.lost()).reason());
    assertFalse(registration.isRegistered());
  }

  @Test
  void obeysATakeoverThatOvertakesTheResult() {
    stream.send(opened(7));
    stream.send(lost(6));
    apply(stream, incarnation(5));
    assertEquals("SUPERSEDED", result(registration.lost()).reason());
  }

  @Test
  void halfClosesOnlyAfterRetiring() {
    register();
    var retired = CompletableFuture.runAsync(registration::retire);
    eventually(() -> clock.hasTimerIn(8_000));
    assertFalse(retired.isDone() || stream.halfClosed.isDone());
    assertEquals("me", apply(stream, incarnation(0)).getRetire().getKey().getId());
    result(retired);
    assertTrue(stream.halfClosed.isDone());
  }

  @Test
  void waitsForTheDrainOnAnInterruptedThread() {
    register();
    var retired = interrupted(registration::retire);
    assertTrue(apply(stream, incarnation(0)).hasRetire());
    assertTrue(result(retired));
  }

  @Test
  void retiresAnExpiredInstanceInANewSession() {
    register();
    long own = registration.incarnation();
    var retired = CompletableFuture.runAsync(registration::retire);
    eventually(() -> clock.hasTimerIn(8_000));
    stream.fail(error(Status.NOT_FOUND, "UNKNOWN_SESSION"));
    stream = member.next(RegistryGrpc.getSessionMethod());
    stream.send(opened(8));
    assertEquals(own, apply(stream, incarnation(0)).getRetire().getIncarnation());
    result(retired);
  }

  @Test
  void stopsWithoutAMemberSoonAfterTheDrainTime() {
    register();
    var retired = CompletableFuture.runAsync(registration::retire);
    stream.take(SessionRequest::hasWrite);
    clock.advance(6_000);
    assertReason("OUTCOME_UNKNOWN", () -> result(retired));
  }

  @Test
  void changesMetadataAndKeepsItAfterARejection() {
    register();
    assertReason("INVALID_FIELD", () -> registration.setMetadata(Map.of("", "a")));
    registration.setMetadata(Map.of("role", "primary"));
    apply(stream, incarnation(5));
    registration.setMetadata(Map.of("role", "rejected"));
    apply(stream, refused(DENIED));
    registration.setUp(false);
    var spec = apply(stream, incarnation(5)).getUpdate().getInstance();
    assertEquals(Map.of("role", "primary"), spec.getMetadataMap());
    assertEquals(InstanceStatus.INSTANCE_STATUS_DOWN, spec.getStatus());
    stream.send(lost(0));
  }

  @Test
  void reportsARejection() {
    stream.send(opened(7));
    apply(stream, refused(DENIED));
    assertReason("PERMISSION_DENIED", () -> result(registration.registered()));
  }

  @Test
  void reportsAnUnknownOutcome() {
    var second = background(() -> client.register(INSTANCE));
    stream = member.next(RegistryGrpc.getSessionMethod());
    stream.send(opened(8));
    stream.take(SessionRequest::hasWrite);
    advanceUntil(second::isDone);
    assertReason("OUTCOME_UNKNOWN", () -> result(second));
  }

  @Test
  void limitsOpenStreams() {
    for (int i = 1; i < RollcallClient.MAX_STREAMS; i++) {
      client.registerInBackground(INSTANCE);
    }
    assertReason("TOO_MANY", () -> client.settings("shop/"));
  }

  private void register() {
    stream.send(opened(7));
    apply(stream, incarnation(5));
    result(registration.registered());
  }

  private SessionOpen moved() {
    int former = stream.port();
    stream = member.next(RegistryGrpc.getSessionMethod());
    assertNotEquals(former, stream.port());
    return stream.take().getOpen();
  }

  private static SessionResult.Builder refused(com.google.rpc.Status status) {
    return SessionResult.newBuilder()
        .setStatus(SessionResultStatus.SESSION_RESULT_STATUS_REFUSED)
        .setErrorStatus(status.toByteString());
  }

  private static SessionResponse lost(long to) {
    return SessionResponse.newBuilder()
        .setLost(SessionLost.newBuilder().setCauseValue(99).setIncarnation(to))
        .build();
  }
}
