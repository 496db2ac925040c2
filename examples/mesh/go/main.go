// Calls the health service of a target such as xds:///web, again and again, and prints each result.
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	xdscredentials "google.golang.org/grpc/credentials/xds"
	health "google.golang.org/grpc/health/grpc_health_v1"
	_ "google.golang.org/grpc/xds" // Registers the scheme xds.
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("give a target, such as xds:///web")
	}
	// TLS if `rollcall secure` orders it for the service.
	credentials, err := xdscredentials.NewClientCredentials(xdscredentials.ClientOptions{FallbackCreds: insecure.NewCredentials()})
	if err != nil {
		log.Fatal(err)
	}
	channel, err := grpc.NewClient(os.Args[1], grpc.WithTransportCredentials(credentials))
	if err != nil {
		log.Fatal(err)
	}
	for range time.Tick(20 * time.Millisecond) {
		fmt.Println(check(health.NewHealthClient(channel)))
	}
}

func check(client health.HealthClient) string {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	answer, err := client.Check(ctx, &health.HealthCheckRequest{})
	if err != nil {
		return fmt.Sprint("failed: ", err)
	}
	return answer.Status.String()
}
