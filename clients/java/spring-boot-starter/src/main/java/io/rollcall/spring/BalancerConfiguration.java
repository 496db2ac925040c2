package io.rollcall.spring;

import java.util.List;
import java.util.Set;
import java.util.stream.Stream;
import org.springframework.beans.factory.BeanFactoryUtils;
import org.springframework.beans.factory.config.ConfigurableListableBeanFactory;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.cloud.client.discovery.DiscoveryClient;
import org.springframework.cloud.client.discovery.ReactiveDiscoveryClient;
import org.springframework.cloud.client.discovery.simple.SimpleDiscoveryClient;
import org.springframework.cloud.loadbalancer.core.ReactorLoadBalancer;
import org.springframework.cloud.loadbalancer.core.ReactorServiceInstanceLoadBalancer;
import org.springframework.cloud.loadbalancer.core.RoundRobinLoadBalancer;
import org.springframework.cloud.loadbalancer.core.ServiceInstanceListSupplier;
import org.springframework.cloud.loadbalancer.support.LoadBalancerClientFactory;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Fallback;
import org.springframework.core.env.Environment;

/**
 * Selects the load balancer. Spring creates a child context with this class for each service.
 * Public only for the code that Spring generates ahead of time.
 */
public class BalancerConfiguration {
  /** Rollcall does their job, and they would lose its routes. */
  private static final Set<String> REPLACED_POLICIES =
      Set.of("zone-preference", "weighted", "health-check", "subset");

  BalancerConfiguration() {}

  @Bean
  @Fallback
  @ConditionalOnMissingBean(ReactorLoadBalancer.class)
  ReactorServiceInstanceLoadBalancer rollcallLoadBalancer(
      RollcallDiscoveryClient discovery, ConfigurableApplicationContext context) {
    Environment environment = context.getEnvironment();
    String service = environment.getRequiredProperty(LoadBalancerClientFactory.PROPERTY_NAME);
    String policy = policyOf(environment, service);
    boolean replaced = REPLACED_POLICIES.contains(policy);
    if (hasCustomSupplier(context.getBeanFactory())
        || hasBean(context.getParent(), ServiceInstanceListSupplier.class)
        || !replaced && !"default".equals(policy)) {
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

  @Bean
  TlsGuard rollcallTlsGuard(RollcallDiscoveryClient discovery, Environment environment) {
    return new TlsGuard(
        discovery, environment.getRequiredProperty(LoadBalancerClientFactory.PROPERTY_NAME));
  }

  /** Returns whether the main context has nothing that could affect the service's balancer. */
  static boolean isDefault(
      ApplicationContext main, LoadBalancerClientFactory factory, String service) {
    var simple = main.getBeanProvider(SimpleDiscoveryClient.class).getIfUnique();
    return "default".equals(policyOf(main.getEnvironment(), service))
        && (simple == null || simple.getInstances(service).isEmpty())
        && !hasBean(main, ServiceInstanceListSupplier.class)
        && !hasBean(main, ReactorLoadBalancer.class)
        && factory.getConfigurations().values().stream()
            .filter(
                client ->
                    client.getName().equals(service) || client.getName().startsWith("default."))
            .flatMap(client -> Stream.of(client.getConfiguration()))
            .allMatch(BalancerConfiguration.class::equals);
  }

  /** Returns the names of the discovery clients whose instances get no calls. */
  static List<String> unusedSources(ApplicationContext main) {
    return Stream.of(DiscoveryClient.class, ReactiveDiscoveryClient.class)
        .flatMap(type -> Stream.of(main.getBeanNamesForType(type)))
        .filter(
            name ->
                !name.matches(
                    "(?:rollcall|simple|composite|reactiveComposite)(?:Reactive)?DiscoveryClient"))
        .toList();
  }

  private static String policyOf(Environment environment, String service) {
    return environment.getProperty(
        "spring.cloud.loadbalancer.clients." + service + ".configurations",
        environment.getProperty("spring.cloud.loadbalancer.configurations", "default"));
  }

  private static boolean hasBean(ApplicationContext context, Class<?> type) {
    return BeanFactoryUtils.beanNamesForTypeIncludingAncestors(context, type).length > 0;
  }

  private static boolean hasCustomSupplier(ConfigurableListableBeanFactory beans) {
    return Stream.of(beans.getBeanNamesForType(ServiceInstanceListSupplier.class))
        .map(name -> String.valueOf(beans.getBeanDefinition(name).getFactoryBeanName()))
        .anyMatch(factory -> !factory.startsWith("org.springframework.cloud.loadbalancer."));
  }
}
