package rollcall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	. "rollcall.example/rollcall/internal/membertest"
	"rollcall.example/rollcall/internal/routing"
)

func TestCertificateNamesTheAddressOrTheService(t *testing.T) {
	// Its certificate is for 127.0.0.1 and example.com.
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		fmt.Fprintln(w, r.Proto, r.Host, string(body))
	}))
	server.EnableHTTP2, server.Config.ErrorLog = true, slog.NewLogLogger(slog.DiscardHandler, slog.LevelError)
	server.StartTLS()
	defer server.Close()
	base := server.Client().Transport.(*http.Transport)
	base.DialContext = func(context.Context, string, string) (net.Conn, error) {
		return net.Dial("tcp", server.Listener.Addr().String())
	}
	c := connect(&Network{T: t}, Config{})
	post := func(service, address string, options ...QueryOption) string {
		f, err := c.follower.feed(routing.Query{Service: service, Protocols: "https"})
		Check(t, err)
		f.deliver(Answer("one", 1, address), false)
		web := &http.Client{Transport: c.Transport(base, options...)}
		response, err := web.Post("https://"+service, "text/plain", io.NopCloser(strings.NewReader("streamed")))
		if errors.As(err, new(instanceError)) && strings.Contains(err.Error(), "x509") {
			return "rejected"
		}
		Check(t, err)
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return strings.TrimSpace(string(body))
	}
	Equal(t, post("pay", "127.0.0.1"), "HTTP/2.0 127.0.0.1:80 streamed")
	Equal(t, post("pay", "127.0.0.1", WithServerName("pay")), "rejected")
	Equal(t, post("example.com", "127.0.0.2"), "HTTP/2.0 127.0.0.2:80 streamed")
	Equal(t, post("pay", "127.0.0.2"), "rejected")
	Equal(t, post("pay", "127.0.0.2", WithServerName("example.com"), WithHostHeader("shop")), "HTTP/2.0 shop streamed")
}
