package rollcallgrpc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"io"
	"log"
	"log/slog"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/test/bufconn"

	"rollcall.example/rollcall"
	. "rollcall.example/rollcall/internal/membertest"
	"rollcall.example/rollcall/internal/pb"
)

func expectReason(n *Network, reason string) *pb.CallDigest {
	n.T.Helper()
	report := Receive[pb.ReportCallsRequest](n.Accept(pb.MethodReportCalls))
	ExpectReason(n.T, report, reason)
	return report.Digests[0]
}

func TestReasonsOfCodes(t *testing.T) {
	for _, vector := range ReadReasonVectors(t, "../../..").GRPC {
		synctest.Test(t, func(t *testing.T) {
			n, conn := dial(t, "rollcall:///web", "{}")
			n.Accept(pb.MethodFollow).Send(Answer("one", 1, "a"))
			invoke(conn)
			if call := n.Accept(method); vector.Status == 0 {
				call.Respond(&pb.Endpoint{})
			} else {
				call.End(Failure(codes.Code(vector.Status), "", 0))
			}
			expectReason(n, vector.Reason)
		})
	}
}

func TestCanceledStreamHasNoReason(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, conn := dial(t, "rollcall:///web", "{}")
		n.Accept(pb.MethodFollow).Send(Answer("one", 1, "a"))
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		_, err := conn.NewStream(ctx, &grpc.StreamDesc{ServerStreams: true}, method)
		Check(t, err)
		n.Accept(method).Send(&pb.Endpoint{})
		time.Sleep(100 * time.Millisecond)
		cancel()
		Equal(t, expectReason(n, "").Pauses.String(), (&pb.LatencyBuckets{First: 39, Counts: []uint32{1}}).String())
	})
}

func TestReasonsOfSituations(t *testing.T) {
	for _, vector := range ReadReasonVectors(t, "../../..").Situations {
		modes := []string{"plain"}
		if vector.Reason == "tls" {
			modes = []string{"tls", "mutual"}
		}
		for _, protocol := range []string{"http", "grpc"} {
			if strings.HasPrefix(vector.Situation, "event-stream") && protocol == "grpc" {
				continue
			}
			reason := vector.Reason
			if vector.Situation == "body-not-in-time" && protocol == "grpc" {
				reason = "timeout" // As any DEADLINE_EXCEEDED.
			}
			for _, mode := range modes {
				t.Run(vector.Situation+"/"+protocol+"/"+mode, func(t *testing.T) {
					synctest.Test(t, func(t *testing.T) {
						digest := expectReason(callIn(t, vector.Situation, protocol, mode), reason)
						Equal(t, digest.Pauses.GetFirst() == 39, vector.Counts == "pauses")
					})
				})
			}
		}
	}
}

func TestWrongIdentityIsTLS(t *testing.T) {
	for _, protocol := range []string{"http", "grpc"} {
		synctest.Test(t, func(t *testing.T) { expectReason(callIn(t, "wrong-identity", protocol, "mutual"), "tls") })
	}
}

