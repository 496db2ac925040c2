package rollcall

import "context"

// Tracer starts the span of one attempt to call a service. It returns the context for the attempt, and a function
// that ends the span, with an empty error type after a success. The package rollcallotel has one for OpenTelemetry.
// The target is empty if the service has no instance to call.
type Tracer func(ctx context.Context, namespace, service string, target Target) (context.Context, func(errorType string))
