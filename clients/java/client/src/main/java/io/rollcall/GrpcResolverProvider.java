package io.rollcall;

import static java.nio.charset.StandardCharsets.UTF_8;

import io.grpc.Attributes;
import io.grpc.LoadBalancer;
import io.grpc.LoadBalancerProvider;
import io.grpc.LoadBalancerRegistry;
import io.grpc.NameResolver;
import io.grpc.NameResolverProvider;
import java.net.URI;
import java.net.URLDecoder;
import java.util.List;
import java.util.Map;

/** Resolves {@code rollcall://[NAMESPACE]/SERVICE[?tag=TAG]} for {@link GrpcBalancer}. */
final class GrpcResolverProvider extends NameResolverProvider {
  static final String NAME = "rollcall";
  static final Attributes.Key<Source> SOURCE = Attributes.Key.create("io.rollcall.source");

  /** The balancer reads the answers itself, so that an acknowledged answer is already in force. */
  record Source(Resolvers resolvers, Query query, Loop loop) {}

  static {
    LoadBalancerRegistry.getDefaultRegistry().register(new BalancerProvider());
  }

  private final Resolvers resolvers;
  private final Loop loop;

  /** A service config selects the balancer, but replaces the channel's default config. */
  private final boolean withServiceConfig;

  GrpcResolverProvider(Resolvers resolvers, Loop loop, boolean withServiceConfig) {
    this.resolvers = resolvers;
    this.loop = loop;
    this.withServiceConfig = withServiceConfig;
  }

  @Override
  protected boolean isAvailable() {
    return true;
  }

  /** Below that of DNS, which stays the default scheme. */
  @Override
  protected int priority() {
    return 4;
  }

  @Override
  public String getDefaultScheme() {
    return NAME;
  }

  @Override
  public NameResolver newNameResolver(URI target, NameResolver.Args args) {
    if (!NAME.equals(target.getScheme())) {
      return null;
    }
    Query query = queryOf(target);
    var result =
        NameResolver.ResolutionResult.newBuilder()
            .setAttributes(
                Attributes.newBuilder().set(SOURCE, new Source(resolvers, query, loop)).build());
    if (withServiceConfig) {
      result.setServiceConfig(
          args.getServiceConfigParser()
              .parseServiceConfig(Map.of("loadBalancingConfig", List.of(Map.of(NAME, Map.of())))));
    }
    return new NameResolver() {
      @Override
      public String getServiceAuthority() {
        return query.service();
      }

      @Override
      public void start(Listener2 listener) {
        listener.onResult(result.build());
      }

      @Override
      public void shutdown() {}
    };
  }

  private static Query queryOf(URI target) {
    String path = target.getPath();
    if (path == null || path.isEmpty()) {
      throw RollcallException.invalid(
          "target", "write rollcall:///SERVICE or rollcall://NAMESPACE/SERVICE");
    }
    Query query =
        Query.of(target.getAuthority() == null ? path.substring(1) : target.getAuthority() + path)
            .prefer("grpc");
    for (String parameter :
        target.getRawQuery() == null ? new String[0] : target.getRawQuery().split("&")) {
      if (!parameter.startsWith("tag=")) {
        throw RollcallException.invalid(
            "target", "has the unknown parameter " + parameter + "; use tag=TAG");
      }
      query = query.tags(URLDecoder.decode(parameter.substring("tag=".length()), UTF_8));
    }
    return query;
  }

  private static final class BalancerProvider extends LoadBalancerProvider {
    @Override
    public boolean isAvailable() {
      return true;
    }

    @Override
    public int getPriority() {
      return 5;
    }

    @Override
    public String getPolicyName() {
      return NAME;
    }

    @Override
    public LoadBalancer newLoadBalancer(LoadBalancer.Helper helper) {
      return new GrpcBalancer(helper);
    }
  }
}