// callIn makes one call, and returns the network of the member.
func callIn(t *testing.T, situation, protocol, mode string) *Network {
	root, answer := issue(t, "root", nil, time.Hour), Answer("one", 1, "web")
	ctx, cancel := context.WithTimeout(t.Context(), 500*time.Millisecond)
	defer cancel()
	var instance *bufconn.Listener
	switch situation {
	case "no-instance":
		answer.Targets = nil
	case "port-closed":
	case "untrusted-certificate":
		instance = serveCaller(t, protocol, issue(t, "web", issue(t, "foreign", nil, time.Hour), time.Hour))
	case "expired-certificate":
		instance = serveCaller(t, protocol, issue(t, "web", root, -time.Hour))
	case "wrong-identity":
		instance = serveCaller(t, protocol, issue(t, "other", root, time.Hour))
	case "plaintext-port":
		instance = serveCaller(t, protocol, nil)
	case "closed-before-response":
		instance = serveBadly(t, protocol, func(_, stop func()) { stop() })
	case "broken-body":
		instance = serveBadly(t, protocol, func(begin, stop func()) { begin(); synctest.Wait(); stop() })
	case "body-not-in-time", "event-stream-not-in-time":
		instance = serveBadly(t, protocol, func(begin, _ func()) { begin() })
	case "event-stream-cancelled":
		instance = serveBadly(t, protocol, func(begin, _ func()) { begin(); synctest.Wait(); cancel() })
	case "event-stream-complete":
		instance = serveBadly(t, protocol, func(begin, _ func()) {
			for range 3 {
				begin()
				time.Sleep(100 * time.Millisecond)
			}
		})
	case "no-response-in-time":
		instance = serveBadly(t, protocol, func(_, _ func()) {})
	case "cancelled-early":
		instance = serveBadly(t, protocol, func(_, _ func()) { cancel() })
	default:
		t.Fatalf("unknown situation %s", situation)
	}
	connect := func(ctx context.Context, _ string) (net.Conn, error) {
		if instance == nil {
			return nil, &net.OpError{Op: "dial", Err: io.EOF}
		}
		return instance.DialContext(ctx)
	}

	n := &Network{T: t}
	n.Serve("127.0.0.1:1")
	config := rollcall.Config{Servers: []string{"127.0.0.1:1"}, Dial: n.Dial, Logger: slog.New(slog.DiscardHandler)}
	trust, scheme, transport := &tls.Config{RootCAs: x509.NewCertPool()}, "http", insecure.NewCredentials()
	trust.RootCAs.AddCert(root.Leaf)
	switch mode {
	case "tls":
		scheme, transport = "https", credentials.NewTLS(trust)
	case "mutual":
		config.Identity, config.IdentityRoots = filepath.Join(t.TempDir(), "identity"), filepath.Join(t.TempDir(), "roots")
		writeIdentity(t, config, issue(t, "shop", root, time.Hour), root)
		answer.Rule = &pb.CallerRule{Mode: pb.CallerMode_CALLER_MODE_ENFORCE, Identity: "spiffe://test/web", ClusterId: "one"}
	}
	client, err := rollcall.New(config)
	Check(t, err)
	conn, err := grpc.NewClient("rollcall:///web", With(client), grpc.WithContextDialer(connect), grpc.WithTransportCredentials(transport))
	Check(t, err)
	t.Cleanup(func() { conn.Close(); client.Close() })
	result := Async(func() (any, error) {
		if protocol == "grpc" {
			return nil, conn.Invoke(ctx, method, &pb.Endpoint{}, &pb.Endpoint{})
		}
		base := &http.Transport{TLSClientConfig: trust}
		base.DialContext = func(ctx context.Context, _, to string) (net.Conn, error) { return connect(ctx, to) }
		request, _ := http.NewRequestWithContext(ctx, "GET", scheme+"://web/"+situation, nil)
		response, err := client.Transport(base).RoundTrip(request)
		if err != nil {
			return nil, err
		}
		defer response.Body.Close()
		return io.ReadAll(response.Body)
	})
	Check(t, n.Accept(pb.MethodFollow).SendMsg(answer))
	_, err = result()
	Equal(t, err == nil, situation == "event-stream-complete")
	return n
}

// serveBadly starts an instance whose script may begin a response, and stop the server.
func serveBadly(t *testing.T, protocol string, script func(begin, stop func())) *bufconn.Listener {
	listener := bufconn.Listen(1 << 16)
	if protocol == "http" {
		server := &http.Server{ErrorLog: log.New(io.Discard, "", 0)}
		server.Handler = http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if strings.HasPrefix(r.URL.Path, "/event-stream") {
				w.Header().Set("Content-Type", "Text/Event-Stream; charset=utf-8")
			}
			script(func() { io.WriteString(w, "part"); w.(http.Flusher).Flush() }, func() { server.Close() })
			if !strings.HasSuffix(r.URL.Path, "complete") {
				<-r.Context().Done()
			}
		})
		go server.Serve(listener)
		t.Cleanup(func() { server.Close() })
		return listener
	}
	var server *grpc.Server
	server = grpc.NewServer(grpc.UnknownServiceHandler(func(_ any, stream grpc.ServerStream) error {
		script(func() { stream.SendHeader(nil) }, func() { go server.Stop() })
		<-t.Context().Done()
		return nil
	}))
	go server.Serve(listener)
	t.Cleanup(server.Stop)
	return listener
}

func TestUnreachableVersionGivesItsShareToTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, conn := dial(t, "rollcall:///web", "{}")
		answer := Answer("one", 1, "refused", "closed", "a", "b")
		answer.Targets[2].Group, answer.Targets[3].Group, answer.Targets[3].Priority = 1, 2, 2
		n.Accept(pb.MethodFollow).Send(answer)
		Equal(t, arrivals(n, conn)["a:80"], 100)
	})
}
