package rollcall

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"slices"
	"time"
)

// With the drain and Close, this fits into the 30 s that Kubernetes allows by default.
const requestsTimeout = 20 * time.Second

// ListenAndServe listens on server.Addr, registers the instance, and serves until ctx ends. It then retires the
// instance, and waits for open requests until StopTimeout. It serves HTTPS if server.TLSConfig is set.
//
// The instance's port and address default to the listener's. The server keeps running while the registry is down, and
// if the instance is lost; only a rejected registration is an error. Under `rollcall run`, it registers nothing.
func (c *Client) ListenAndServe(ctx context.Context, server *http.Server, instance Instance) error {
	stopTimeout := cmp.Or(instance.StopTimeout, cmp.Or(instance.DrainTimeout, defaultDrainTimeout)+requestsTimeout)
	if err := checkDuration("StopTimeout", stopTimeout); err != nil && instance.StopTimeout != 0 {
		return err
	}
	scheme, serve := "http", server.Serve
	if server.TLSConfig != nil {
		scheme, serve = "https", func(l net.Listener) error { return server.ServeTLS(l, "", "") }
	}
	listener, err := net.Listen("tcp", cmp.Or(server.Addr, ":"+scheme))
	if err != nil {
		return err
	}
	defer listener.Close()
	address := listener.Addr().(*net.TCPAddr)
	instance.Protocol, instance.Port = cmp.Or(instance.Protocol, scheme), cmp.Or(instance.Port, address.Port)
	if instance.Address == "" && !address.IP.IsUnspecified() {
		instance.Address = address.IP.String()
	}

	ctx, stop := joinContexts(ctx, c.ctx)
	defer stop()
	served := make(chan error, 1)
	go func() { served <- serve(listener); stop() }()
	// Ends StopTimeout after ctx.
	stopping, expire := context.WithCancel(context.Background())
	defer expire()
	context.AfterFunc(ctx, func() { sleep(stopping, stopTimeout); expire() })
	if os.Getenv("ROLLCALL_RUN") == "" {
		c.warnIfUnreachable(instance, address)
		err = c.stayRegistered(ctx, stopping, instance)
	} else {
		<-ctx.Done()
	}

	stop()
	if failure := server.Shutdown(stopping); errors.Is(failure, context.Canceled) {
		c.log.Warn("ending open requests; raise StopTimeout, or end streams with http.Server.RegisterOnShutdown")
		err = errors.Join(err, server.Close())
	} else if failure != nil {
		err = errors.Join(err, failure, server.Close())
	}
	if failure := <-served; failure != http.ErrServerClosed {
		err = errors.Join(err, failure)
	}
	return err
}

// warnIfUnreachable reports a listener on loopback that is meant for other machines.
func (c *Client) warnIfUnreachable(instance Instance, bound *net.TCPAddr) {
	hasRemoteMember := slices.ContainsFunc(c.config.Servers, func(server string) bool {
		host, _, _ := net.SplitHostPort(server)
		return !isLoopback(host)
	})
	if bound.IP.IsLoopback() && instance.Port == bound.Port && (hasRemoteMember || !isLoopback(instance.Address)) {
		c.log.Warn("other machines cannot call a server on loopback; remove the host from its Addr",
			"listens", bound, "registered", instance.Address)
	}
}

// stayRegistered retires the instance when ctx ends.
func (c *Client) stayRegistered(ctx, stopping context.Context, instance Instance) error {
	r, err := c.startRegistration(instance)
	if err != nil {
		return err
	}
	select {
	case <-r.registered:
		if instance.OnRegistered != nil {
			go instance.OnRegistered(r)
		}
	case <-r.done:
	case <-ctx.Done():
	}
	select {
	case <-r.done:
		if r.err != nil && !isLoss(r.err) {
			return r.err
		}
		<-ctx.Done()
	case <-ctx.Done():
		if err := r.Shutdown(stopping); err != nil {
			c.log.Warn("cannot retire the instance; it will expire", "error", err)
		}
	}
	return nil
}
