package io.rollcall;

import static io.rollcall.ScriptedMember.background;
import static io.rollcall.ScriptedMember.result;
import static io.rollcall.ScriptedMember.target;
import static org.junit.jupiter.api.Assertions.assertEquals;
import static org.junit.jupiter.api.Assertions.assertThrows;

import com.google.protobuf.Empty;
import io.grpc.CallOptions;
import io.grpc.InsecureChannelCredentials;
import io.grpc.InsecureServerCredentials;
import io.grpc.Status;
import io.grpc.StatusRuntimeException;
import io.grpc.stub.ClientCalls;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class ClientErrorsTest {
  private final ScriptedMember member = new ScriptedMember();
  private final RollcallClient client = member.reportingClient(member.listen());

  @AfterEach
  void stop() {
    client.close();
    member.close();
  }

  @ParameterizedTest
  @CsvSource({"399,0,0", "400,0,1", "499,0,1", "500,1,0"})
  void countsHttpStatuses(int status, int errors, int clientErrors) throws IOException {
    var response =
        client
            .httpClient(HttpClient.newHttpClient(), Query::of)
            .sendAsync(
                HttpRequest.newBuilder(URI.create("http://web/")).build(), BodyHandlers.ofString());
    member.resolve(member.backend(status));
    result(response);
    assertEquals(List.of(1, errors, clientErrors), member.reportedDigest());
  }

  @ParameterizedTest
  @CsvSource({"NOT_FOUND,0,1", "CANCELLED,0,0", "INTERNAL,1,0"})
  void countsGrpcStatuses(Status.Code code, int errors, int clientErrors) {
    var channel =
        client.channelBuilder("rollcall:///web", InsecureChannelCredentials.create()).build();
    try {
      var failure =
          background(
              () ->
                  assertThrows(
                      StatusRuntimeException.class,
                      () ->
                          ClientCalls.blockingUnaryCall(
                              channel,
                              Members.HEALTH,
                              CallOptions.DEFAULT,
                              Empty.getDefaultInstance())));
      member.resolve(target(member.listen(InsecureServerCredentials.create())));
      member.next(Members.HEALTH).fail(ClientFixture.error(code.toStatus(), "ANY"));
      result(failure);
      assertEquals(List.of(1, errors, clientErrors), member.reportedDigest());
    } finally {
      channel.shutdownNow();
    }
  }
}
