// A service that registers itself, follows a setting and calls another service.
package main

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"os/signal"
	"syscall"
	"time"

	"rollcall.example/rollcall"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	client, err := rollcall.New(rollcall.Config{})
	if err != nil {
		log.Fatal(err)
	}
	defer client.Close()
	settings, err := rollcall.Settings(ctx, client, "shop/", rollcall.Strings)
	if err != nil {
		log.Fatal(err)
	}
	service, version := cmp.Or(os.Getenv("ROLLCALL_SERVICE"), "stock"), cmp.Or(os.Getenv("VERSION"), "v1")
	web := &http.Client{Transport: client.Transport(nil), Timeout: 10 * time.Second}

	mux := http.NewServeMux()
	mux.HandleFunc("GET /", func(w http.ResponseWriter, _ *http.Request) {
		var rest io.Reader = http.NoBody
		if upstream := os.Getenv("UPSTREAM"); upstream != "" {
			response, err := web.Get("http://" + upstream + "/")
			if err != nil {
				http.Error(w, err.Error(), http.StatusInternalServerError)
				return
			}
			defer response.Body.Close()
			w.WriteHeader(response.StatusCode)
			rest = response.Body
		}
		fmt.Fprintln(w, cmp.Or(settings.Get()["greeting"], "hello"), "from", service, version)
		io.Copy(w, rest)
	})
	server := &http.Server{Addr: "127.0.0.1:" + cmp.Or(os.Getenv("PORT"), "8080"), Handler: mux}
	if err := client.ListenAndServe(ctx, server, rollcall.Instance{Service: service, Version: version}); err != nil {
		log.Fatal(err)
	}
}
