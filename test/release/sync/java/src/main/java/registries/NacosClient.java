package registries;

import com.alibaba.nacos.api.naming.NamingFactory;
import com.alibaba.nacos.api.naming.NamingService;
import java.net.URI;

/** Calls or registers "web" with Nacos' client. */
public final class NacosClient {
  private NacosClient() {}

  public static void main(String[] args) throws Exception {
    NamingService naming = NamingFactory.createNamingService("127.0.0.1:8848");
    if (args[0].equals("call")) {
      Program.keepCalling(
          () -> {
            String server = naming.selectOneHealthyInstance("web").toInetAddr();
            return Program.get(URI.create("http://" + server));
          });
    } else {
      naming.registerInstance("web", "127.0.0.1", 8081);
      Program.provide(() -> naming.deregisterInstance("web", "127.0.0.1", 8081));
    }
  }
}
