package matrix;

import io.netty.handler.ssl.SslContext;
import io.netty.handler.ssl.SslContextBuilder;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import javax.net.ssl.SNIHostName;
import javax.net.ssl.SSLException;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.cloud.gateway.config.HttpClientProperties;
import org.springframework.cloud.gateway.filter.NettyRoutingFilter;
import org.springframework.cloud.gateway.filter.headers.HttpHeadersFilter;
import org.springframework.cloud.gateway.route.Route;
import org.springframework.stereotype.Component;
import org.springframework.web.server.ServerWebExchange;
import reactor.netty.http.client.HttpClient;

/** The guide's recipe for HTTPS with the gateway. */
@Component
class ByName extends NettyRoutingFilter {
  // A shared context would let one service resume the TLS sessions of another.
  private final Map<String, SslContext> contexts = new HashMap<>();

  ByName(
      HttpClient http,
      ObjectProvider<List<HttpHeadersFilter>> filters,
      HttpClientProperties options)
      throws SSLException {
    super(http, filters, options);
    for (String name : List.of("pay", "billing")) {
      contexts.put(name, SslContextBuilder.forClient().build());
    }
  }

  @Override
  public int getOrder() {
    return super.getOrder() - 1;
  }

  @Override
  protected HttpClient getHttpClient(Route route, ServerWebExchange exchange) {
    var http = super.getHttpClient(route, exchange);
    var name = route.getUri().getHost();
    return contexts.containsKey(name)
        ? http.secure(tls -> tls.sslContext(contexts.get(name)).serverNames(new SNIHostName(name)))
        : http;
  }
}
