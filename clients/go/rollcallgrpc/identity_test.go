package rollcallgrpc

import (
	"context"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/peer"
	"google.golang.org/grpc/test/bufconn"
	"google.golang.org/protobuf/types/known/emptypb"

	"rollcall.example/rollcall"
	"rollcall.example/rollcall/internal/membertest"
	"rollcall.example/rollcall/internal/pb"
)

// issue returns a certificate for spiffe://test/NAME, or a root if there is no signer.
func issue(t *testing.T, name string, signer *tls.Certificate, life time.Duration) *tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	membertest.Check(t, err)
	template := &x509.Certificate{NotAfter: time.Now().Add(life), BasicConstraintsValid: true, IsCA: signer == nil}
	template.URIs = []*url.URL{{Scheme: "spiffe", Host: "test", Path: "/" + name}}
	if signer == nil {
		template.Subject.CommonName, signer = name, &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, signer.Leaf, key.Public(), signer.PrivateKey)
	membertest.Check(t, err)
	leaf, err := x509.ParseCertificate(der)
	membertest.Check(t, err)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}
}

func writeIdentity(t *testing.T, config rollcall.Config, own, root *tls.Certificate) {
	key, err := x509.MarshalPKCS8PrivateKey(own.PrivateKey)
	membertest.Check(t, err)
	text := func(kind string, der []byte) []byte { return pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der}) }
	both := append(text("CERTIFICATE", own.Leaf.Raw), text("PRIVATE KEY", key)...)
	membertest.Check(t, os.WriteFile(config.Identity, both, 0o600))
	membertest.Check(t, os.WriteFile(config.IdentityRoots, text("CERTIFICATE", root.Leaf.Raw), 0o600))
}

// serveCaller starts an instance that responds with its caller's identity. Without a certificate, it has no TLS.
func serveCaller(t *testing.T, protocol string, own *tls.Certificate) *bufconn.Listener {
	listener, config := bufconn.Listen(1<<16), &tls.Config{ClientAuth: tls.RequireAnyClientCert}
	transport, accepting := insecure.NewCredentials(), net.Listener(listener)
	if own != nil {
		config.Certificates = []tls.Certificate{*own}
		transport, accepting = credentials.NewTLS(config), tls.NewListener(listener, config)
	}
	describe := func(state *tls.ConnectionState) string {
		if state == nil {
			return "plaintext"
		}
		return fmt.Sprint(state.PeerCertificates[0].URIs[0], " at ", state.ServerName)
	}
	if protocol == "http" {
		handler := func(w http.ResponseWriter, r *http.Request) {
			// The call goes to the instance's own address, to another host, and back.
			next := map[string]string{"/moved": r.Host + "/out", "/out": "login:80/in?to=" + r.Host, "/in": r.FormValue("to")}
			if to := next[r.URL.Path]; to != "" {
				http.Redirect(w, r, "http://"+to, http.StatusTemporaryRedirect)
			}
			io.WriteString(w, describe(r.TLS))
		}
		server := &http.Server{Handler: http.HandlerFunc(handler), ErrorLog: log.New(io.Discard, "", 0)}
		go server.Serve(accepting)
		t.Cleanup(func() { server.Close() })
		return listener
	}
	server := grpc.NewServer(grpc.Creds(transport), grpc.UnknownServiceHandler(func(_ any, s grpc.ServerStream) error {
		from, _ := peer.FromContext(s.Context())
		text := describe(nil)
		if info, ok := from.AuthInfo.(credentials.TLSInfo); ok {
			text = describe(&info.State)
		}
		s.SetTrailer(metadata.Pairs("caller", text))
		return s.SendMsg(&emptypb.Empty{})
	}))
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return listener
}

func TestCallsWithIdentity(t *testing.T) {
	for _, protocol := range []string{"http", "grpc"} {
		t.Run(protocol, func(t *testing.T) { synctest.Test(t, func(t *testing.T) { callWithIdentity(t, protocol) }) })
	}
}

