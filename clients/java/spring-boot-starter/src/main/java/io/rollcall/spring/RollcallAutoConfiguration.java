package io.rollcall.spring;

import io.rollcall.RollcallClient;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBooleanProperty;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.cloud.client.ConditionalOnDiscoveryEnabled;
import org.springframework.cloud.client.loadbalancer.LoadBalancerClient;
import org.springframework.cloud.client.serviceregistry.ServiceRegistryAutoConfiguration;
import org.springframework.cloud.loadbalancer.annotation.LoadBalancerClients;
import org.springframework.cloud.loadbalancer.config.BlockingLoadBalancerClientAutoConfiguration;
import org.springframework.cloud.loadbalancer.config.LoadBalancerAutoConfiguration;
import org.springframework.cloud.loadbalancer.support.LoadBalancerClientFactory;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.Environment;

/** Connects Spring Cloud's registration, discovery, load balancing and refresh to Rollcall. */
@AutoConfiguration(
    after = LoadBalancerAutoConfiguration.class,
    before = {
      BlockingLoadBalancerClientAutoConfiguration.class,
      ServiceRegistryAutoConfiguration.class
    })
@ConditionalOnBooleanProperty(name = "rollcall.enabled", matchIfMissing = true)
@EnableConfigurationProperties(RollcallProperties.class)
public class RollcallAutoConfiguration {
  @Bean
  @ConditionalOnMissingBean
  RollcallClient rollcallClient(
      RollcallProperties properties,
      Environment environment,
      ObjectProvider<SettingsImports> imports) {
    SettingsImports imported = imports.getIfAvailable();
    return imported == null
        ? properties.newClient(properties.serviceName(Binder.get(environment)))
        : imported.sharedClient(properties);
  }

  @Bean
  @ConditionalOnBean(SettingsImports.class)
  SettingsRefresher rollcallSettingsRefresher(
      SettingsImports imports, ConfigurableApplicationContext context) {
    return new SettingsRefresher(imports, context);
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnDiscoveryEnabled
  @LoadBalancerClients(defaultConfiguration = RollcallLoadBalancer.PerService.class)
  static class Discovery {
    @Bean
    @ConditionalOnMissingBean
    ServiceQueries rollcallServiceQueries(RollcallProperties properties) {
      return properties::queryOf;
    }

    @Bean
    RollcallDiscoveryClient rollcallDiscoveryClient(RollcallClient client, ServiceQueries queries) {
      return new RollcallDiscoveryClient(client, queries);
    }

    @Bean
    RollcallServiceRegistry rollcallServiceRegistry(RollcallClient client) {
      return new RollcallServiceRegistry(client);
    }

    @Bean
    @ConditionalOnMissingBean
    RollcallRegistration rollcallRegistration(
        RollcallProperties properties, Environment environment) {
      return RollcallRegistration.ofApplication(properties, environment);
    }

    @Bean
    AutoRegistration rollcallAutoRegistration(
        RollcallServiceRegistry registry,
        RollcallRegistration registration,
        RollcallProperties properties,
        Environment environment) {
      boolean enabled =
          properties.register()
              && environment.getProperty("ROLLCALL_RUN", "").isEmpty()
              && environment.getProperty(
                  "spring.cloud.service-registry.auto-registration.enabled", Boolean.class, true);
      return new AutoRegistration(registry, registration, enabled);
    }

    @Bean
    @ConditionalOnMissingBean
    @ConditionalOnBean(LoadBalancerClientFactory.class)
    LoadBalancerClient rollcallLoadBalancerClient(
        LoadBalancerClientFactory factory, RollcallDiscoveryClient discovery) {
      return new RetryingLoadBalancerClient(factory, discovery);
    }
  }
}
