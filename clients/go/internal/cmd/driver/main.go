// Command driver connects the library to the scenario suite, through its public API only.
package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/url"
	"os"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	health "google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/metadata"

	"rollcall.example/rollcall"
	"rollcall.example/rollcall/rollcallgrpc"
)

type object = map[string]any

type arguments struct {
	Service, ID, Address, Version, Tag, Protocol, Method, Prefix, Name string
	Port, TTLMs, TimeoutMs                                             int
	WaitMs                                                             *int
	Headers                                                            map[string]string
	Failed                                                             bool
}

var (
	client                                *rollcall.Client
	registrations, channels, views, locks sync.Map
	output                                = log.New(os.Stdout, "", 0)
)

var operations = map[string]func(context.Context, arguments) (object, error){
	"connect": connect, "register": register, "retire": retire, "call": call, "pick": pick,
	"settings": settings, "lock": lock, "unlock": unlock, "close": closeClient,
}

func main() {
	var requests sync.WaitGroup
	defer requests.Wait()
	for input := json.NewDecoder(os.Stdin); input.More(); {
		var request struct {
			ID   int
			Op   string
			Args arguments
		}
		if err := input.Decode(&request); err != nil {
			log.Fatal(err)
		}
		if request.Op == "connect" {
			respond(request.ID, request.Op, request.Args)
		} else {
			requests.Go(func() { respond(request.ID, request.Op, request.Args) })
		}
	}
}

func respond(id int, op string, args arguments) {
	result, err := object{}, fmt.Errorf("unknown operation %q", op)
	if operation := operations[op]; operation != nil {
		result, err = operation(context.Background(), args)
	}
	if err == nil {
		emit(object{"id": id, "result": result})
		return
	}
	failure := object{"message": err.Error()}
	if typed, ok := errors.AsType[*rollcall.Error](err); ok {
		failure["reason"] = typed.Reason
	}
	emit(object{"id": id, "error": failure})
}

func emit(message object) {
	line, err := json.Marshal(message)
	if err != nil {
		log.Fatal(err)
	}
	output.Printf("%s", line)
}

func duration(ms int) time.Duration { return time.Duration(ms) * time.Millisecond }

func (a arguments) options() []rollcall.QueryOption {
	if a.Tag == "" {
		return nil
	}
	return []rollcall.QueryOption{rollcall.WithTag(a.Tag)}
}

func connect(context.Context, arguments) (_ object, err error) {
	client, err = rollcall.New(rollcall.Config{})
	return object{}, err
}

func register(ctx context.Context, a arguments) (object, error) {
	registration, err := client.Register(ctx, rollcall.Instance{
		Service: a.Service, ID: a.ID, Address: a.Address, Port: a.Port, Version: a.Version, TTL: duration(a.TTLMs),
	})
	if err != nil {
		return nil, err
	}
	registrations.Store(a.Service+"/"+a.ID, registration)
	go func() {
		if <-registration.Done(); registration.Err() != nil {
			emit(object{"event": "lost", "service": a.Service, "id": a.ID})
		}
	}()
	return object{"incarnation": registration.Incarnation()}, nil
}

func retire(ctx context.Context, a arguments) (object, error) {
	registration, ok := registrations.LoadAndDelete(a.Service + "/" + a.ID)
	if !ok {
		return nil, errors.New("this driver has not registered the instance")
	}
	return object{}, registration.(*rollcall.Registration).Shutdown(ctx)
}

func call(ctx context.Context, a arguments) (object, error) {
	ctx, cancel := context.WithTimeout(ctx, duration(a.TimeoutMs))
	defer cancel()
	if a.Protocol == "grpc" {
		return object{}, callGRPC(ctx, a)
	}
	request, err := http.NewRequestWithContext(ctx, a.Method, "http://"+a.Service+"/", nil)
	if err != nil {
		return nil, err
	}
	for name, value := range a.Headers {
		request.Header.Set(name, value)
	}
	response, err := (&http.Client{Transport: client.Transport(nil, a.options()...)}).Do(request)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	return object{"status": response.StatusCode, "body": string(body)}, err
}

func callGRPC(ctx context.Context, a arguments) error {
	target := "rollcall:///" + a.Service
	if a.Tag != "" {
		target += "?tag=" + url.QueryEscape(a.Tag)
	}
	channel, ok := channels.Load(target)
	if !ok {
		conn, err := grpc.NewClient(target, rollcallgrpc.With(client), grpc.WithTransportCredentials(insecure.NewCredentials()))
		if err != nil {
			return err
		}
		if channel, ok = channels.LoadOrStore(target, conn); ok {
			conn.Close()
		}
	}
	ctx = metadata.NewOutgoingContext(ctx, metadata.New(a.Headers))
	_, err := health.NewHealthClient(channel.(*grpc.ClientConn)).Check(ctx, &health.HealthCheckRequest{})
	return err
}

func pick(ctx context.Context, a arguments) (object, error) {
	target, done, err := client.Pick(ctx, a.Service, a.options()...)
	if err != nil {
		return nil, err
	}
	if a.Failed {
		err = errors.New("the call has failed")
	}
	done(err)
	return object{"id": target.ID, "address": target.Address, "port": target.Port}, nil
}

func parse(values map[string]string) (map[string]string, error) {
	for key, value := range values {
		if value == "invalid" {
			return nil, fmt.Errorf("%s is invalid", key)
		}
	}
	return values, nil
}

func settings(ctx context.Context, a arguments) (object, error) {
	if view, ok := views.Load(a.Prefix); ok {
		return object{"values": view.(*rollcall.View[map[string]string]).Get()}, nil
	}
	view, err := rollcall.Settings(ctx, client, a.Prefix, parse)
	if err != nil {
		return nil, err
	}
	views.Store(a.Prefix, view)
	changed := view.Changed()
	go func() {
		for {
			<-changed
			if changed = view.Changed(); view.Err() != nil {
				emit(object{"event": "settings-failed", "prefix": a.Prefix})
			} else {
				emit(object{"event": "settings", "prefix": a.Prefix, "values": view.Get()})
			}
		}
	}()
	return object{"values": view.Get()}, nil
}

func lock(ctx context.Context, a arguments) (object, error) {
	var options []rollcall.LockOption
	if a.TTLMs != 0 {
		options = append(options, rollcall.LockTTL(duration(a.TTLMs)))
	}
	if a.WaitMs != nil {
		options = append(options, rollcall.LockWait(duration(*a.WaitMs)))
	}
	held, err := client.Lock(ctx, a.Name, options...)
	if err != nil {
		return nil, err
	}
	locks.Store(a.Name, held)
	context.AfterFunc(held.Context(), func() {
		if errors.Is(context.Cause(held.Context()), rollcall.ErrLockLost) {
			emit(object{"event": "lock-lost", "name": a.Name})
		}
	})
	return object{"fence": held.Fence()}, nil
}

func unlock(ctx context.Context, a arguments) (object, error) {
	held, ok := locks.LoadAndDelete(a.Name)
	if !ok {
		return nil, errors.New("this driver does not hold the lock")
	}
	// The protocol reports a loss as an event.
	if err := held.(*rollcall.Lock).Unlock(ctx); !errors.Is(err, rollcall.ErrLockLost) {
		return object{}, err
	}
	return object{}, nil
}

func closeClient(context.Context, arguments) (object, error) {
	for _, channel := range channels.Range {
		channel.(*grpc.ClientConn).Close()
	}
	return object{}, client.Close()
}
