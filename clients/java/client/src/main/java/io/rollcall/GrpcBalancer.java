package io.rollcall;

import io.grpc.ClientStreamTracer;
import io.grpc.ConnectivityState;
import io.grpc.Deadline;
import io.grpc.LoadBalancer;
import io.grpc.Metadata;
import io.grpc.MethodDescriptor.MethodType;
import io.grpc.Status;
import java.util.Map;
import java.util.concurrent.BlockingDeque;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.Future;
import java.util.concurrent.LinkedBlockingDeque;
import java.util.stream.Collectors;

/** Picks the instance for each gRPC call, and connects to an instance when it is first picked. */
final class GrpcBalancer extends LoadBalancer {
  private static final Metadata.Key<String> PREVIOUS_ATTEMPTS =
      Metadata.Key.of("grpc-previous-rpc-attempts", Metadata.ASCII_STRING_MARSHALLER);

  private final Helper helper;
  private final Map<String, GrpcConnection> connections = new ConcurrentHashMap<>();
  private final Runnable onAnswer;

  /** A retry does not name its call's last attempt, so the newest failure stands in for that. */
  private final BlockingDeque<Pick> failures = new LinkedBlockingDeque<>(1_000);

  private Resolvers resolvers;
  private Resolver resolver;
  private Loop loop;
  private Map<String, Balancer.Node> nodes = Map.of();
  private Future<?> check;
  private boolean closed;

  /** That of all connections. */
  private volatile Security security = Security.NONE;

  /** The mutual TLS to use, or why the rule cannot be obeyed. Both may be null. */
  private record Security(CallTls tls, RollcallException error) {
    static final Security NONE = new Security(null, null);

    boolean isLike(Security other) {
      return tls == other.tls && (error == null) == (other.error == null);
    }
  }

  GrpcBalancer(Helper helper) {
    this.helper = helper;
    onAnswer = () -> loop.offload(() -> helper.getSynchronizationContext().execute(this::update));
  }

  @Override
  public Status acceptResolvedAddresses(ResolvedAddresses addresses) {
    var source = addresses.getAttributes().get(GrpcResolverProvider.SOURCE);
    if (source == null) {
      handleNameResolutionError(
          Status.UNAVAILABLE.withDescription("this balancer needs a rollcall: target"));
    } else if (resolver == null) {
      try {
        loop = source.loop();
        resolvers = source.resolvers();
        resolver = resolvers.subscribe(source.query(), onAnswer);
        update();
      } catch (RollcallException e) {
        handleNameResolutionError(statusOf(e));
      }
    }
    return Status.OK;
  }

  @Override
  public void handleNameResolutionError(Status error) {
    helper.updateBalancingState(
        ConnectivityState.TRANSIENT_FAILURE, new FixedResultPicker(PickResult.withError(error)));
  }

  @Override
  public void shutdown() {
    closed = true;
    if (check != null) {
      check.cancel(false);
    }
    if (resolver != null) {
      resolver.listeners().remove(onAnswer);
    }
    connections.values().forEach(GrpcConnection::close);
  }

  private void update() {
    if (closed) {
      return;
    }
    Map<String, Balancer.Node> former = nodes;
    nodes =
        resolver.balancer().nodes().stream()
            .collect(Collectors.toMap(Balancer.Node::authority, node -> node));
    secure();
    connections.forEach(
        (authority, connection) -> {
          Balancer.Node node = nodes.get(authority);
          // A restarted instance need not wait for the backoff of its predecessor.
          if (node == null
              || connection.failure() != null
                  && node.target().getIncarnation()
                      != former.get(authority).target().getIncarnation()) {
            connections.remove(authority).close();
          }
        });
    publish();
  }

