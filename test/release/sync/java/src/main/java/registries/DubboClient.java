package registries;

import org.apache.dubbo.config.ApplicationConfig;
import org.apache.dubbo.config.ProtocolConfig;
import org.apache.dubbo.config.ReferenceConfig;
import org.apache.dubbo.config.RegistryConfig;
import org.apache.dubbo.config.ServiceConfig;
import org.apache.dubbo.config.bootstrap.DubboBootstrap;
import org.apache.dubbo.qos.command.impl.Offline;
import org.apache.dubbo.rpc.model.FrameworkModel;

/** Arguments: "call REGISTRY", or "NAME REGISTRY HOST PORT" for a provider. */
public final class DubboClient {
  private DubboClient() {}

  public static void main(String[] args) throws Exception {
    ApplicationConfig application = new ApplicationConfig(args[0]);
    application.setQosEnable(false);
    application.setRegisterMode("interface");
    DubboBootstrap dubbo =
        DubboBootstrap.getInstance().application(application).registry(new RegistryConfig(args[1]));
    if (args[0].equals("call")) {
      ReferenceConfig<Greeter> reference = new ReferenceConfig<>();
      reference.setInterface(Greeter.class);
      reference.setGroup("blue");
      reference.setVersion("1.2.0");
      // A retry would hide a failed call.
      reference.setRetries(0);
      reference.setTimeout(60_000);
      dubbo.reference(reference).start();
      Program.keepCalling(reference.get()::name);
    } else {
      ServiceConfig<Greeter> service = new ServiceConfig<>();
      service.setInterface(Greeter.class);
      service.setGroup("blue");
      service.setVersion("1.2.0");
      service.setWarmup(1);
      service.setRef(new NamedGreeter(args[0]));
      ProtocolConfig protocol = new ProtocolConfig("tri", Integer.parseInt(args[3]));
      protocol.setHost(args[2]);
      dubbo.protocol(protocol).service(service).start();
      if (args[1].equals(RegistryConfig.NO_AVAILABLE)) {
        System.out.println("ready");
        Thread.currentThread().join();
      }
      Program.provide(() -> new Offline(FrameworkModel.defaultModel()).offline(".*"));
    }
  }

  /** Responds with its name. */
  public record NamedGreeter(String name) implements Greeter {}
}
