package io.rollcall.spring;

import java.util.Set;
import java.util.stream.Stream;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.cloud.client.discovery.simple.SimpleDiscoveryClient;
import org.springframework.cloud.loadbalancer.core.ReactorLoadBalancer;
import org.springframework.cloud.loadbalancer.core.ReactorServiceInstanceLoadBalancer;
import org.springframework.cloud.loadbalancer.core.RoundRobinLoadBalancer;
import org.springframework.cloud.loadbalancer.core.ServiceInstanceListSupplier;
import org.springframework.cloud.loadbalancer.support.LoadBalancerClientFactory;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Fallback;
import org.springframework.core.env.Environment;

/** Selects the load balancer. Spring creates a child context with this class for each service. */
class BalancerConfiguration {
  /** Rollcall does their job, and they would lose its routes. */
  private static final Set<String> REPLACED_POLICIES =
      Set.of("zone-preference", "weighted", "health-check", "subset");

  @Bean
  @Fallback
  @ConditionalOnMissingBean(ReactorLoadBalancer.class)
  ReactorServiceInstanceLoadBalancer rollcallLoadBalancer(
      RollcallDiscoveryClient discovery, ConfigurableApplicationContext context) {
    Environment environment = context.getEnvironment();
    String service = environment.getRequiredProperty(LoadBalancerClientFactory.PROPERTY_NAME);
    String policy =
        environment.getProperty(
            "spring.cloud.loadbalancer.clients." + service + ".configurations",
            environment.getProperty("spring.cloud.loadbalancer.configurations", "default"));
    boolean replaced = REPLACED_POLICIES.contains(policy);
    if (hasCustomSupplier(context.getBeanFactory()) || !replaced && !"default".equals(policy)) {
      Log.warn(
          "calls to "
              + service
              + " ignore Rollcall's routes and zones, as they have their own balancer configuration");
      return new RoundRobinLoadBalancer(
          context.getBeanProvider(ServiceInstanceListSupplier.class), service);
    }
    if (replaced) {
      Log.warn(
          "spring.cloud.loadbalancer.configurations="
              + policy
              + " does not apply to "
              + service
              + "; use rollcall.zone, rollcall.instance.weight or rollcall.instance.health-path");
    }
    var simple = context.getBeanProvider(SimpleDiscoveryClient.class).getIfUnique();
    return new RollcallLoadBalancer(
        discovery,
        service,
        simple == null || simple.getInstances(service).isEmpty()
            ? null
            : new StaticInstances(discovery, service, () -> simple.getInstances(service)));
  }

  private static boolean hasCustomSupplier(ConfigurableListableBeanFactory beans) {
    return Stream.of(beans.getBeanNamesForType(ServiceInstanceListSupplier.class))
        .map(name -> String.valueOf(beans.getBeanDefinition(name).getFactoryBeanName()))
        .anyMatch(factory -> !factory.startsWith("org.springframework.cloud.loadbalancer."));
  }
}
