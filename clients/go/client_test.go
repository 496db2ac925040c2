package rollcall

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"os"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	. "rollcall.example/rollcall/internal/membertest"
)

var (
	members   = []string{"127.0.0.1:1", "127.0.0.1:2"}
	errBroken = Failure(codes.Unavailable, "NOT_SERVING", 0)
	errDenied = Failure(codes.PermissionDenied, "PERMISSION_DENIED", 0)
)

func TestMain(m *testing.M) {
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); strings.HasPrefix(name, "ROLLCALL_") {
			os.Unsetenv(name)
		}
	}
	m.Run()
}

// scripted runs a test with two members on virtual time. It fails if a goroutine outlives the client.
func scripted(t *testing.T, config Config, test func(*testing.T, *Network, *Client)) {
	synctest.Test(t, func(t *testing.T) {
		n := &Network{T: t}
		for _, address := range members {
			n.Serve(address)
		}
		test(t, n, connect(n, config))
	})
}

func connect(n *Network, config Config) *Client {
	config.Servers, config.Dial, config.Logger = members, n.Dial, slog.New(slog.DiscardHandler)
	c, err := New(config)
	Check(n.T, err)
	n.T.Cleanup(func() { c.Close() })
	return c
}

func errorOf[T any](_ T, err error) error { return err }

func isInvalid(t *testing.T, err error, field string) {
	t.Helper()
	Is(t, err, ErrInvalidField)
	typed, _ := errors.AsType[*Error](err)
	Equal(t, typed.Field, field)
}

func TestInvalidConfigNamesTheField(t *testing.T) {
	for field, configs := range map[string][]Config{
		"Servers": {
			{Servers: []string{"localhost"}}, {Servers: []string{"http://localhost:1"}}, {Servers: []string{"localhost:0"}},
			{Servers: []string{"member.invalid:1"}, Token: "plaintext"},
		},
		"PreferredServers": {{PreferredServers: []string{"member.invalid:1"}, Token: "plaintext"}},
		"Namespace":        {{Namespace: "Staging"}},
		"Service":          {{Service: "my shop"}},
		"ID":               {{ID: "a/b"}},
		"Zone":             {{Zone: "\xff"}},
		"StartTimeout":     {{StartTimeout: 10}},
		"Token":            {{Token: "Bearer x"}},
		"TokenFile":        {{TokenFile: "missing"}, {Token: "x", TokenFile: "x"}},
		"CA":               {{CA: "missing"}, {CA: "-----BEGIN nothing"}},
		"Key":              {{Certificate: "x"}},
		"Certificate":      {{Key: "x"}},
	} {
		for _, config := range configs {
			isInvalid(t, errorOf(New(config)), field)
		}
	}
}

func TestConfigOverridesTheEnvironment(t *testing.T) {
	for name, value := range map[string]string{
		"SERVER": "localhost:1, [::1]:2", "PREFERRED_SERVER": "localhost:3", "ZONE": "a", "TOKEN": "t", "TOKEN_FILE": "f",
	} {
		t.Setenv("ROLLCALL_"+name, value)
	}
	describe := func(c Config) string {
		return fmt.Sprint(c.Servers, c.PreferredServers, []string{c.Zone, c.Token + c.TokenFile})
	}
	Equal(t, describe(Config{}.withDefaults()), "[localhost:1 [::1]:2] [localhost:3] [a f]")
	Equal(t, describe(Config{Servers: members[:1], Zone: "b", Token: "u"}.withDefaults()), "[127.0.0.1:1] [] [b u]")
}

func TestIPv6Member(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := &Network{T: t}
		n.Serve("[::1]:1")
		c, err := New(Config{Servers: []string{"[::1]:1"}, Dial: n.Dial, Token: "t"})
		Check(t, err)
		defer c.Close()
		followWeb(n, c, "a")
	})
}

func TestInvalidArgumentsNameTheField(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		ctx := t.Context()
		for field, err := range map[string]error{
			"Service":   errorOf(c.Register(ctx, Instance{Port: 80})),
			"Port":      errorOf(c.Register(ctx, Instance{Service: "web"})),
			"TTL":       errorOf(c.Register(ctx, Instance{Service: "web", Port: 80, TTL: 10})),
			"Instance":  errorOf(c.Register(ctx, Instance{Service: "web", Port: 80, Version: "\xff"})),
			"Namespace": errorOf(pickID(c, "a/web", WithNamespace("b"))),
			"options":   errorOf(pickID(c, "web", WithTag("\xff"))),
			"LockTTL":   errorOf(c.Lock(ctx, "job", LockTTL(0))),
			"parse":     errorOf(Settings[int](ctx, c, "", nil)),
			"URL":       errorOf((&http.Client{Transport: c.Transport(nil)}).Get("http://127.0.0.1:1/")),
		} {
			isInvalid(t, err, field)
		}
	})
}

func firstWaits(ctx context.Context, c *Client) (results []func() (any, error)) {
	for _, operation := range []func() (any, error){
		func() (any, error) { return c.Register(ctx, webInstance) },
		func() (any, error) { return Settings(ctx, c, "", Strings) },
		func() (any, error) { return c.Lock(ctx, "job") },
		func() (any, error) { _, _, err := c.Pick(ctx, "web"); return nil, err },
	} {
		results = append(results, Async(operation))
	}
	synctest.Wait()
	return results
}

func TestEveryFirstWaitTimesOut(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		for _, result := range firstWaits(t.Context(), c) {
			for _, want := range []error{ErrTimeout, ErrUnreachable, context.DeadlineExceeded} {
				Is(t, errorOf(result()), want)
			}
		}
	})
}

func TestContextCancelsEveryWait(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		ctx, cancel := context.WithCancel(t.Context())
		results := firstWaits(ctx, c)
		cancel()
		for _, result := range results {
			Is(t, errorOf(result()), context.Canceled)
		}
	})
}

func TestCloseEndsOpenAndLaterOperations(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		results := firstWaits(t.Context(), c)
		c.Close()
		for _, result := range append(results, firstWaits(t.Context(), c)...) {
			Is(t, errorOf(result()), ErrClosed)
		}
	})
}

func TestStreamLimit(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		ctx, cancel := context.WithCancel(t.Context())
		for range maxStreams {
			go c.Lock(ctx, "job")
		}
		synctest.Wait()
		Is(t, errorOf(c.Register(ctx, webInstance)), ErrTooMany)
		cancel()
		synctest.Wait()
		registerWeb(n, c)
	})
}

func TestPausesGrowAndMembersAlternate(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		f := c.members.failover()
		for _, ms := range []time.Duration{50, 100, 200, 400, 800, 1600, 2000, 2000} {
			for range members {
				before := f.member
				Between(t, f.failed(errStreamEnded), ms*time.Millisecond/2, ms*time.Millisecond)
				Equal(t, f.member, before.next)
			}
		}
	})
}
