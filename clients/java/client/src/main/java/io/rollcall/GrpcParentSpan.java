package io.rollcall;

import io.grpc.CallOptions;
import io.grpc.Channel;
import io.grpc.ClientCall;
import io.grpc.ClientInterceptor;
import io.grpc.MethodDescriptor;

/** Remembers the span of a call, which continues on another thread if it waits for a connection. */
record GrpcParentSpan(Resolvers resolvers) implements ClientInterceptor {
  private static final CallOptions.Key<CallTracer> KEY = CallOptions.Key.create("io.rollcall.span");

  /** Channels that a framework builds lack the interceptor. */
  static CallTracer.Span of(CallOptions options, Resolvers resolvers) {
    CallTracer remembered = options.getOption(KEY);
    return remembered == null ? resolvers.currentSpan() : Spans.current(remembered);
  }

  @Override
  public <Q, R> ClientCall<Q, R> interceptCall(
      MethodDescriptor<Q, R> method, CallOptions options, Channel next) {
    CallTracer.Span span = resolvers.currentSpan();
    return next.newCall(method, span == null ? options : options.withOption(KEY, () -> span));
  }
}
