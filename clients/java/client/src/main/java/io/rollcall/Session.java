package io.rollcall;

import io.grpc.Status;
import io.rollcall.v1.InstanceSpec;
import io.rollcall.v1.InstanceStatus;
import io.rollcall.v1.RegistryGrpc;
import io.rollcall.v1.SessionLost;
import io.rollcall.v1.SessionOpen;
import io.rollcall.v1.SessionOpened;
import io.rollcall.v1.SessionOperation;
import io.rollcall.v1.SessionPing;
import io.rollcall.v1.SessionPong;
import io.rollcall.v1.SessionRegisterMode;
import io.rollcall.v1.SessionRequest;
import io.rollcall.v1.SessionResponse;
import io.rollcall.v1.SessionResult;
import io.rollcall.v1.SessionResultStatus;
import io.rollcall.v1.SessionWrite;
import io.rollcall.v1.SessionWritten;
import java.lang.System.Logger.Level;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;

/** The session protocol for one instance. Only the loop changes its state. */
final class Session extends MemberStream<SessionRequest, SessionResponse> {
  private static final long DRAIN_MS = 5_000;
  private static final long RETIRE_MS = DRAIN_MS + 1_000;
  private static final long PING_AGAIN_MS = 200;
  private static final long METADATA_AGAIN_MS = 2_000;

  final CompletableFuture<Void> registered = loop.promise();
  final CompletableFuture<RollcallException> lost = new CompletableFuture<>();
  final CompletableFuture<Void> ended = loop.promise();

  private final long ttlMs;
  private volatile InstanceSpec spec;
  private volatile long incarnation;

  /** When the last confirmed renewal was sent. */
  private volatile long renewedAt;

  /** The current session holds the instance. */
  private volatile boolean holding;

  /** The first message of the last stream; null before the first stream of a session. */
  private SessionOpen opening;

  private long requestedAt;
  private long sequence;
  private SessionWrite pending;

  /** Notices can overtake the result of the registration, whose incarnation decides about them. */
  private final Set<SessionLost> earlyNotices = new HashSet<>();

  /** Metadata that the members have yet to confirm, or null. */
  private Map<String, String> newMetadata;

  private boolean metadataPostponed;
  private boolean writeDropped;
  private boolean open;
  private boolean up;
  private boolean retiring;
  private boolean retired;
  private boolean ending;

  Session(Context context, Instance instance) {
    super(context, RegistryGrpc.getSessionMethod());
    spec = instance.toSpec(context);
    ttlMs = instance.ttlMs();
    up = spec.getStatus() != InstanceStatus.INSTANCE_STATUS_DOWN;
  }

  String id() {
    return spec.getId();
  }

  String address() {
    return spec.getEndpoints(0).getAddress();
  }

  long incarnation() {
    return incarnation;
  }

  boolean isRegistered() {
    return holding && loop.now() < renewedAt + ttlMs;
  }

  void start() {
    Loopback.warningFor(address(), context.members().current().address())
        .ifPresent(warning -> Loop.LOG.log(Level.WARNING, warning));
    connect();
  }

  void limitFirstWait() {
    loop.unlessDone(
        registered,
        Math.min(context.timeoutMs(), Members.REPEAT_WRITE_MS),
        () -> {
          var error = RollcallException.timeout("register " + spec.getService(), failure());
          reject(pending == null ? error : error.withUnknownOutcome());
        });
  }

  void setUp(boolean value) {
    up = value;
    writeNext();
  }

  void setMetadata(Map<String, String> metadata) {
    newMetadata = metadata;
    writeNext();
  }

  CompletableFuture<Void> retire() {
    loop.execute(
        () -> {
          retiring = true;
          loop.unlessDone(
              ended,
              RETIRE_MS,
              () -> {
                if (ending) {
                  ended.complete(null);
                  return;
                }
                ended.completeExceptionally(
                    RollcallException.timeout("retire " + spec.getService(), failure())
                        .withUnknownOutcome());
                end();
              });
          writeNext();
        });
    return ended;
  }

  @Override
  long maxBackoffMs() {
    return ttlMs / 3;
  }

  @Override
  void onOpen() {
    if (opening != null && opening.getSessionId() != 0) {
      opening = opening.toBuilder().setAttachment(opening.getAttachment() + 1).build();
      expectWithin(Math.max(1_000, pongTimeoutMs()));
    } else if (opening == null || loop.now() - requestedAt > Members.REPEAT_WRITE_MS) {
      opening =
          SessionOpen.newBuilder()
              .setTtlMs(ttlMs)
              .setRequestId(UUID.randomUUID().toString())
              .build();
      requestedAt = loop.now();
    }
    send(SessionRequest.newBuilder().setOpen(opening).build());
  }

