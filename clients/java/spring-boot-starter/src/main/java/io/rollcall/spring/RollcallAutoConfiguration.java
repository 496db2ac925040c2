package io.rollcall.spring;

import feign.Capability;
import io.rollcall.RollcallClient;
import java.util.function.UnaryOperator;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.beans.factory.SmartInitializingSingleton;
import org.springframework.beans.factory.config.BeanPostProcessor;
import org.springframework.boot.autoconfigure.AutoConfiguration;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBean;
import org.springframework.boot.autoconfigure.condition.ConditionalOnBooleanProperty;
import org.springframework.boot.autoconfigure.condition.ConditionalOnClass;
import org.springframework.boot.autoconfigure.condition.ConditionalOnMissingBean;
import org.springframework.boot.context.properties.EnableConfigurationProperties;
import org.springframework.boot.context.properties.bind.Binder;
import org.springframework.cloud.client.ConditionalOnDiscoveryEnabled;
import org.springframework.cloud.client.ConditionalOnReactiveDiscoveryEnabled;
import org.springframework.cloud.client.discovery.event.HeartbeatEvent;
import org.springframework.cloud.client.loadbalancer.LoadBalancerClient;
import org.springframework.cloud.client.loadbalancer.RetryLoadBalancerInterceptor;
import org.springframework.cloud.client.loadbalancer.reactive.LoadBalancedExchangeFilterFunction;
import org.springframework.cloud.client.loadbalancer.reactive.LoadBalancerClientRequestTransformer;
import org.springframework.cloud.client.loadbalancer.reactive.ReactorLoadBalancerClientAutoConfiguration;
import org.springframework.cloud.client.loadbalancer.reactive.RetryableLoadBalancerExchangeFilterFunction;
import org.springframework.cloud.client.serviceregistry.ServiceRegistryAutoConfiguration;
import org.springframework.cloud.gateway.filter.GlobalFilter;
import org.springframework.cloud.gateway.filter.NettyRoutingFilter;
import org.springframework.cloud.gateway.filter.WebsocketRoutingFilter;
import org.springframework.cloud.gateway.server.mvc.handler.ProxyExchangeHandlerFunction;
import org.springframework.cloud.loadbalancer.annotation.LoadBalancerClients;
import org.springframework.cloud.loadbalancer.cache.LoadBalancerCacheManager;
import org.springframework.cloud.loadbalancer.config.BlockingLoadBalancerClientAutoConfiguration;
import org.springframework.cloud.loadbalancer.config.LoadBalancerAutoConfiguration;
import org.springframework.cloud.loadbalancer.support.LoadBalancerClientFactory;
import org.springframework.context.ApplicationContext;
import org.springframework.context.ApplicationEventPublisher;
import org.springframework.context.ApplicationListener;
import org.springframework.context.ConfigurableApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.context.annotation.Configuration;
import org.springframework.core.env.Environment;
import org.springframework.web.reactive.function.client.WebClient;

