package rollcall

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"testing"
	"time"

	. "rollcall.example/rollcall/internal/membertest"
	"rollcall.example/rollcall/internal/pb"
)

func nextReport(n *Network) *pb.ReportCallsRequest {
	call := n.Accept(pb.MethodReportCalls)
	defer call.Respond(&pb.ReportCallsResponse{})
	return Receive[pb.ReportCallsRequest](call)
}

func TestReasonsOfStatuses(t *testing.T) {
	for _, vector := range ReadReasonVectors(t, "../..").HTTP {
		scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
			base := respondingWith(fmt.Sprint(vector.Status, " X\r\nContent-Length: 0\r\nConnection: close\r\n\r\n"), true)
			Check(t, errorOf(httpClient(n, c, base, Answer("one", 1, "a"), "http https").Get("http://web/")))
			ExpectReason(t, nextReport(n), vector.Reason)
		})
	}
}

func TestReasonsOfPicks(t *testing.T) {
	for err, reason := range map[error]string{
		nil: "", ErrRejected: "rejected", context.Canceled: "abandoned", context.DeadlineExceeded: "timeout",
		io.EOF: "no_connection", &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}: "no_connection",
		&net.OpError{Op: "remote error", Err: io.EOF}: "tls", errors.New("status 500"): "server_error",
	} {
		scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
			httpClient(n, c, nil, Answer("one", 1, "a"), "")
			_, done, failure := c.Pick(t.Context(), "web")
			Check(t, failure)
			done(err)
			ExpectReason(t, nextReport(n), reason)
		})
	}
}

func TestDeadlineDuringADialIsNoConnection(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		base := &http.Transport{DialContext: func(context.Context, string, string) (net.Conn, error) {
			time.Sleep(time.Second)
			return nil, io.EOF
		}}
		web := httpClient(n, c, base.RoundTrip, Answer("one", 1, "a"), "http https")
		web.Timeout = time.Millisecond
		Equal(t, os.IsTimeout(errorOf(web.Get("http://web/"))), true)
		ExpectReason(t, nextReport(n), "no_connection")
	})
}

func TestLastAttemptIsNotRetried(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		web := httpClient(n, c, respondingWith("", true), Answer("one", 1, "a", "b"), "http https")
		_, _ = web.Get("http://web/")
		Equal(t, Reasons(nextReport(n).Digests[0].Reasons), "no_connection no_connection retried")
	})
}

func TestDeadVersionLosesFewCalls(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		answer := Answer("one", 1, "old", "a", "b", "c")
		answer.Targets[0].Group, answer.Targets[0].Share = 1, 3000
		web := httpClient(n, c, func(r *http.Request) (*http.Response, error) {
			if r.URL.Host != "old:80" {
				return nil, &net.OpError{Op: "dial", Err: io.EOF}
			}
			return &http.Response{StatusCode: 200, Body: http.NoBody}, nil
		}, answer, "http https")
		failed := 0
		for range 1000 {
			if time.Sleep(10 * time.Millisecond); errorOf(web.Get("http://web/")) != nil {
				failed++
			}
		}
		Between(t, failed, 0, 10)
	})
}
