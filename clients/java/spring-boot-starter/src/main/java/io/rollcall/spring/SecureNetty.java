package io.rollcall.spring;

import io.netty.channel.Channel;
import io.netty.channel.ChannelHandlerContext;
import io.netty.handler.ssl.ClientAuth;
import io.netty.handler.ssl.IdentityCipherSuiteFilter;
import io.netty.handler.ssl.JdkSslContext;
import io.netty.handler.ssl.SslHandler;
import io.netty.handler.timeout.IdleStateEvent;
import io.netty.handler.timeout.IdleStateHandler;
import io.rollcall.CallTls;
import java.net.InetSocketAddress;
import java.net.SocketAddress;
import java.net.URI;
import java.util.List;
import java.util.concurrent.atomic.AtomicBoolean;
import javax.net.ssl.SNIHostName;
import org.springframework.context.Lifecycle;
import reactor.netty.ChannelPipelineConfigurer;
import reactor.netty.ConnectionObserver;
import reactor.netty.NettyPipeline;
import reactor.netty.channel.ChannelOperations;
import reactor.netty.http.HttpProtocol;
import reactor.netty.http.client.HttpClient;
import reactor.netty.resources.ConnectionProvider;
import reactor.netty.tcp.SslProvider;

/**
 * Adds mutual TLS to Reactor Netty's connections to a service, whatever the URL's scheme. The
 * client keeps its handlers and its redirects. Reactor Netty selects a pool by the hash of this
 * record, so services and versions of the identity share no connections.
 *
 * @param own the client's own step, which comes first
 */
record SecureNetty(
    ChannelPipelineConfigurer own,
    CallTls tls,
    URI called,
    boolean followsRedirects,
    boolean isHttp2)
    implements ChannelPipelineConfigurer {
  private static final int IDLE_SECONDS = 30;
  private static final SecurePools<NettyPool> POOLS = new SecurePools<>(NettyPool::retire);

  /** Returns a copy of a connector, request factory or routing filter, for one call. */
  static <T> T within(T owner, CallTls tls, URI url) {
    // Spring may create the client only when it is first used.
    if (owner instanceof Lifecycle lifecycle && !lifecycle.isRunning()) {
      lifecycle.start();
    }
    return PrivateField.HTTP_CLIENT.with(owner, (HttpClient given) -> client(given, tls, url));
  }

  private static HttpClient client(HttpClient given, CallTls tls, URI url) {
    var config = given.configuration();
    var step =
        new SecureNetty(
            config.doOnChannelInit(),
            tls,
            URI.create(url.getScheme() + "://" + url.getRawAuthority()),
            config.followRedirectPredicate() != null,
            List.of(config.protocols()).equals(List.of(HttpProtocol.H2C)));
    ConnectionProvider plain = config.connectionProvider();
    NettyPool pool = POOLS.get(tls, plain, () -> new NettyPool(plain));
    var redirected = new AtomicBoolean();
    HttpClient copy =
        given
            .protocol(step.isHttp2 ? HttpProtocol.H2C : HttpProtocol.HTTP11)
            .doOnRedirect((response, connection) -> redirected.set(true))
            .mapConnect(
                connecting ->
                    pool.counted(connecting)
                        .onErrorMap(
                            error -> redirected.get() && Failures.isUnsentWithTls(error),
                            Failures::afterRedirect));
    // The method of that name would give each call another hash, and so its own pool.
    PrivateField.CHANNEL_INITIALIZER.set(copy.configuration(), step);
    pool.install(copy);
    return copy;
  }

  @Override
  public void onChannelInit(ConnectionObserver observer, Channel channel, SocketAddress remote) {
    own.onChannelInit(observer, channel, remote);
    if (followsRedirects
        && remote instanceof InetSocketAddress to
        && !tls.protects(called, to.getHostString(), to.getPort())) {
      return;
    }
    // For https, the client has added TLS with its own roots.
    for (String name :
        List.of(
            NettyPipeline.SslReader, NettyPipeline.SslLoggingHandler, NettyPipeline.SslHandler)) {
      if (channel.pipeline().get(name) != null) {
        channel.pipeline().remove(name);
      }
    }
    SslProvider.builder()
        .sslContext(context())
        .handlerConfigurator(this::addNames)
        .build()
        .addSslHandler(channel, remote, false);
    if (!isHttp2) {
      channel.pipeline().addFirst(new IdleCloser());
    }
  }

  private JdkSslContext context() {
    return new JdkSslContext(
        tls.sslContext(),
        true,
        null,
        IdentityCipherSuiteFilter.INSTANCE,
        null,
        ClientAuth.NONE,
        null,
        false);
  }

  private void addNames(SslHandler handler) {
    var parameters = handler.engine().getSSLParameters();
    parameters.setServerNames(List.of(new SNIHostName(tls.serverName())));
    parameters.setApplicationProtocols(new String[] {isHttp2 ? "h2" : "http/1.1"});
    handler.engine().setSSLParameters(parameters);
  }

  /** One long call, such as a WebSocket, keeps all of a retired pool open. */
  private static final class IdleCloser extends IdleStateHandler {
    IdleCloser() {
      super(0, 0, IDLE_SECONDS);
    }

    @Override
    protected void channelIdle(ChannelHandlerContext context, IdleStateEvent event) {
      if (ChannelOperations.get(context.channel()) == null) {
        context.channel().close();
      }
    }
  }
}