/** Connects Spring Cloud's registration, discovery, load balancing and refresh to Rollcall. */
@AutoConfiguration(
    after = LoadBalancerAutoConfiguration.class,
    before = {
      BlockingLoadBalancerClientAutoConfiguration.class,
      ReactorLoadBalancerClientAutoConfiguration.class,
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

  /** Runs late, since the tracer's exporter may itself need the client. */
  @Bean
  SmartInitializingSingleton rollcallTracing(
      ObjectProvider<RollcallClient> clients, ApplicationContext context) {
    return () ->
        Tracing.tracerOf(context)
            .ifPresent(tracer -> clients.forEach(client -> client.traceWith(tracer)));
  }

  /** It has no condition, since an ahead-of-time build would evaluate that without the imports. */
  @Bean
  SettingsRefresher rollcallSettingsRefresher(
      ObjectProvider<SettingsImports> imports, ConfigurableApplicationContext context) {
    return new SettingsRefresher(imports.getIfAvailable(SettingsImports::new), context);
  }

  /** A subclass stays, as others may inject it by type. */
  private static <T> BeanPostProcessor wrapping(Class<T> type, UnaryOperator<T> wrap) {
    return new BeanPostProcessor() {
      @Override
      public Object postProcessAfterInitialization(Object bean, String name) {
        return bean.getClass() == type ? wrap.apply(type.cast(bean)) : bean;
      }
    };
  }

  @Configuration(proxyBeanMethods = false)
  @ConditionalOnDiscoveryEnabled
  @LoadBalancerClients(defaultConfiguration = BalancerConfiguration.class)
  static class Discovery {
    @Bean
    @ConditionalOnMissingBean
    ServiceQueries rollcallServiceQueries(RollcallProperties properties) {
      return properties::queryOf;
    }

    @Bean
    Catalog rollcallCatalog(RollcallClient client, ApplicationEventPublisher events) {
      return new Catalog(client, events);
    }

    @Bean
    RollcallDiscoveryClient rollcallDiscoveryClient(
        RollcallClient client,
        ServiceQueries queries,
        Catalog catalog,
        RollcallProperties properties) {
      if (properties.identity() != null) {
        PrivateField.check();
      }
      return new RollcallDiscoveryClient(client, queries, catalog);
    }

    /** Spring's own balancers would keep calling a stopped instance until their list expires. */
    @Bean
    ApplicationListener<HeartbeatEvent> rollcallCacheEviction(
        ObjectProvider<LoadBalancerCacheManager> managers) {
      return event ->
          managers.forEach(
              manager -> manager.getCacheNames().forEach(name -> manager.getCache(name).clear()));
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
        ApplicationContext context) {
      return new AutoRegistration(registry, registration, properties, context);
    }

    @Bean
    @ConditionalOnMissingBean
    @ConditionalOnBean(LoadBalancerClientFactory.class)
    LoadBalancerClient rollcallLoadBalancerClient(
        LoadBalancerClientFactory factory,
        RollcallDiscoveryClient discovery,
        ApplicationContext context) {
      for (String name : BalancerConfiguration.unusedSources(context)) {
        Log.warn(
            "calls ignore the instances of "
                + name
                + ", unless a ServiceInstanceListSupplier lists them");
      }
      return new RetryingLoadBalancerClient(factory, discovery, context);
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnBooleanProperty(
        name = "management.health.rollcall.enabled",
        matchIfMissing = true)
    static class Health {
      @Bean("rollcallHealthIndicator")
      @ConditionalOnClass(name = RegistrationHealth.BOOT_3)
      static RegistrationHealth boot3(ObjectProvider<RollcallRegistration> registration) {
        return new RegistrationHealth(RegistrationHealth.BOOT_3, registration);
      }

      @Bean("rollcallHealthContributor")
      @ConditionalOnClass(name = RegistrationHealth.BOOT_4)
      static RegistrationHealth boot4(ObjectProvider<RollcallRegistration> registration) {
        return new RegistrationHealth(RegistrationHealth.BOOT_4, registration);
      }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnReactiveDiscoveryEnabled
    static class Reactive {
      @Bean
      RollcallReactiveDiscoveryClient rollcallReactiveDiscoveryClient(
          RollcallDiscoveryClient discovery) {
        return new RollcallReactiveDiscoveryClient(discovery);
      }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(WebClient.class)
    static class WebFlux {
      @Bean
      @ConditionalOnMissingBean(LoadBalancedExchangeFilterFunction.class)
      @ConditionalOnBean(LoadBalancerClientFactory.class)
      @ConditionalOnBooleanProperty(
          name = "spring.cloud.loadbalancer.retry.enabled",
          havingValue = false,
          matchIfMissing = true)
      WebClientRetries loadBalancerExchangeFilterFunction(
          LoadBalancerClientFactory factory,
          ObjectProvider<LoadBalancerClientRequestTransformer> transformers) {
        return new WebClientRetries(factory, transformers.orderedStream().toList());
      }

      @Bean
      static BeanPostProcessor rollcallSecureRetryFilter() {
        return wrapping(
            RetryableLoadBalancerExchangeFilterFunction.class, SecureExchanges.WithRetries::new);
      }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(GlobalFilter.class)
    static class Gateway {
      @Bean
      GatewayRetries rollcallGatewayRetries() {
        return new GatewayRetries();
      }

      @Bean
      GatewayBodies rollcallGatewayBodies() {
        return new GatewayBodies();
      }

      @Bean
      SecureGateway.Reservation rollcallGatewayReservation() {
        return new SecureGateway.Reservation();
      }

      @Bean
      SecureGateway rollcallSecureGateway(
          ObjectProvider<NettyRoutingFilter> http, ObjectProvider<WebsocketRoutingFilter> sockets) {
        return new SecureGateway(http, sockets);
      }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(ProxyExchangeHandlerFunction.class)
    static class GatewayMvc {
      /** This gateway has no global filters. */
      @Bean
      static BeanPostProcessor rollcallGatewayMvcRetries() {
        return wrapping(ProxyExchangeHandlerFunction.class, GatewayMvcRetries::new);
      }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(name = "org.springframework.retry.support.RetryTemplate")
    static class SpringRetry {
      @Bean
      static BeanPostProcessor rollcallSecureRetryInterceptor() {
        return wrapping(RetryLoadBalancerInterceptor.class, SecureRetryInterceptor::around);
      }
    }

    @Configuration(proxyBeanMethods = false)
    @ConditionalOnClass(Capability.class)
    static class Feign {
      @Bean
      FeignRetries rollcallFeignRetries() {
        return new FeignRetries();
      }

      @Bean
      SecureFeign rollcallSecureFeign(RollcallDiscoveryClient discovery) {
        return new SecureFeign(discovery);
      }
    }
  }
}
