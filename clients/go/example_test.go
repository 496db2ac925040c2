package rollcall_test

import (
	"cmp"
	"context"
	"fmt"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"rollcall.example/rollcall"
)

// A complete service. Start a member with `rollcall dev` first.
func Example() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := rollcall.New(rollcall.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	hello := http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprintln(w, "hello") })
	server := &http.Server{Addr: "127.0.0.1:8080", Handler: hello}
	if err := client.ListenAndServe(ctx, server, rollcall.Instance{Service: "stock"}); err != nil {
		log.Fatal(err)
	}
}

func ExampleClient_Transport() {
	client, err := rollcall.New(rollcall.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	web := &http.Client{Transport: client.Transport(nil), Timeout: 5 * time.Second}
	response, err := web.Get("http://stock/")
	if err != nil {
		log.Fatal(err)
	}
	defer response.Body.Close()
	fmt.Println(response.Status)
}

func ExampleClient_Instances() {
	client, err := rollcall.New(rollcall.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	instances, err := client.Instances(context.Background(), "stock")
	if err != nil {
		log.Fatal(err)
	}
	for _, instance := range instances {
		fmt.Println(instance.ID, instance.HostPort(), instance.Metadata)
	}
}

func ExampleSettings() {
	client, err := rollcall.New(rollcall.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	parse := func(values map[string]string) (time.Duration, error) {
		return time.ParseDuration(cmp.Or(values["timeout"], "2s"))
	}
	timeout, err := rollcall.Settings(context.Background(), client, "stock/", parse)
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(timeout.Get())
}
