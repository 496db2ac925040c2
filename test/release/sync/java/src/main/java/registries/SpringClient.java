package registries;

import org.springframework.boot.SpringApplication;
import org.springframework.boot.autoconfigure.EnableAutoConfiguration;
import org.springframework.cloud.client.loadbalancer.LoadBalancerClient;
import org.springframework.context.ConfigurableApplicationContext;

/** Calls or registers "web" with Spring Cloud. Its properties choose Eureka or ZooKeeper. */
@EnableAutoConfiguration
public class SpringClient {
  public static void main(String[] args) throws Exception {
    ConfigurableApplicationContext context = SpringApplication.run(SpringClient.class, args);
    if (args[0].equals("call")) {
      LoadBalancerClient balancer = context.getBean(LoadBalancerClient.class);
      Program.keepCalling(() -> Program.get(balancer.choose("web").getUri()));
    } else {
      Program.provide(context);
    }
  }
}