  @Override
  void onMessage(SessionResponse response) {
    if (response.hasOpened()) {
      opened(response.getOpened());
    } else if (response.hasWritten()) {
      written(response.getWritten());
    } else if (response.hasPong()) {
      pong(response.getPong());
    } else if (response.hasLost()) {
      notice(response.getLost());
    } else if (response.hasGoing() && hasOtherMembers()) {
      leave("NOT_SERVING", "is stopping or has no leader");
    }
  }

  @Override
  void onFailure(RollcallException error) {
    boolean mayBeTooLarge = open && error.is("OVERLOADED");
    open = false;
    if (error.is("UNKNOWN_SESSION")) {
      opening = null;
      pending = null;
      sequence = 0;
      writeDropped = false;
      holding = false;
      earlyNotices.clear();
      writeNext();
    } else if (mayBeTooLarge && isUpdatingMetadata()) {
      // A full cluster rejects larger metadata, but accepts the writes that wait behind it.
      pending = null;
      writeDropped = true;
    } else if (mayBeTooLarge
        && incarnation != 0
        && pending != null
        && pending.getOperations(0).hasRegister()) {
      // New metadata must not keep the instance unregistered.
      var smaller = pending.toBuilder();
      smaller
          .getOperationsBuilder(0)
          .getRegisterBuilder()
          .getInstanceBuilder()
          .clearMetadata()
          .putAllMetadata(spec.getMetadataMap());
      pending = smaller.build();
    } else if (incarnation == 0 && isFinal(error) && !error.is("SESSION_TAKEN")) {
      reject(error);
    }
  }

  private void opened(SessionOpened opened) {
    if (opening.getSessionId() == 0) {
      opening =
          SessionOpen.newBuilder()
              .setSessionId(opened.getSessionId())
              .setClusterId(opened.getHeader().getClusterId())
              .setAttachment(1)
              .build();
      renewedAt = requestedAt;
    }
    if (writeDropped) {
      writeDropped = false;
      sequence = opened.getLastSequence();
      postponeMetadata();
    }
    open = true;
    expectNothing();
    pingRegularly();
    if (pending != null) {
      sendPending();
    } else {
      writeNext();
    }
  }

  private long pongTimeoutMs() {
    return Math.min(Members.RESPONSE_TIMEOUT_MS, ttlMs / 3);
  }

  private void pingRegularly() {
    long sentAt = loop.now();
    ping();
    later(
        pongTimeoutMs(),
        () -> {
          if (renewedAt < sentAt) {
            leave("NO_LEADER", "did not renew the session");
          }
        });
    later(ttlMs / 3, this::pingRegularly);
  }

  /** The id of a ping is its time, from which the lease counts. */
  private void ping() {
    send(
        SessionRequest.newBuilder()
            .setPing(SessionPing.newBuilder().setPingId(loop.now()))
            .build());
  }

  private void pong(SessionPong pong) {
    if (!pong.getRenewed()) {
      later(PING_AGAIN_MS, this::ping);
      return;
    }
    renewedAt = Math.max(renewedAt, pong.getPingId());
    if (pending == null) {
      working();
    }
  }

  /** Takes the next step toward the state that the program wants. */
  private void writeNext() {
    if (pending != null || ending) {
      return;
    }
    // An expired instance still retires, since callers may get it as a missing instance.
    if (retiring && (retired || incarnation == 0)) {
      end();
      return;
    }
    if (!open || holding && !retiring && !hasChanges()) {
      return;
    }
    var wanted =
        spec.toBuilder()
            .setStatus(
                up ? InstanceStatus.INSTANCE_STATUS_UP : InstanceStatus.INSTANCE_STATUS_DOWN);
    if (incarnation != 0 && isMetadataDue()) {
      wanted.clearMetadata().putAllMetadata(newMetadata);
    }
    var operation = SessionOperation.newBuilder();
    if (retiring) {
      operation
          .getRetireBuilder()
          .setTimeoutMs(DRAIN_MS)
          .setIncarnation(incarnation)
          .getKeyBuilder()
          .setNamespace(spec.getNamespace())
          .setService(spec.getService())
          .setId(spec.getId());
    } else if (holding) {
      operation.getUpdateBuilder().setInstance(wanted);
    } else {
      operation
          .getRegisterBuilder()
          .setInstance(wanted)
          .setOwnIncarnation(incarnation)
          .setMode(
              incarnation == 0
                  ? SessionRegisterMode.SESSION_REGISTER_MODE_START
                  : SessionRegisterMode.SESSION_REGISTER_MODE_RESTORE);
    }
    pending = SessionWrite.newBuilder().setSequence(++sequence).addOperations(operation).build();
    sendPending();
  }