func callWithIdentity(t *testing.T, protocol string) {
	const day, secured = 24 * time.Hour, "spiffe://test/shop at web.test"
	root, foreign := issue(t, "root", nil, day), issue(t, "foreign", nil, day)
	instances := map[string]*bufconn.Listener{
		"plain:80":   serveCaller(t, protocol, nil),
		"login:80":   serveCaller(t, protocol, nil),
		"web:80":     serveCaller(t, protocol, issue(t, "web", root, day)),
		"foreign:80": serveCaller(t, protocol, issue(t, "web", foreign, day)),
		"expired:80": serveCaller(t, protocol, issue(t, "web", root, -time.Hour)),
	}
	dial := func(ctx context.Context, address string) (net.Conn, error) {
		return instances[address].DialContext(ctx)
	}
	network := &membertest.Network{T: t}
	network.Serve("member:1")
	var call func() string
	var follow *membertest.Call
	var revision uint64
	start := func(config rollcall.Config) (stop func()) {
		client, err := rollcall.New(config)
		membertest.Check(t, err)
		base := &http.Transport{DialContext: func(ctx context.Context, _, to string) (net.Conn, error) { return dial(ctx, to) }}
		conn, err := grpc.NewClient("rollcall:///web", With(client), grpc.WithContextDialer(dial),
			grpc.WithTransportCredentials(insecure.NewCredentials()))
		membertest.Check(t, err)
		call = func() string {
			if protocol == "grpc" {
				var trailer metadata.MD
				err := conn.Invoke(t.Context(), "/test.Web/Who", &emptypb.Empty{}, &emptypb.Empty{}, grpc.Trailer(&trailer))
				return fmt.Sprint(trailer["caller"], err)
			}
			response, err := (&http.Client{Transport: client.Transport(base)}).Get("http://web/moved")
			if err != nil {
				return err.Error()
			}
			defer response.Body.Close()
			body, _ := io.ReadAll(response.Body)
			return string(body)
		}
		go call()
		follow = network.Accept(pb.MethodFollow)
		stop = sync.OnceFunc(func() { conn.Close(); client.Close(); base.CloseIdleConnections() })
		t.Cleanup(stop)
		return stop
	}
	send := func(cluster string, mode pb.CallerMode, name string, ids ...string) {
		revision++
		answer := membertest.Answer(cluster, revision, ids...)
		if answer.FailOpen = pb.FailOpenMode_FAIL_OPEN_MODE_OFF; name != "" {
			answer.Rule = &pb.CallerRule{Mode: mode, Identity: "spiffe://test/" + name, ServerName: "web.test", ClusterId: cluster}
		}
		follow.Send(answer)
	}
	expect := func(want string) {
		t.Helper()
		if got := call(); !strings.Contains(got, want) {
			t.Fatalf("got %q, want %q", got, want)
		}
	}
	const open, report, enforce = pb.CallerMode_CALLER_MODE_OPEN, pb.CallerMode_CALLER_MODE_REPORT, pb.CallerMode_CALLER_MODE_ENFORCE
	plain := rollcall.Config{Servers: []string{"member:1"}, Dial: network.Dial, CacheDirectory: t.TempDir()}
	config := plain
	config.Identity, config.IdentityRoots = filepath.Join(t.TempDir(), "identity"), filepath.Join(t.TempDir(), "roots")
	writeIdentity(t, config, issue(t, "shop", root, day), root)

	stop := start(config)
	for _, mode := range []pb.CallerMode{report, enforce, 9} {
		send("a", open, "web", "plain")
		expect("plaintext")
		send("a", mode, "web", "web")
		expect(secured)
	}
	send("a", enforce, "pay", "web")
	expect("it presents [spiffe://test/web], but web has the identity spiffe://test/pay")
	for id, want := range map[string]string{"foreign": "unknown authority", "expired": "expired", "plain": "instance"} {
		send("a", enforce, "web", id)
		expect(want)
	}
	send("a", enforce, "web", "foreign", "web")
	expect(secured)
	expect(secured)
	send("restored", 0, "", "web")
	expect(secured)
	writeIdentity(t, config, issue(t, "renewed", root, day), root)
	time.Sleep(1500 * time.Millisecond)
	expect("spiffe://test/renewed")
	writeIdentity(t, config, issue(t, "renewed", root, day), foreign)
	time.Sleep(time.Second)
	expect("unknown authority")
	stop()

	start(plain)
	send("restored", 0, "", "plain")
	expect("web accepts only callers with an identity")
	send("restored", report, "web", "plain")
	expect("plaintext")
}

