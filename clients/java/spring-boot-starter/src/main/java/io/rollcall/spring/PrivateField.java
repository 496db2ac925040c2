package io.rollcall.spring;

import java.lang.reflect.Field;
import java.lang.reflect.Modifier;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.function.UnaryOperator;
import org.springframework.objenesis.SpringObjenesis;
import org.springframework.util.ClassUtils;
import org.springframework.util.ReflectionUtils;

/**
 * All private fields of other libraries that the starter uses, with the classes that have them.
 * Spring's clients offer no way to replace the transport of one call. Calls with mutual TLS fail
 * unsent if a field on their way is missing.
 */
enum PrivateField {
  // Spring Framework
  REQUEST_FACTORY(
      "requestFactory",
      In.HTTP + "AbstractClientHttpRequestFactoryWrapper",
      In.HTTP + "InterceptingClientHttpRequest",
      In.HTTP + "InterceptingClientHttpRequest$EndOfChainRequestExecution",
      In.GATEWAY_MVC + "ClientHttpRequestFactoryProxyExchange"),
  HTTP_CLIENT(
      "httpClient",
      In.HTTP + "JdkClientHttpRequestFactory",
      In.HTTP + "HttpComponentsClientHttpRequestFactory",
      In.HTTP + "ReactorClientHttpRequestFactory",
      In.HTTP + "reactive.JdkClientHttpConnector",
      In.HTTP + "reactive.ReactorClientHttpConnector",
      In.WEB + "reactive.socket.client.ReactorNettyWebSocketClient",
      In.CLOUD + "gateway.filter.NettyRoutingFilter"),
  ENCLOSING_REQUEST("this$0", In.EXECUTION_OF_SPRING_6),
  ITERATOR("iterator", In.EXECUTION_OF_SPRING_6),
  PROXY("proxy", In.HTTP + "SimpleClientHttpRequestFactory"),
  CONNECT_TIMEOUT("connectTimeout", In.HTTP + "SimpleClientHttpRequestFactory"),
  READ_TIMEOUT("readTimeout", In.HTTP + "SimpleClientHttpRequestFactory"),
  CONNECTOR(
      "connector", In.WEB + "reactive.function.client.ExchangeFunctions$DefaultExchangeFunction"),
  CLIENT_REQUEST_FACTORY("clientRequestFactory", In.WEB + "client.DefaultRestClient"),
  INTERCEPTING_REQUEST_FACTORY("interceptingRequestFactory", In.WEB + "client.DefaultRestClient"),

  // Spring Boot
  SETTINGS("settings", In.SIMPLE_FACTORY_OF_BOOT),
  REDIRECTS(
      "redirects", In.BOOT + "ClientHttpRequestFactorySettings", In.BOOT + "HttpClientSettings"),

  // Spring Cloud
  DELEGATE(
      "delegate",
      In.BALANCER + "LoadBalancerRequestAdapter",
      In.CLOUD + "openfeign.loadbalancer.FeignBlockingLoadBalancerClient",
      In.CLOUD + "openfeign.loadbalancer.RetryableFeignBlockingLoadBalancerClient"),
  REQUEST_DATA("clientHttpRequestData", In.BALANCER + "BlockingLoadBalancerRequest"),
  EXECUTION("execution", In.BALANCER + "BlockingLoadBalancerRequest$ClientHttpRequestData"),
  LOAD_BALANCER("loadBalancer", In.BALANCER + "RetryLoadBalancerInterceptor"),
  WEB_SOCKET_CLIENT("webSocketClient", In.CLOUD + "gateway.filter.WebsocketRoutingFilter"),
  PROXY_EXCHANGE("proxyExchange", In.GATEWAY_MVC + "ProxyExchangeHandlerFunction"),
  REST_CLIENT("restClient", In.GATEWAY_MVC + "RestClientProxyExchange"),

  // Feign
  CLIENT("client", "feign.hc5.ApacheHttp5Client"),

  // Apache HttpClient
  CONNECTION_MANAGER("connManager", In.APACHE + "classic.InternalHttpClient"),
  POOL("pool", In.APACHE_MANAGER),
  CONNECTION_OPERATOR("connectionOperator", In.APACHE_MANAGER),
  SOCKET_CONFIG_RESOLVER("socketConfigResolver", In.APACHE_MANAGER),
  CONNECTION_CONFIG_RESOLVER("connectionConfigResolver", In.APACHE_MANAGER),
  POLICY("policy", "org.apache.hc.core5.pool.StrictConnPool"),
  DNS_RESOLVER("dnsResolver", In.APACHE + "io.DefaultHttpClientConnectionOperator"),

  // Reactor Netty
  CHANNEL_INITIALIZER("doOnChannelInit", "reactor.netty.http.client.HttpClientConfig"),
  CONNECTION_PROVIDER("connectionProvider", "reactor.netty.http.client.HttpClientConfig");

  private static final SpringObjenesis BLANK = new SpringObjenesis();

  private final String fieldName;
  private final List<String> owners;

