// Calls or registers the service "acme/web" in etcd, with etcd's gRPC naming or with go-zero.
//
// Arguments: "call FORMAT", "register FORMAT", or "serve NAME PORT".
package main

import (
	"context"
	"fmt"
	"log"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/zeromicro/go-zero/core/discov"
	etcd "go.etcd.io/etcd/client/v3"
	"go.etcd.io/etcd/client/v3/naming/endpoints"
	"go.etcd.io/etcd/client/v3/naming/resolver"
	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/types/known/wrapperspb"
)

const (
	service  = "acme/web"
	original = "127.0.0.1:8081"
	interval = 100 * time.Millisecond
)

var (
	servers   = []string{"127.0.0.1:2379"}
	plaintext = grpc.WithTransportCredentials(insecure.NewCredentials())
)

func main() {
	switch os.Args[1] {
	case "serve":
		serve(os.Args[2], os.Args[3])
	case "register":
		deregister := register(os.Args[2])
		fmt.Println("provider is ready")
		for os.Remove("deregister") != nil {
			time.Sleep(interval)
		}
		deregister()
		// go-zero deregisters in the background.
		time.Sleep(time.Hour)
	default:
		call := caller(os.Args[2])
		for turn := range 10_000 {
			if name, err := call(turn); err != nil {
				fmt.Println("call failed:", err)
			} else {
				fmt.Println("called", name)
			}
			time.Sleep(interval)
		}
	}
}

// serve responds with the name, over gRPC and HTTP/1.
func serve(name, port string) {
	rpc := grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		if err := stream.RecvMsg(&wrapperspb.StringValue{}); err != nil {
			return err
		}
		return stream.SendMsg(wrapperspb.String(name))
	}))
	server := http.Server{Protocols: &http.Protocols{}}
	server.Protocols.SetHTTP1(true)
	server.Protocols.SetUnencryptedHTTP2(true)
	server.Handler = http.HandlerFunc(func(response http.ResponseWriter, request *http.Request) {
		if request.ProtoMajor == 2 {
			rpc.ServeHTTP(response, request)
		} else {
			fmt.Fprint(response, name)
		}
	})
	listener := must(net.Listen("tcp", "127.0.0.1:"+port))
	fmt.Println("ready")
	check(server.Serve(listener))
}

func register(format string) (deregister func()) {
	if format == "go-zero" {
		publisher := discov.NewPublisher(servers, service, original)
		check(publisher.KeepAlive())
		return publisher.Stop
	}
	manager := must(endpoints.NewManager(must(etcd.NewFromURLs(servers)), service))
	key := service + "/" + original
	check(manager.AddEndpoint(context.Background(), key, endpoints.Endpoint{Addr: original}))
	return func() { check(manager.DeleteEndpoint(context.Background(), key)) }
}

func caller(format string) func(turn int) (string, error) {
	if format == "go-zero" {
		subscriber := must(discov.NewSubscriber(servers, service))
		return func(turn int) (string, error) {
			addresses := subscriber.Values()
			if len(addresses) == 0 {
				return "", fmt.Errorf("%s has no instance", service)
			}
			connection := must(grpc.NewClient(addresses[turn%len(addresses)], plaintext))
			defer connection.Close()
			return invoke(connection)
		}
	}
	naming := grpc.WithResolvers(must(resolver.NewBuilder(must(etcd.NewFromURLs(servers)))))
	balancing := grpc.WithDefaultServiceConfig(`{"loadBalancingPolicy":"round_robin"}`)
	connection := must(grpc.NewClient("etcd:///"+service, plaintext, naming, balancing))
	return func(int) (string, error) { return invoke(connection) }
}

func invoke(connection *grpc.ClientConn) (string, error) {
	var name wrapperspb.StringValue
	err := connection.Invoke(context.Background(), "/Web/Name", wrapperspb.String(""), &name)
	return name.GetValue(), err
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