  private boolean hasChanges() {
    return isMetadataDue() || up == (spec.getStatus() == InstanceStatus.INSTANCE_STATUS_DOWN);
  }

  private boolean isMetadataDue() {
    return newMetadata != null && !metadataPostponed;
  }

  private void postponeMetadata() {
    metadataPostponed = true;
    loop.after(
        METADATA_AGAIN_MS,
        () -> {
          metadataPostponed = false;
          writeNext();
        });
  }

  private boolean isUpdatingMetadata() {
    return pending != null
        && pending.getOperations(0).hasUpdate()
        && !pending
            .getOperations(0)
            .getUpdate()
            .getInstance()
            .getMetadataMap()
            .equals(spec.getMetadataMap());
  }

  private boolean writesNewMetadata(SessionOperation operation) {
    return operation.hasUpdate()
        && operation.getUpdate().getInstance().getMetadataMap().equals(newMetadata);
  }

  private void sendPending() {
    expectWithin(Members.RESPONSE_TIMEOUT_MS + pending.getOperations(0).getRetire().getTimeoutMs());
    send(SessionRequest.newBuilder().setWrite(pending).build());
  }

  private void written(SessionWritten written) {
    if (pending == null || written.getSequence() != sequence || written.getResultsCount() != 1) {
      leave("BAD_ANSWER", "sent an unexpected result");
      return;
    }
    SessionOperation operation = pending.getOperations(0);
    SessionResult result = written.getResults(0);
    pending = null;
    expectNothing();
    if (result.getStatus() == SessionResultStatus.SESSION_RESULT_STATUS_REFUSED) {
      // An older incarnation comes from a restored backup. The id is free again when that expires.
      boolean isOlder = result.getIncarnation() != 0 && result.getIncarnation() < incarnation;
      rejected(
          operation,
          RollcallException.of(result.getErrorStatus()),
          operation.hasRegister() && isOlder);
      return;
    }
    working();
    retired = operation.hasRetire();
    holding = !retired;
    if (writesNewMetadata(operation)) {
      newMetadata = null;
    }
    if (operation.hasUpdate()) {
      spec = operation.getUpdate().getInstance();
    } else if (operation.hasRegister()) {
      spec = result.hasInstance() ? result.getInstance() : operation.getRegister().getInstance();
      incarnation = result.getIncarnation();
      registered.complete(null);
      List.copyOf(earlyNotices).forEach(this::notice);
    }
    writeNext();
  }

  private void rejected(SessionOperation operation, RollcallException error, boolean isTemporary) {
    if (incarnation != 0
        && !isTemporary
        && (error.is("SUPERSEDED") || error.is("UNKNOWN_INSTANCE"))) {
      lose(error);
    } else if (incarnation == 0 && !error.isRetryable()) {
      reject(error);
    } else if (writesNewMetadata(operation) && !error.isRetryable()) {
      // Repeating it would hold back changes of the status.
      Loop.LOG.log(Level.ERROR, "keeping the former metadata: " + error.getMessage());
      newMetadata = null;
      writeNext();
    } else {
      fail(error);
    }
  }

  private void notice(SessionLost notice) {
    if (!holding) {
      earlyNotices.add(notice);
    } else if (notice.getIncarnation() == 0) {
      lose(
          new RollcallException(
              Status.Code.NOT_FOUND,
              "UNKNOWN_INSTANCE",
              "another client deregistered it; see `rollcall history " + spec.getService() + "`"));
    } else if (notice.getIncarnation() > incarnation) {
      lose(
          new RollcallException(
              Status.Code.FAILED_PRECONDITION,
              "SUPERSEDED",
              "another process took over its id; give each process its own id"));
    }
  }

  private void lose(RollcallException error) {
    Loop.LOG.log(
        Level.WARNING,
        spec.getService() + "/" + id() + " is no longer registered: " + error.getMessage());
    end();
    lost.complete(error);
  }

  private void reject(RollcallException error) {
    Loop.LOG.log(Level.ERROR, spec.getService() + " is not registered: " + error.getMessage());
    registered.completeExceptionally(error);
    end();
  }

  private void end() {
    if (ending) {
      return;
    }
    ending = true;
    holding = false;
    registered.completeExceptionally(
        new RollcallException(Status.Code.CANCELLED, "CLOSED", "the registration is closed"));
    if (open) {
      finish().thenRun(() -> ended.complete(null));
    } else {
      disconnect();
      ended.complete(null);
    }
  }
}