  PrivateField(String fieldName, String... owners) {
    this.fieldName = fieldName;
    this.owners = List.of(owners);
  }

  /** Only warns, since the application may make no call that needs the missing fields. */
  static void check() {
    List<String> missing = missing(PrivateField.class.getClassLoader());
    if (!missing.isEmpty()) {
      Log.warn(
          "calls with mutual TLS fail if they need one of these private fields, which your"
              + " versions lack: "
              + String.join(", ", missing)
              + "; upgrade the starter, or send the requests with RollcallClient.httpClient()");
    }
  }

  static List<String> missing(ClassLoader loader) {
    List<String> missing = new ArrayList<>();
    for (PrivateField each : values()) {
      each.owners.stream()
          .filter(owner -> each.isMissingFrom(owner, loader))
          .forEach(owner -> missing.add(owner + "." + each.fieldName));
    }
    return missing;
  }

  boolean isIn(Object owner) {
    return owner != null && ReflectionUtils.findField(owner.getClass(), fieldName) != null;
  }

  @SuppressWarnings("unchecked") // A wrong type fails in the caller.
  <V> V get(Object owner) {
    return (V) ReflectionUtils.getField(field(owner), owner);
  }

  <V> V getOrNull(Object owner) {
    return isIn(owner) ? get(owner) : null;
  }

  void set(Object owner, Object value) {
    Field field = field(owner);
    if (!ClassUtils.isAssignableValue(field.getType(), value)) {
      throw unknown(owner, fieldName);
    }
    ReflectionUtils.setField(field, owner, value);
  }

  /** Returns a copy in which this field has changed. Other calls still use the original. */
  @SuppressWarnings("unchecked") // The copy has the same class.
  <T, V> T with(T original, UnaryOperator<V> change) {
    V changed;
    try {
      changed = change.apply(get(original));
    } catch (ClassCastException e) {
      throw (IllegalStateException) unknown(original, fieldName).initCause(e);
    }
    T copy = (T) BLANK.newInstance(original.getClass());
    // Spring's own method for this leaves out final fields.
    ReflectionUtils.doWithFields(
        original.getClass(),
        field -> {
          ReflectionUtils.makeAccessible(field);
          field.set(copy, field.get(original));
        },
        field -> !Modifier.isStatic(field.getModifiers()));
    set(copy, changed);
    return copy;
  }

  /** It adds only TLS settings, and a switch for redirects. */
  static boolean isSimpleFactoryOfBoot(Class<?> type) {
    return In.SIMPLE_FACTORY_OF_BOOT.equals(type.getName());
  }

  /** Spring chains filters and interceptors with lambdas that their interface declares. */
  static boolean isLambdaOf(Class<?> declaring, Object candidate) {
    return candidate.getClass().isHidden() && candidate.getClass().getNestHost() == declaring;
  }

  static <V> V captured(Object lambda, Class<V> type) {
    Field field =
        Arrays.stream(lambda.getClass().getDeclaredFields())
            .filter(each -> each.getType() == type)
            .findFirst()
            .orElseThrow(() -> unknown(lambda, "of type " + type.getSimpleName()));
    ReflectionUtils.makeAccessible(field);
    return type.cast(ReflectionUtils.getField(field, lambda));
  }

  private boolean isMissingFrom(String owner, ClassLoader loader) {
    try {
      return ReflectionUtils.findField(Class.forName(owner, false, loader), fieldName) == null;
    } catch (ClassNotFoundException | LinkageError | IllegalStateException e) {
      // The application lacks the class, or a library that its fields need.
      return false;
    }
  }

  private Field field(Object owner) {
    Field field = ReflectionUtils.findField(owner.getClass(), fieldName);
    if (field == null) {
      throw unknown(owner, fieldName);
    }
    ReflectionUtils.makeAccessible(field);
    return field;
  }

  private static IllegalStateException unknown(Object owner, String field) {
    return TlsGuard.unsupported(
        "the called service",
        "this %s, without the expected private field %s,"
            .formatted(owner.getClass().getName(), field));
  }

  /** Packages and classes, by name, since most are optional or not public. */
  private static final class In {
    static final String HTTP = "org.springframework.http.client.";
    static final String WEB = "org.springframework.web.";
    static final String BOOT = "org.springframework.boot.http.client.";
    static final String CLOUD = "org.springframework.cloud.";
    static final String BALANCER = CLOUD + "client.loadbalancer.";
    static final String GATEWAY_MVC = CLOUD + "gateway.server.mvc.handler.";
    static final String APACHE = "org.apache.hc.client5.http.impl.";
    static final String APACHE_MANAGER = APACHE + "io.PoolingHttpClientConnectionManager";
    static final String EXECUTION_OF_SPRING_6 =
        HTTP + "InterceptingClientHttpRequest$InterceptingRequestExecution";
    static final String SIMPLE_FACTORY_OF_BOOT =
        BOOT + "SimpleClientHttpRequestFactoryBuilder$SimpleClientHttpsRequestFactory";
  }
}
