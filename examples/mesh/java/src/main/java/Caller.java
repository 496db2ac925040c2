import io.grpc.Grpc;
import io.grpc.InsecureChannelCredentials;
import io.grpc.StatusRuntimeException;
import io.grpc.health.v1.HealthCheckRequest;
import io.grpc.health.v1.HealthGrpc;
import io.grpc.xds.XdsChannelCredentials;
import java.util.concurrent.TimeUnit;

/**
 * Calls the health service of a target such as xds:///web, again and again, and prints each result.
 */
public final class Caller {
  public static void main(String[] args) throws InterruptedException {
    if (args.length != 1) {
      System.err.println("give a target, such as xds:///web");
      System.exit(2);
    }
    // TLS if `rollcall secure` orders it for the service.
    var credentials = XdsChannelCredentials.create(InsecureChannelCredentials.create());
    var health = HealthGrpc.newBlockingStub(Grpc.newChannelBuilder(args[0], credentials).build());
    while (true) {
      try {
        var request = HealthCheckRequest.getDefaultInstance();
        System.out.println(
            health.withDeadlineAfter(30, TimeUnit.SECONDS).check(request).getStatus());
      } catch (StatusRuntimeException error) {
        System.out.println("failed: " + error.getMessage());
      }
      Thread.sleep(20);
    }
  }
}
