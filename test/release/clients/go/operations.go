// Uses the operations that the guide's service leaves out. It exits with 1 at the first wrong result.
package main

import (
	"context"
	"errors"
	"log"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"rollcall.example/rollcall"
)

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}

func await(what string, holds func() bool) {
	for end := time.Now().Add(time.Minute); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(end) {
			log.Fatal("still waiting for ", what)
		}
	}
}

func main() {
	ctx, stop := context.WithCancel(context.Background())
	client := must(rollcall.New(rollcall.Config{StartTimeout: time.Minute}))
	defer client.Close()

	settings := must(rollcall.Settings(ctx, client, "shop/", rollcall.Strings))
	for _, value := range []string{strings.Repeat("x", 512<<10), "grüezi"} {
		check(client.PutSetting(ctx, "shop/greeting", value))
		await("the setting", func() bool { return settings.Get()["greeting"] == value })
	}

	var checks, watched atomic.Int64
	mux := http.NewServeMux()
	mux.HandleFunc("/health", func(http.ResponseWriter, *http.Request) { checks.Add(1) })
	mux.HandleFunc("/stream", func(w http.ResponseWriter, r *http.Request) {
		w.(http.Flusher).Flush()
		<-r.Context().Done()
	})
	registered, stopped := make(chan *rollcall.Registration), make(chan struct{})
	go func() {
		defer close(stopped)
		check(client.ListenAndServe(ctx, &http.Server{Addr: "127.0.0.1:0", Handler: mux}, rollcall.Instance{
			Service: "front", Version: "1.2.0", Down: true, StopTimeout: 8 * time.Second,
			MoreEndpoints: []rollcall.Endpoint{{Name: "admin", Port: 9}},
			Check:         &rollcall.HealthCheck{Path: "/health", Interval: time.Second},
			OnRegistered:  func(r *rollcall.Registration) { registered <- r },
		}))
	}()
	registration := <-registered
	count := func(option rollcall.QueryOption) int { return len(must(client.Instances(ctx, "front", option))) }
	watched.Store(-1)
	go func() {
		check(client.WatchInstances(ctx, "front", func(list []rollcall.Listed) { watched.Store(int64(len(list))) }))
	}()
	await("an empty list", func() bool { return watched.Load() == 0 })
	check(registration.SetUp(ctx, true))
	await("the instance and its check", func() bool { return watched.Load() == 1 && checks.Load() > 0 })

	err := registration.SetMetadata(ctx, map[string]string{"rack": strings.Repeat("x", 100_000)})
	if !errors.Is(err, rollcall.ErrInvalidField) {
		log.Fatal("metadata above the limit: ", err)
	}
	check(registration.SetMetadata(ctx, map[string]string{"rack": "7"}))
	await("the filters", func() bool {
		return count(rollcall.WithMetadata("rack", "7")) == 1 && count(rollcall.WithMetadata("rack", "8")) == 0 &&
			count(rollcall.WithVersion("^1")) == 1 && count(rollcall.WithVersion("^2")) == 0 &&
			count(rollcall.WithEndpoint("admin")) == 1
	})

	stream := must((&http.Client{Transport: client.Transport(nil)}).Get("http://front/stream"))
	defer stream.Body.Close()
	check(registration.SetUp(ctx, false))
	await("the status", func() bool { return watched.Load() == 0 })
	stop()
	<-stopped
}
