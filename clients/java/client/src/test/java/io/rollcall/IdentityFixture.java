package io.rollcall;

import static io.rollcall.Identities.certificate;
import static io.rollcall.Identities.key;
import static io.rollcall.Identities.replace;

import io.rollcall.v1.CallerMode;
import io.rollcall.v1.FollowRequest;
import io.rollcall.v1.FollowResponse;
import io.rollcall.v1.Target;
import io.rollcall.v1.TrafficGrpc;
import java.io.IOException;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;

/** A client with the identity front, and a member that changes rules. */
abstract class IdentityFixture extends ClientFixture {
  static final CallerMode OPEN = CallerMode.CALLER_MODE_OPEN;
  static final CallerMode REPORT = CallerMode.CALLER_MODE_REPORT;
  static final CallerMode ENFORCE = CallerMode.CALLER_MODE_ENFORCE;

  final Identities identities = new Identities();
  String cluster = "a";
  final Map<String, Long> follows = new HashMap<>();
  ScriptedCall<FollowRequest, FollowResponse> stream;
  long revision;

  @BeforeEach
  void createFiles() throws IOException {
    renew("front");
    trust("root");
    restart(
        builder.identity(directory.resolve("identity")).identityRoots(directory.resolve("roots")));
  }

  @AfterEach
  void stopInstances() {
    identities.close();
  }

  void restartWithoutIdentity() {
    restart(builder.identity(Path.of("")).identityRoots(Path.of("")));
  }

  void renew(String name) throws IOException {
    replace(directory.resolve("identity"), certificate(name) + key(name));
    clock.advance(Identity.CHECK_MS);
  }

  void trust(String root) throws IOException {
    replace(directory.resolve("roots"), certificate(root));
    clock.advance(Identity.CHECK_MS);
  }

  /** The next answer for the service goes to its next query. */
  void forget(String service) {
    follows.remove(service);
  }

  /** Calls try the targets in order. Returns after the acknowledgement. A null mode is no rule. */
  void answer(String service, CallerMode mode, Target.Builder... targets) {
    if (stream == null) {
      stream = member.next(TrafficGrpc.getFollowMethod());
    }
    long id =
        follows.computeIfAbsent(
            service,
            name ->
                stream
                    .take(each -> name.equals(each.getOpen().getQuery().getService()))
                    .getFollowId());
    for (int index = 0; index < targets.length; index++) {
      targets[index].setPriority(index);
    }
    var answer = ScriptedMember.answer(id, cluster, ++revision, targets);
    if (mode == CallerMode.UNRECOGNIZED) {
      answer.setRule(Identities.rule(OPEN, service, cluster).setModeValue(9));
    } else if (mode != null) {
      answer.setRule(Identities.rule(mode, service, cluster));
    }
    stream.send(answer.build());
    stream.take(each -> each.getAck() == revision);
  }
}
