package io.rollcall;

import static io.rollcall.ScriptedMember.eventually;
import static io.rollcall.ScriptedMember.result;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.google.protobuf.Any;
import com.google.rpc.ErrorInfo;
import io.grpc.Status;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.function.BooleanSupplier;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.function.Executable;
import org.junit.jupiter.api.io.TempDir;

/** A client on a manual clock, with two scripted members. */
abstract class ClientFixture {
  static final Query WEB = Query.of("web");
  static final com.google.rpc.Status NO_LEADER = error(Status.UNAVAILABLE, "NO_LEADER");
  static final com.google.rpc.Status DENIED = error(Status.PERMISSION_DENIED, "PERMISSION_DENIED");

  @TempDir Path directory;
  final ScriptedMember member = new ScriptedMember();
  final RollcallClient.Builder builder =
      new RollcallClient.Builder(Map.of("ROLLCALL_ID", "me"))
          .servers(member.listen(), member.listen());
  ManualLoop clock = new ManualLoop();
  RollcallClient client = builder.build(clock);

  static com.google.rpc.Status error(Status status, String reason) {
    return com.google.rpc.Status.newBuilder()
        .setCode(status.getCode().value())
        .setMessage(reason)
        .addDetails(Any.pack(ErrorInfo.newBuilder().setReason(reason).build()))
        .build();
  }

  static RollcallException assertReason(String reason, Executable action) {
    var error = assertThrows(RollcallException.class, action);
    assertEquals(reason, error.reason(), error.getMessage());
    return error;
  }

  /** Runs the action on an interrupted thread. The result says whether it is still interrupted. */
  static CompletableFuture<Boolean> interrupted(Runnable action) {
    return ScriptedMember.background(
        () -> {
          Thread.currentThread().interrupt();
          action.run();
          return Thread.interrupted();
        });
  }

  final void restart(RollcallClient.Builder options) {
    client.close();
    clock = new ManualLoop();
    client = options.build(clock);
  }

  final void advanceUntil(BooleanSupplier condition) {
    eventually(
        () -> {
          if (condition.getAsBoolean()) {
            return true;
          }
          clock.advance(1_000);
          return false;
        });
  }

  @AfterEach
  void stop() {
    result(CompletableFuture.runAsync(client::close));
    member.close();
  }
}
