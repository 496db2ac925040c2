package rollcall

import (
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	. "rollcall.example/rollcall/internal/membertest"
	"rollcall.example/rollcall/internal/pb"
	"rollcall.example/rollcall/internal/routing"
)

type roundTripFunc func(*http.Request) (*http.Response, error)

func (f roundTripFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// httpClient answers the follow of the first request.
func httpClient(n *Network, c *Client, base roundTripFunc, answer *pb.FollowResponse, protocols string) *http.Client {
	Check(n.T, errorOf(c.follower.feed(routing.Query{Service: "web", Protocols: protocols})))
	answerNext(n.Accept(pb.MethodFollow), answer)
	// The timeout ends the goroutines that http.Client keeps for unread bodies.
	n.T.Cleanup(func() { time.Sleep(2 * time.Second) })
	return &http.Client{Transport: c.Transport(base), Timeout: time.Second}
}

func TestOnlySafeRequestsAreRetried(t *testing.T) {
	unsent := &net.OpError{Op: "dial", Err: io.EOF}
	for name, test := range map[string]struct {
		method, key      string
		status, attempts int
		err              error
		streamed         bool
	}{
		"GET 503":       {method: "GET", status: 503, attempts: 3},
		"GET 500":       {method: "GET", status: 500, attempts: 1},
		"invalid GET":   {method: "GET", err: errors.New("net/http: invalid header field name"), attempts: 1},
		"broken PUT":    {method: "PUT", err: io.EOF, attempts: 3},
		"streamed PUT":  {method: "PUT", status: 503, streamed: true, attempts: 1},
		"POST 503":      {method: "POST", status: 503, attempts: 1},
		"broken POST":   {method: "POST", err: io.EOF, attempts: 1},
		"unsent POST":   {method: "POST", err: unsent, attempts: 3},
		"POST with key": {method: "POST", key: "k", status: 503, attempts: 3},
	} {
		t.Run(name, func(t *testing.T) {
			scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
				hosts := map[string]bool{}
				web := httpClient(n, c, func(r *http.Request) (*http.Response, error) {
					body, _ := io.ReadAll(r.Body)
					Equal(t, fmt.Sprintln(r.URL.RequestURI(), string(body), hosts[r.URL.Host]), "/a%2Fb?c body false\n")
					hosts[r.URL.Host] = true
					return &http.Response{StatusCode: test.status, Body: http.NoBody}, test.err
				}, Answer("one", 5, "a", "b", "c", "d"), "http https")
				request, _ := http.NewRequest(test.method, "http://web/a%2Fb?c", strings.NewReader("body"))
				request.Header.Set("Idempotency-Key", test.key)
				if test.streamed {
					request.GetBody = nil
				}
				Is(t, errorOf(web.Do(request)), test.err)
				Equal(t, len(hosts), test.attempts)
				Equal(t, request.URL.Host, "web")
			})
		})
	}
}

func TestHangingInstanceIsAvoided(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		web := httpClient(n, c, func(r *http.Request) (*http.Response, error) {
			if r.URL.Host == "hung:80" {
				<-r.Context().Done()
			}
			return &http.Response{StatusCode: 200, Body: http.NoBody}, r.Context().Err()
		}, Answer("one", 5, "a", "hung"), "http https")
		timeouts := 0
		for range 20 {
			if os.IsTimeout(errorOf(web.Get("http://web/"))) {
				timeouts++
			}
		}
		Equal(t, timeouts, 1)
	})
}

func TestRedirectsAndHTTPS(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		var seen []string
		web := httpClient(n, c, func(r *http.Request) (*http.Response, error) {
			seen = append(seen, r.URL.String())
			location := map[string]string{"/1": "/2", "/2": "https://files.invalid/3", "/3": "/4"}[r.URL.Path]
			return &http.Response{StatusCode: 302, Header: http.Header{"Location": {location}}, Body: http.NoBody, Request: r}, nil
		}, Answer("one", 5, "::1"), "https")
		Check(t, errorOf(web.Get("https://web/1")))
		Equal(t, fmt.Sprint(seen), "[https://[::1]:80/1 https://[::1]:80/2 https://files.invalid/3 https://files.invalid/4]")
	})
}

func TestUnreadStreamMovesToAnotherInstance(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		attempts := 0
		web := httpClient(n, c, func(r *http.Request) (*http.Response, error) {
			defer r.Body.Close()
			if attempts++; attempts == 1 {
				return nil, &net.OpError{Op: "dial", Err: io.EOF}
			}
			return &http.Response{StatusCode: 200, Body: http.NoBody}, errorOf(r.Body.Read(make([]byte, 1)))
		}, Answer("one", 5, "a", "b"), "http https")
		body, writer := io.Pipe()
		written := Async(func() (int, error) { return writer.Write([]byte("ab")) })
		Check(t, errorOf(web.Post("http://web/", "text/plain", body)))
		Is(t, errorOf(written()), io.ErrClosedPipe)
	})
}

func TestOnlyInstanceGetsASecondConnection(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		attempts := 0
		web := httpClient(n, c, func(*http.Request) (*http.Response, error) {
			attempts++
			return nil, &net.OpError{Op: "dial", Err: os.ErrDeadlineExceeded}
		}, Answer("one", 5, "a"), "http https")
		Is(t, errorOf(web.Get("http://web/")), os.ErrDeadlineExceeded)
		Equal(t, attempts, 2)
	})
}

func TestRedirectToTheInstanceKeepsCredentials(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		var seen []string
		web := httpClient(n, c, func(r *http.Request) (*http.Response, error) {
			seen = append(seen, r.URL.String()+" "+r.Header.Get("Authorization"))
			location := map[string]string{"/1": "http://a/2?x", "/2": "http://a:80//3", "//3": "http://a:81/4"}[r.URL.Path]
			return &http.Response{StatusCode: 307, Header: http.Header{"Location": {location}}, Body: http.NoBody, Request: r}, nil
		}, Answer("one", 5, "a"), "http https")
		request, _ := http.NewRequest("GET", "http://web/1", nil)
		request.Header.Set("Authorization", "t")
		Check(t, errorOf(web.Do(request)))
		Equal(t, fmt.Sprint(seen), "[http://a:80/1 t http://a:80/2?x t http://a:80//3 t http://a:81/4 ]")
	})
}

func TestConnectionIsReplacedAfterATimeout(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		var closes []bool
		web := httpClient(n, c, func(r *http.Request) (*http.Response, error) {
			if closes = append(closes, r.Close); len(closes) == 1 {
				return nil, os.ErrDeadlineExceeded
			}
			return &http.Response{StatusCode: 200, Body: http.NoBody}, nil
		}, Answer("one", 5, "a"), "https")
		for range 3 {
			_, _ = web.Get("https://web/")
		}
		Equal(t, fmt.Sprint(closes), "[false true false]")
	})
}
