// Package rollcallotel names the called service and instance in a program's OpenTelemetry traces:
//
//	client, err := rollcall.New(rollcall.Config{Tracer: rollcallotel.Trace})
//
// The package is separate so that other programs do not link OpenTelemetry.
package rollcallotel

import (
	"context"
	"slices"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"rollcall.example/rollcall"
)

// Trace is a [rollcall.Tracer]. It adds a child to the span of ctx, with that span's provider, and begins no trace.
func Trace(ctx context.Context, namespace, service string, target rollcall.Target) (context.Context, func(string)) {
	parent := trace.SpanFromContext(ctx)
	// A parent that has ended records nothing more, but its trace continues.
	if !parent.SpanContext().IsSampled() {
		return ctx, func(string) {}
	}
	attributes := slices.DeleteFunc([]attribute.KeyValue{
		attribute.String("rollcall.namespace", namespace),
		attribute.String("rollcall.service", service),
		attribute.String("rollcall.instance.id", target.ID),
		attribute.String("rollcall.instance.version", target.Version),
		attribute.String("rollcall.instance.zone", target.Zone),
	}, func(a attribute.KeyValue) bool { return a.Value.AsString() == "" })
	ctx, span := parent.TracerProvider().Tracer("rollcall").Start(ctx, service, trace.WithAttributes(attributes...))
	return ctx, func(errorType string) {
		if errorType != "" {
			span.SetAttributes(attribute.String("error.type", errorType))
			span.SetStatus(codes.Error, "")
		}
		span.End()
	}
}