// identified returns the settings of a caller with an identity and a cache, and the root of that identity.
func identified(t *testing.T) (rollcall.Config, *membertest.Network, *tls.Certificate) {
	root, network := issue(t, "root", nil, time.Hour), &membertest.Network{T: t}
	network.Serve("member:1")
	config := rollcall.Config{Servers: []string{"member:1"}, Dial: network.Dial, CacheDirectory: t.TempDir()}
	config.Identity, config.IdentityRoots = filepath.Join(t.TempDir(), "identity"), filepath.Join(t.TempDir(), "roots")
	writeIdentity(t, config, issue(t, "shop", root, time.Hour), root)
	return config, network, root
}

func newCaller(t *testing.T, config rollcall.Config) *rollcall.Client {
	client, err := rollcall.New(config)
	membertest.Check(t, err)
	t.Cleanup(func() { client.Close() })
	return client
}

func enforced(cluster string, ids ...string) *pb.FollowResponse {
	answer := membertest.Answer(cluster, 1, ids...)
	answer.Rule = &pb.CallerRule{Mode: pb.CallerMode_CALLER_MODE_ENFORCE, Identity: "spiffe://test/web", ClusterId: cluster}
	return answer
}

func expectMutualTLS(t *testing.T, client *rollcall.Client, options ...rollcall.QueryOption) {
	t.Helper()
	if settings, err := client.MutualTLS(t.Context(), "web", options...); settings == nil {
		t.Fatalf("no mutual TLS; error: %v", err)
	}
}

func TestFurtherQueryKeepsTheRuleAfterARestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, network, _ := identified(t)
		client := newCaller(t, config)
		go client.MutualTLS(t.Context(), "web")
		follow := network.Accept(pb.MethodFollow)
		follow.Send(enforced("a", "web"))
		go client.MutualTLS(t.Context(), "web", rollcall.WithTag("blue"))
		synctest.Wait()
		restored := membertest.Answer("restored", 1, "web")
		restored.FollowId = 2
		follow.Send(restored)
		expectMutualTLS(t, client, rollcall.WithTag("blue"))
	})
}

func TestCacheGetsANewRuleWhileTargetsAreKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, network, _ := identified(t)
		client := newCaller(t, config)
		go client.MutualTLS(t.Context(), "web")
		follow := network.Accept(pb.MethodFollow)
		follow.Send(membertest.Answer("a", 1, "kept"))
		follow.Send(enforced("restored", "web"))
		client.Close()
		later := newCaller(t, config)
		expectMutualTLS(t, later)
		target, _, err := later.Pick(t.Context(), "web")
		if err != nil || target.ID != "kept" {
			t.Errorf("got %q, %v, want the kept target", target.ID, err)
		}
	})
}

func TestMutualTLSKeepsTheProxyAndClosesIdleConnections(t *testing.T) {
	for _, scheme := range []string{"http", "https"} {
		synctest.Test(t, func(t *testing.T) {
			config, network, root := identified(t)
			instance, dials := serveCaller(t, "http", issue(t, "web", root, time.Hour)), 0
			caller := &http.Client{Transport: newCaller(t, config).Transport(&http.Transport{
				DialContext: func(context.Context, string, string) (net.Conn, error) { dials++; return instance.Dial() },
				Proxy: func(request *http.Request) (*url.URL, error) {
					if request.URL.Scheme != scheme {
						t.Errorf("selected the proxy for %s, want %s", request.URL.Scheme, scheme)
					}
					return nil, nil
				},
			})}
			go func() { network.Accept(pb.MethodFollow).Send(enforced("a", "web")) }()
			for range 2 {
				response, err := caller.Get(scheme + "://web/")
				membertest.Check(t, err)
				io.Copy(io.Discard, response.Body)
				response.Body.Close()
				caller.CloseIdleConnections()
			}
			if dials != 2 {
				t.Errorf("got %d connections, want 2", dials)
			}
		})
	}
}

func TestMutualTLSKeepsHTTP2WithoutTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, network, root := identified(t)
		instance := serveCaller(t, "grpc", issue(t, "web", root, time.Hour))
		base := &http.Transport{Protocols: &http.Protocols{}}
		base.Protocols.SetUnencryptedHTTP2(true)
		base.DialContext = func(context.Context, string, string) (net.Conn, error) { return instance.Dial() }
		caller := &http.Client{Transport: newCaller(t, config).Transport(base)}
		go func() { network.Accept(pb.MethodFollow).Send(enforced("a", "web")) }()
		response, err := caller.Get("http://web/")
		membertest.Check(t, err)
		response.Body.Close()
		membertest.Equal(t, response.ProtoMajor, 2)
	})
}

