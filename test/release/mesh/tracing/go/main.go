// Starts background work in a request, and calls in every way that the library offers.
package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"

	"go.opentelemetry.io/contrib/instrumentation/google.golang.org/grpc/otelgrpc"
	"go.opentelemetry.io/contrib/instrumentation/net/http/otelhttp"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/trace"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	health "google.golang.org/grpc/health/grpc_health_v1"

	"rollcall.example/rollcall"
	"rollcall.example/rollcall/rollcallgrpc"
	"rollcall.example/rollcall/rollcallotel"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func get(ctx context.Context, transport http.RoundTripper, url string) []byte {
	request := must(http.NewRequestWithContext(ctx, http.MethodGet, url, nil))
	response := must((&http.Client{Transport: transport}).Do(request))
	defer response.Body.Close()
	return must(io.ReadAll(response.Body))
}

func handle(w http.ResponseWriter, r *http.Request) {
	ctx := r.Context()
	client := must(rollcall.New(rollcall.Config{Tracer: rollcallotel.Trace}))
	must(client.Lock(ctx, rand.Text()))
	must(rollcall.Settings(ctx, client, "shop/", rollcall.Strings))

	conn := must(grpc.NewClient("rollcall:///go-grpc", rollcallgrpc.With(client),
		grpc.WithStatsHandler(otelgrpc.NewClientHandler()), grpc.WithTransportCredentials(insecure.NewCredentials())))
	defer conn.Close()
	must(health.NewHealthClient(conn).Check(ctx, &health.HealthCheckRequest{}))
	_, done, err := client.Pick(ctx, "go-pick")
	must(done, err)(nil)
	get(ctx, client.Transport(otelhttp.NewTransport(nil)), "http://go-inner/")
	w.Write(get(ctx, otelhttp.NewTransport(client.Transport(nil)), "http://java/"))
}

func main() {
	otel.SetTracerProvider(trace.NewTracerProvider(trace.WithBatcher(must(otlptracehttp.New(context.Background())))))
	otel.SetTextMapPropagator(propagation.TraceContext{})
	listener := must(net.Listen("tcp", "127.0.0.1:8002"))
	fmt.Println("ready")
	log.Fatal(http.Serve(listener, otelhttp.NewHandler(http.HandlerFunc(handle), "GET")))
}
