package io.rollcall.spring;

import feign.Capability;
import feign.Client;
import feign.Request;
import feign.Response;
import io.rollcall.CallTls;
import java.io.ByteArrayOutputStream;
import java.io.IOException;
import java.io.InputStream;
import java.io.OutputStream;
import java.net.URI;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.TreeMap;
import java.util.zip.DeflaterOutputStream;
import java.util.zip.GZIPInputStream;
import java.util.zip.GZIPOutputStream;
import java.util.zip.InflaterInputStream;
import org.springframework.core.Ordered;
import org.springframework.http.HttpHeaders;
import org.springframework.http.HttpMethod;
import org.springframework.http.MediaType;
import org.springframework.http.client.ClientHttpRequest;
import org.springframework.http.client.ClientHttpResponse;

/** Adds mutual TLS to Feign's load-balanced clients. Public only for Feign's reflection. */
public final class SecureFeign implements Capability, Ordered {
  private static final String SPRING = "org.springframework.cloud.openfeign.loadbalancer.";
  private static final Set<String> BALANCERS =
      Set.of(
          SPRING + "FeignBlockingLoadBalancerClient",
          SPRING + "RetryableFeignBlockingLoadBalancerClient");
  private static final Set<String> DEFAULTS = Set.of("feign.Client$Default", "feign.DefaultClient");

  private final RollcallDiscoveryClient discovery;

  SecureFeign(RollcallDiscoveryClient discovery) {
    this.discovery = discovery;
  }

  /** Other capabilities hide the client in their wrappers. */
  @Override
  public int getOrder() {
    return HIGHEST_PRECEDENCE;
  }

  @Override
  public Client enrich(Client client) {
    if (!BALANCERS.contains(client.getClass().getName()) || !PrivateField.DELEGATE.isIn(client)) {
      return client;
    }
    Client balancer = PrivateField.DELEGATE.with(client, this::switching);
    return (request, options) ->
        SecureCall.during(
            new SecureCall(URI.create(request.url()).getHost()),
            () -> balancer.execute(request, options));
  }

  private Client switching(Client plain) {
    return (request, options) -> {
      SecureCall call = SecureCall.onThisThread();
      // With Spring Retry and no instance, Feign would call the service's name in plaintext.
      if (call.tls() == null
          && call.service().equals(URI.create(request.url()).getHost())
          && discovery.needsTls(call.service())) {
        throw new IOException(
            call.service()
                + " has no callable instance; run `rollcall explain "
                + call.service()
                + "`");
      }
      Client chosen = call.transport(plain, tls -> secured(plain, call.service(), tls, request));
      return SecureCall.during(null, () -> chosen.execute(request, options));
    };
  }

  private static Client secured(Client given, String service, CallTls tls, Request addressed) {
    String type = given.getClass().getName();
    if ("feign.hc5.ApacheHttp5Client".equals(type)) {
      return new SecureApache(service, tls, URI.create(addressed.url()))
          .within(given, PrivateField.CLIENT);
    }
    if (!DEFAULTS.contains(type)) {
      throw TlsGuard.unsupported(service, "this " + type);
    }
    return (request, options) ->
        send(
            request,
            new SecureRequests(service, tls)
                .forUrlConnection(
                    options.connectTimeoutMillis(),
                    options.readTimeoutMillis(),
                    options.isFollowRedirects())
                .createRequest(
                    URI.create(request.url()), HttpMethod.valueOf(request.httpMethod().name())));
  }

  /** Feign leaves it to its default client to apply Content-Encoding, in both directions. */
  private static Response send(Request request, ClientHttpRequest call) throws IOException {
    HttpHeaders sent = call.getHeaders();
    request.headers().forEach((name, values) -> sent.put(name, List.copyOf(values)));
    if (sent.getFirst(HttpHeaders.ACCEPT) == null) {
      sent.set(HttpHeaders.ACCEPT, MediaType.ALL_VALUE);
    }
    if (request.body() != null) {
      byte[] body =
          encoded(
              request.body(),
              request.headers().getOrDefault(HttpHeaders.CONTENT_ENCODING, List.of()));
      sent.setContentLength(body.length);
      call.getBody().write(body);
    }
    ClientHttpResponse response = call.execute();
    Map<String, Collection<String>> headers = new TreeMap<>(String.CASE_INSENSITIVE_ORDER);
    response.getHeaders().forEach(headers::put);
    InputStream raw = response.getBody();
    InputStream body = decoded(raw, headers.getOrDefault(HttpHeaders.CONTENT_ENCODING, List.of()));
    long length = body == raw ? response.getHeaders().getContentLength() : -1;
    return Response.builder()
        .request(request)
        .status(response.getStatusCode().value())
        .reason(response.getStatusText())
        .headers(headers)
        .body(body, length < 0 || length > Integer.MAX_VALUE ? null : (int) length)
        .build();
  }

  private static byte[] encoded(byte[] body, Collection<String> encodings) throws IOException {
    boolean isGzip = encodings.contains("gzip");
    if (!isGzip && !encodings.contains("deflate")) {
      return body;
    }
    var bytes = new ByteArrayOutputStream();
    try (OutputStream out =
        isGzip ? new GZIPOutputStream(bytes) : new DeflaterOutputStream(bytes)) {
      out.write(body);
    }
    return bytes.toByteArray();
  }

  private static InputStream decoded(InputStream body, Collection<String> encodings)
      throws IOException {
    if (encodings.contains("gzip")) {
      return new GZIPInputStream(body);
    }
    return encodings.contains("deflate") ? new InflaterInputStream(body) : body;
  }
}