  private Security wanted() {
    try {
      CallTls tls = resolver.tls();
      if (tls != null && !GrpcTls.isCapable(helper.getUnsafeChannelCredentials())) {
        throw RollcallException.invalid(
            "credentials",
            "cannot use mutual TLS, which "
                + tls.identity()
                + " needs; pass insecure or TLS credentials to RollcallClient.channelBuilder or"
                + " channelCredentials");
      }
      return tls == null ? Security.NONE : new Security(tls, null);
    } catch (RollcallException e) {
      return new Security(null, e);
    }
  }

  /** Returns whether it has closed the connections, which lets their calls finish. */
  private boolean secure() {
    Security next = wanted();
    boolean changed = !next.isLike(security);
    if (changed) {
      connections.values().forEach(GrpcConnection::close);
      connections.clear();
    }
    security = next;
    // An idle channel must also leave connections whose root is withdrawn.
    if (check == null && next != Security.NONE) {
      Runnable task = () -> helper.getSynchronizationContext().execute(this::checkFiles);
      check = loop.after(Identity.CHECK_MS, () -> loop.offload(task));
    }
    return changed;
  }

  private void checkFiles() {
    check = null;
    if (!closed && secure()) {
      publish();
    }
  }

  private void connect(String authority) {
    Balancer.Node node = nodes.get(authority);
    if (!closed && node != null && security.error == null) {
      connections
          .computeIfAbsent(
              authority,
              key ->
                  new GrpcConnection(
                      helper,
                      loop,
                      node.destination(),
                      security.tls,
                      this::publish,
                      () -> resolver.unreachable(key)))
          .request();
    }
  }

  /** A new picker makes gRPC pick again for waiting calls. */
  private void publish() {
    ConnectivityState state = ConnectivityState.READY;
    if (security.error != null) {
      state = ConnectivityState.TRANSIENT_FAILURE;
    } else if (connections.values().stream().allMatch(connection -> connection.ready() == null)) {
      Balancer.Node next = resolver.balancer().pick(this::isUsable);
      if (next != null && connections.values().stream().noneMatch(GrpcConnection::isConnecting)) {
        // Programs may wait for READY before their first call.
        connect(next.authority());
      }
      state =
          next == null && failure() != null
              ? ConnectivityState.TRANSIENT_FAILURE
              : ConnectivityState.CONNECTING;
    }
    helper.updateBalancingState(state, new Picker());
  }

  private boolean isUsable(Balancer.Node node) {
    GrpcConnection connection = connections.get(node.authority());
    return connection == null || connection.isUsable();
  }

  private Subchannel readyAt(Balancer.Node node) {
    GrpcConnection connection = node == null ? null : connections.get(node.authority());
    return connection == null ? null : connection.ready();
  }

  /** Returns null while an answer or a connection may still arrive. */
  private Status failure() {
    RollcallException whyEmpty = resolver.whyEmpty();
    Status failure = whyEmpty == null ? null : statusOf(whyEmpty);
    for (Balancer.Node node : resolver.balancer().nodes()) {
      GrpcConnection connection = connections.get(node.authority());
      failure = connection == null ? null : connection.failure();
      if (failure == null) {
        break;
      }
    }
    return failure;
  }

  private static boolean hasExpired(Deadline deadline) {
    return deadline != null && deadline.isExpired();
  }

  private static Reason reasonOf(Status failure) {
    if (failure.getCause() instanceof RollcallException) {
      return Reason.NO_INSTANCE;
    }
    return Reason.ofError(failure.getCause()) == Reason.TLS ? Reason.TLS : Reason.NO_CONNECTION;
  }

  private static Status statusOf(RollcallException error) {
    return Status.UNAVAILABLE.withDescription(error.getMessage()).withCause(error);
  }