func TestMutualTLSAcceptsOnlyTheService(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, network, root := identified(t)
		client := newCaller(t, config)
		go func() { network.Accept(pb.MethodFollow).Send(enforced("a", "web")) }()
		settings, err := client.MutualTLS(t.Context(), "web")
		membertest.Check(t, err)
		for name, isAccepted := range map[string]bool{"web": true, "pay": false} {
			raw, err := serveCaller(t, "http", issue(t, name, root, time.Hour)).Dial()
			membertest.Check(t, err)
			if err := tls.Client(raw, settings).Handshake(); (err == nil) != isAccepted {
				t.Errorf("%s: got %v", name, err)
			}
			raw.Close()
		}
	})
}

func TestLaggingMemberKeepsTheRule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, network, _ := identified(t)
		start := func(answer *pb.FollowResponse) (*rollcall.Client, *membertest.Call) {
			client := newCaller(t, config)
			go client.MutualTLS(t.Context(), "web")
			follow := network.Accept(pb.MethodFollow)
			follow.Send(answer)
			expectMutualTLS(t, client)
			return client, follow
		}
		latest := enforced("a", "web")
		latest.Header.Revision = 100
		client, _ := start(latest)
		client.Close()
		client, _ = start(membertest.Answer("a", 50, "web"))
		client.Close()
		client, follow := start(membertest.Answer("a", 60, "web"))

		go client.MutualTLS(t.Context(), "web", rollcall.WithTag("blue"))
		synctest.Wait()
		further := membertest.Answer("a", 70, "web")
		further.FollowId = 2
		follow.Send(further)
		expectMutualTLS(t, client, rollcall.WithTag("blue"))

		follow.Send(membertest.Answer("a", 101, "web"))
		if settings, err := client.MutualTLS(t.Context(), "web"); settings != nil || err != nil {
			t.Fatalf("the removed rule still holds; error: %v", err)
		}
	})
}

func TestLaggingMemberStrengthensTheRule(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, network, _ := identified(t)
		open, stronger := enforced("a", "web"), enforced("a", "web")
		open.Header.Revision, open.Rule.Mode = 100, pb.CallerMode_CALLER_MODE_OPEN
		stronger.Header.Revision = 50
		for _, answer := range []*pb.FollowResponse{open, stronger, membertest.Answer("a", 60, "web")} {
			client := newCaller(t, config)
			go client.MutualTLS(t.Context(), "web")
			network.Accept(pb.MethodFollow).Send(answer)
			if settings, err := client.MutualTLS(t.Context(), "web"); err != nil || (settings == nil) != (answer == open) {
				t.Fatalf("at revision %d, mutual TLS is %t; error: %v", answer.Header.Revision, settings != nil, err)
			}
			client.Close()
		}
	})
}

func TestMutualTLSFailsWhileTheRuleIsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, _, _ := identified(t)
		if _, err := newCaller(t, config).MutualTLS(t.Context(), "web"); err == nil {
			t.Fatal("plaintext is allowed without a response")
		}
	})
}

func TestRedirectToANameOfTheServiceKeepsMutualTLS(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config, network, root := identified(t)
		instance := serveCaller(t, "http", issue(t, "web", root, time.Hour))
		caller := &http.Client{Transport: newCaller(t, config).Transport(&http.Transport{
			DisableKeepAlives: true,
			DialContext:       func(context.Context, string, string) (net.Conn, error) { return instance.Dial() },
		}, rollcall.WithHostHeader("option.test"))}
		answer := enforced("a", "instance")
		answer.Targets[0].Endpoint.Port = 8080
		go func() { network.Accept(pb.MethodFollow).Send(answer) }()
		for _, to := range []string{"own.test", "own.test:8080", "option.test:8080", "web:8080", "web:80", "WEB"} {
			request, err := http.NewRequest(http.MethodGet, "https://web/in?to="+to, nil)
			membertest.Check(t, err)
			request.Host = "own.test"
			response, err := caller.Do(request)
			membertest.Check(t, err)
			body, _ := io.ReadAll(response.Body)
			response.Body.Close()
			if !strings.Contains(string(body), "spiffe://test/shop") {
				t.Errorf("%s: got %q", to, body)
			}
		}
	})
}
