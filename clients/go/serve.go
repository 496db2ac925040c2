package rollcall

import (
	"cmp"
	"context"
	"errors"
	"net"
	"net/http"
	"os"
	"time"
)

const serverShutdownTimeout = 30 * time.Second

// ListenAndServe listens on server.Addr, registers the instance, and serves until ctx ends. It then retires the
// instance, and gives open requests 30 s to finish. It serves HTTPS if server.TLSConfig is set.
//
// The instance's port and address default to the listener's. The server keeps running while the registry is down, and
// if the instance is lost; only a rejected registration is an error. Under `rollcall run`, it registers nothing.
func (c *Client) ListenAndServe(ctx context.Context, server *http.Server, instance Instance) error {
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
	if os.Getenv("ROLLCALL_RUN") == "" {
		err = c.stayRegistered(ctx, instance)
	} else {
		<-ctx.Done()
	}

	ctx, cancel := context.WithTimeout(context.Background(), serverShutdownTimeout)
	defer cancel()
	if failure := server.Shutdown(ctx); failure != nil {
		err = errors.Join(err, failure, server.Close())
	}
	if failure := <-served; failure != http.ErrServerClosed {
		err = errors.Join(err, failure)
	}
	return err
}

// stayRegistered retires the instance when ctx ends.
func (c *Client) stayRegistered(ctx context.Context, instance Instance) error {
	r, err := c.startRegistration(instance)
	if err != nil {
		return err
	}
	select {
	case <-r.done:
		if !isLoss(r.err) {
			return r.err
		}
		<-ctx.Done()
	case <-ctx.Done():
		if err := r.Shutdown(context.Background()); err != nil {
			c.log.Warn("cannot retire the instance; it will expire", "error", err)
		}
	}
	return nil
}