  private final class Picker extends SubchannelPicker {
    @Override
    public PickResult pickSubchannel(PickSubchannelArgs args) {
      Balancer.Node node = resolver.balancer().pick(GrpcBalancer.this::isUsable);
      Security wanted = wanted();
      if (wanted.error != null) {
        return PickResult.withDrop(statusOf(wanted.error));
      }
      if (!wanted.isLike(security)) {
        helper.getSynchronizationContext().execute(GrpcBalancer.this::update);
        return PickResult.withNoResult();
      }
      if (node == null) {
        Status failure = failure();
        if (failure != null && !args.getCallOptions().isWaitForReady()) {
          resolver.countMiss(reasonOf(failure));
        }
        return failure == null ? PickResult.withNoResult() : PickResult.withError(failure);
      }
      Subchannel subchannel = readyAt(node);
      if (subchannel == null) {
        String authority = node.authority();
        helper.getSynchronizationContext().execute(() -> connect(authority));
        node = resolver.balancer().peerOf(node, peer -> readyAt(peer) != null);
        subchannel = readyAt(node);
      }
      return subchannel == null
          ? PickResult.withNoResult()
          : PickResult.withSubchannel(
              subchannel, new Reporting(node, args.getMethodDescriptor().getType()));
    }
  }

  private void remember(Pick pick, Reason reason) {
    while (reason.isError() && !failures.offerLast(pick)) {
      failures.pollFirst();
    }
  }

  private final class Reporting extends ClientStreamTracer.Factory {
    private final Balancer.Node node;
    private final MethodType type;

    Reporting(Balancer.Node node, MethodType type) {
      this.node = node;
      this.type = type;
    }

    @Override
    public ClientStreamTracer newClientStreamTracer(
        ClientStreamTracer.StreamInfo info, Metadata headers) {
      // The info that a picker gets does not count the attempts.
      Pick failed = headers.containsKey(PREVIOUS_ATTEMPTS) ? failures.pollLast() : null;
      if (failed != null) {
        failed.retried();
      }
      // If the caller streams, it decides when the response begins.
      var pick =
          new Pick(
              resolver,
              node,
              null,
              null,
              GrpcParentSpan.of(info.getCallOptions(), resolvers),
              type.clientSendsOneMessage());
      Deadline ofOptions = info.getCallOptions().getDeadline();
      Deadline ofContext = io.grpc.Context.current().getDeadline();
      return new ClientStreamTracer() {
        private volatile boolean responded;
        private volatile boolean hasTrailers;

        @Override
        public void inboundHeaders() {
          responded = true;
          pick.bodyContinued();
          // The status of a unary call follows at once, and may be an error.
          if (type == MethodType.SERVER_STREAMING) {
            pick.endWait(false);
          }
        }

        @Override
        public void inboundTrailers(Metadata trailers) {
          responded = true;
          hasTrailers = true;
        }

        @Override
        public void inboundMessage(int number) {
          pick.bodyContinued();
        }

        @Override
        public void streamClosed(Status status) {
          // A tracer sees a deadline as a cancellation if gRPC could retry, or the server is first.
          boolean isLate =
              status.getCode() == Status.Code.CANCELLED
                  && (hasExpired(ofOptions) || hasExpired(ofContext));
          Status.Code code = isLate ? Status.Code.DEADLINE_EXCEEDED : status.getCode();
          Outcome outcome =
              switch (code) {
                case UNAVAILABLE -> responded ? Outcome.UNAVAILABLE : Outcome.NO_RESPONSE;
                case DEADLINE_EXCEEDED -> responded ? Outcome.ERROR : Outcome.NO_RESPONSE;
                case CANCELLED -> responded ? Outcome.SUCCESS : Outcome.ABANDONED;
                case UNKNOWN, INTERNAL, DATA_LOSS, RESOURCE_EXHAUSTED -> Outcome.ERROR;
                default -> Outcome.SUCCESS;
              };
          pick.endWait(code != Status.Code.OK);
          // A cancellation is the usual end of a stream.
          boolean hasLeft = code == Status.Code.CANCELLED && responded && !hasTrailers;
          Reason reason = hasLeft ? Reason.NONE : Reason.ofGrpcCode(code, responded);
          pick.done(outcome, reason);
          pick.bodyEnded();
          remember(pick, reason);
        }
      };
    }
  }
}
