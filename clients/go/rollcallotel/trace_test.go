package rollcallotel

import (
	"context"
	"testing"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"

	"rollcall.example/rollcall"
	. "rollcall.example/rollcall/internal/membertest"
)

// These fakes keep the SDK out of the module's requirements.
type (
	provider struct{ noop.TracerProvider }
	tracer   struct{ noop.Tracer }
	span     struct {
		noop.Span
		log string
	}
)

func (provider) Tracer(string, ...trace.TracerOption) trace.Tracer { return tracer{} }

func (tracer) Start(ctx context.Context, name string, options ...trace.SpanStartOption) (context.Context, trace.Span) {
	s, config := &span{log: name}, trace.NewSpanStartConfig(options...)
	s.SetAttributes(config.Attributes()...)
	return trace.ContextWithSpan(ctx, s), s
}

func (*span) TracerProvider() trace.TracerProvider { return provider{} }
func (*span) SpanContext() trace.SpanContext {
	return trace.SpanContext{}.WithTraceFlags(trace.FlagsSampled)
}
func (s *span) End(...trace.SpanEndOption) { s.log += " end" }

func (s *span) SetAttributes(attributes ...attribute.KeyValue) {
	for _, a := range attributes {
		s.log += " " + string(a.Key) + "=" + a.Value.AsString()
	}
}

func TestAnAttemptHasItsOwnSpan(t *testing.T) {
	parent := &span{}
	ctx, end := Trace(trace.ContextWithSpan(t.Context(), parent), "shop", "web", rollcall.Target{ID: "a", Version: "v1"})
	end("ERROR")
	Equal(t, parent.log, "")
	Equal(t, trace.SpanFromContext(ctx).(*span).log, "web rollcall.namespace=shop rollcall.service=web "+
		"rollcall.instance.id=a rollcall.instance.version=v1 error.type=ERROR end")
}
