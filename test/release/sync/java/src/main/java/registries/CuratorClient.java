package registries;

import java.net.URI;
import org.apache.curator.framework.CuratorFramework;
import org.apache.curator.framework.CuratorFrameworkFactory;
import org.apache.curator.retry.RetryForever;
import org.apache.curator.x.discovery.ServiceDiscovery;
import org.apache.curator.x.discovery.ServiceDiscoveryBuilder;
import org.apache.curator.x.discovery.ServiceInstance;
import org.apache.curator.x.discovery.ServiceProvider;
import org.apache.curator.x.discovery.UriSpec;

/** Calls or registers "web" with Curator's service discovery. */
public final class CuratorClient {
  private CuratorClient() {}

  public static void main(String[] args) throws Exception {
    CuratorFramework client = CuratorFrameworkFactory.newClient(args[1], new RetryForever(500));
    client.start();
    ServiceDiscovery<Void> discovery =
        ServiceDiscoveryBuilder.builder(Void.class).client(client).basePath("/services").build();
    discovery.start();
    if (args[0].equals("call")) {
      ServiceProvider<Void> web = discovery.serviceProviderBuilder().serviceName("web").build();
      web.start();
      Program.keepCalling(() -> Program.get(URI.create(web.getInstance().buildUriSpec())));
    } else {
      discovery.registerService(
          ServiceInstance.<Void>builder()
              .name("web")
              .address("127.0.0.1")
              .port(8081)
              .uriSpec(new UriSpec("{scheme}://{address}:{port}"))
              .build());
      Program.provide(discovery);
    }
  }
}
