package rollcall

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"testing"
	"time"

	. "rollcall.example/rollcall/internal/membertest"
	"rollcall.example/rollcall/internal/pb"
)

// respondingWith is a real transport. Its server sends the text, and then closes the connection or keeps it.
func respondingWith(text string, closes bool) roundTripFunc {
	return (&http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
		client, server := net.Pipe()
		go func() {
			defer server.Close()
			_, _ = server.Read(make([]byte, 4096))
			_, _ = io.WriteString(server, "HTTP/1.1 "+text)
			if !closes {
				_, _ = io.Copy(io.Discard, server)
			}
		}()
		return client, nil
	}}).RoundTrip
}

func nextFigures(n *Network) string {
	call := n.Accept(pb.MethodReportCalls)
	report := Receive[pb.ReportCallsRequest](call)
	i := report.Instances[0]
	call.Respond(&pb.ReportCallsResponse{})
	return fmt.Sprintf("%s %d %d %d %v", i.Id, i.Calls, i.Errors, report.Digests[0].ClientErrors, i.Latency.GetCounts())
}

const (
	halfABody            = "\r\nContent-Length: 4\r\n\r\nab"
	oneSuccess, oneError = "a 1 0 0 [1]", "a 1 1 0 []"
)

func TestOnlyABrokenBodyIsAnError(t *testing.T) {
	for name, test := range map[string]struct{ text, caller, figures, span string }{
		"complete":     {"200 OK" + halfABody + "cd", "", oneSuccess, ""},
		"truncated":    {"200 OK" + halfABody, "", oneError, "ERROR"},
		"chunked":      {"200 OK\r\nTransfer-Encoding: chunked\r\n\r\n2\r\nab\r\n", "", oneError, "ERROR"},
		"rejected":     {"404 Not Found" + halfABody + "cd", "", "a 1 0 1 [1]", ""},
		"broken 404":   {"404 Not Found" + halfABody, "", oneError, "ERROR"},
		"server error": {"500 Error" + halfABody, "", oneError, "ERROR"},
		"closed":       {"200 OK" + halfABody, "closes", oneSuccess, ""},
		"canceled":     {"200 OK" + halfABody, "cancels", oneSuccess, ""},
		"timed out":    {"200 OK" + halfABody, "waits", oneSuccess, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var spans string
			tracer := func(ctx context.Context, _, _ string, _ Target) (context.Context, func(string)) {
				return ctx, func(errorType string) { spans += errorType + ";" }
			}
			scripted(t, Config{Tracer: tracer}, func(t *testing.T, n *Network, c *Client) {
				web := httpClient(n, c, respondingWith(test.text, test.caller == ""), Answer("one", 1, "a"), "http https")
				web.Timeout = 100 * time.Millisecond
				ctx, cancel := context.WithCancelCause(t.Context())
				defer cancel(nil)
				request, _ := http.NewRequestWithContext(ctx, "GET", "http://web/", nil)
				response, err := web.Do(request)
				Check(t, err)
				switch test.caller {
				case "closes":
					response.Body.Close()
				case "cancels":
					cancel(io.ErrClosedPipe)
				}
				if _, err := io.ReadAll(response.Body); test.figures == oneError {
					Equal(t, err, io.ErrUnexpectedEOF)
				}
				_, _ = io.ReadAll(response.Body)
				response.Body.Close()
				Equal(t, nextFigures(n), test.figures)
				Equal(t, spans, test.span+";")
			})
		})
	}
}

func TestUnreadBodyIsReportedBeforeItBreaks(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		web := httpClient(n, c, respondingWith("200 OK"+halfABody, true), Answer("one", 1, "a"), "http https")
		web.Timeout = 0
		response, err := web.Get("http://web/")
		Check(t, err)
		Equal(t, nextFigures(n), oneSuccess)
		Is(t, errorOf(io.ReadAll(response.Body)), io.ErrUnexpectedEOF)
		Equal(t, nextFigures(n), oneError)
	})
}

func TestABodyIsOpenWhileItIsRead(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		web := httpClient(n, c, respondingWith("200 OK"+halfABody, false), Answer("one", 1, "a"), "http https")
		web.Timeout = 0
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		request, _ := http.NewRequestWithContext(ctx, "GET", "http://web/", nil)
		Check(t, errorOf(web.Do(request))) // Its body is left unread.
		stalled, err := web.Do(request)
		Check(t, err)
		go func() { _, _ = io.ReadAll(stalled.Body) }()
		openBodies := func(reports int) (count uint32) {
			for range reports {
				call := n.Accept(pb.MethodReportCalls)
				for _, each := range Receive[pb.ReportCallsRequest](call).Digests[0].OpenBodies.GetCounts() {
					count += each
				}
				call.Respond(&pb.ReportCallsResponse{})
			}
			return count
		}
		// After 1, 6, 11, 16 and 21 s. The last two are in one doubling.
		Equal(t, openBodies(5), 4)
		cancel()
		Equal(t, openBodies(3), 0)
	})
}

func TestAbandonedBody(t *testing.T) {
	for _, test := range []struct{ status, caller, reason string }{
		{"200 OK", "waits", "abandoned"},
		{"200 OK", "cancels", "abandoned"},
		{"200 OK", "cancels after a report", "abandoned"},
		{"200 OK", "closes", ""},
		{"404 Not Found", "waits", "rejected"},
	} {
		scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
			web := httpClient(n, c, respondingWith(test.status+halfABody, false), Answer("one", 1, "a"), "http https")
			web.Timeout = 100 * time.Millisecond
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			request, _ := http.NewRequestWithContext(ctx, "GET", "http://web/", nil)
			response, err := web.Do(request)
			Check(t, err)
			defer response.Body.Close()
			switch test.caller {
			case "closes":
				response.Body.Close()
			case "cancels after a report":
				ExpectReason(t, nextReport(n), "")
			}
			if test.caller != "waits" {
				cancel()
			}
			_, _ = io.ReadAll(response.Body)
			ExpectReason(t, nextReport(n), test.reason)
		})
	}
}

func TestUpgradedConnectionStaysWritable(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		base := respondingWith("101 Switching\r\nConnection: Upgrade\r\nUpgrade: echo\r\n\r\n", false)
		web := httpClient(n, c, base, Answer("one", 1, "a"), "http https")
		web.Timeout = 0
		response, err := web.Get("http://web/")
		Check(t, err)
		defer response.Body.Close()
		Check(t, errorOf(response.Body.(io.ReadWriteCloser).Write([]byte("a"))))
		Equal(t, nextFigures(n), oneSuccess)
	})
}
