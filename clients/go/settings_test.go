package rollcall

import (
	"context"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"testing"
	"time"

	. "rollcall.example/rollcall/internal/membertest"
	"rollcall.example/rollcall/internal/pb"
)

const (
	snapshot = pb.ConfigBatchKind_CONFIG_BATCH_KIND_SNAPSHOT
	delta    = pb.ConfigBatchKind_CONFIG_BATCH_KIND_DELTA
)

// batch takes entries as KEY=VALUE, or as KEY for a deletion.
func batch(kind pb.ConfigBatchKind, revision uint64, entries ...string) *pb.WatchConfigResponse {
	response := &pb.WatchConfigResponse{Kind: kind, ToRevision: revision, Header: &pb.ResponseHeader{ClusterId: "one"}}
	for _, entry := range entries {
		key, value, exists := strings.Cut(entry, "=")
		response.Entries = append(response.Entries,
			&pb.ConfigEntry{Key: "shop/" + key, Value: []byte(value), Deleted: !exists, Secret: key == "password"})
	}
	return response
}

func startView(c *Client) func() (*View[string], error) {
	return Async(func() (*View[string], error) {
		return Settings(context.Background(), c, "shop/", func(values map[string]string) (string, error) {
			if values["a"] == "invalid" {
				return "", strconv.ErrSyntax
			}
			return fmt.Sprint(values), nil
		})
	})
}

func openView(n *Network, c *Client, entries ...string) (*Call, *View[string]) {
	result := startView(c)
	call := n.Accept(pb.MethodWatchConfig)
	call.Send(batch(snapshot, 5, entries...))
	view, err := result()
	Check(n.T, err)
	return call, view
}

func TestSettingsApplyWholeBatchesAndResume(t *testing.T) {
	scripted(t, Config{ID: "shop-1"}, func(t *testing.T, n *Network, c *Client) {
		call, view := openView(n, c, "a=1", "b=1")
		half, start := batch(delta, 6, "half=2"), time.Now()
		half.More = true
		call.Send(batch(99, 6, "unknown=1"))
		call.Send(half)
		call = n.Accept(pb.MethodWatchConfig)
		Between(t, time.Since(start), 15*time.Second, 16*time.Second)
		request := Receive[pb.WatchConfigRequest](call)
		Equal(t, fmt.Sprintln(request.ResumeRevision, request.ClusterId, request.Instance), "5 one shop-1\n")
		call.Send(half)
		Equal(t, view.Get(), "map[a:1 b:1]")
		call.Send(batch(delta, 6, "b"))
		Equal(t, view.Get(), "map[a:1 half:2]")

		reset := batch(pb.ConfigBatchKind_CONFIG_BATCH_KIND_RESET, 1, "c=3")
		reset.Header.ClusterId = "two"
		call.Send(reset)
		Equal(t, view.Get(), "map[c:3]")
		Equal(t, Receive[pb.WatchConfigRequest](n.Accept(pb.MethodWatchConfig)).ClusterId, "two")
		view.Close()
		n.ExpectNone(pb.MethodWatchConfig)
	})
}

func TestSettingsKeepTheLastGoodValue(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		call, view := openView(n, c, "a=1")
		changed := view.Changed()
		call.Send(batch(delta, 6, "a=invalid", "b=2"))
		Is(t, view.Err(), strconv.ErrSyntax)
		<-changed
		call.End(errDenied)
		Is(t, view.Err(), ErrPermissionDenied)
		Equal(t, view.Get(), "map[a:1]")
		n.Accept(pb.MethodWatchConfig).Send(batch(delta, 7, "a=3"))
		Check(t, view.Err())
		Equal(t, view.Get(), "map[a:3 b:2]")
	})
}

func TestInvalidFirstSettings(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		result := startView(c)
		n.Accept(pb.MethodWatchConfig).Send(batch(snapshot, 5, "a=invalid"))
		Is(t, errorOf(result()), ErrInvalidSettings)
		n.ExpectNone(pb.MethodWatchConfig)
	})
}

func TestSettingsStartWithoutALeader(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		result := startView(c)
		n.Accept(pb.MethodListConfig).Respond(&pb.ListConfigResponse{Entries: batch(0, 0, "a=1").Entries, More: true})
		call := n.Accept(pb.MethodListConfig)
		Equal(t, Receive[pb.ListConfigRequest](call).AfterKey, "shop/a")
		call.Respond(&pb.ListConfigResponse{Entries: batch(0, 0, "a/.next=2", "a/.schema={}", "b=1").Entries})
		view, err := result()
		Check(t, err)
		Equal(t, view.Get(), "map[a:1 b:1]")
	})
}

func TestCacheHasValidSettingsWithoutSecrets(t *testing.T) {
	scripted(t, Config{CacheDirectory: t.TempDir()}, func(t *testing.T, n *Network, c *Client) {
		call, _ := openView(n, c, "a=1", "password=x")
		call.Send(batch(delta, 6, "a=2"))
		call.Send(batch(delta, 7, "a=invalid"))
		c.Close()
		view, err := startView(connect(n, c.config))()
		Check(t, err)
		n.Accept(pb.MethodListConfig).Respond(&pb.ListConfigResponse{Header: &pb.ResponseHeader{ClusterId: "one", Revision: 2}})
		Equal(t, view.Get(), "map[a:2]")
	})
}

func TestCacheDropsANewSecretWhileSettingsAreInvalid(t *testing.T) {
	for _, restarts := range []bool{false, true} {
		scripted(t, Config{CacheDirectory: t.TempDir()}, func(t *testing.T, n *Network, c *Client) {
			call, _ := openView(n, c, "token=x", "token/.next=x", "a=1")
			call.Send(batch(delta, 6, "a=2")) // Waits for the next write.
			invalid := batch(snapshot, 7, "token=x", "a=invalid", "b=1")
			invalid.Entries[0].Secret = true
			if restarts {
				c.Close()
				c = connect(n, c.config)
				result := startView(c)
				n.Accept(pb.MethodWatchConfig).Send(invalid)
				Is(t, errorOf(result()), ErrInvalidSettings)
			} else {
				call.Send(invalid)
			}
			cached := &pb.ListConfigResponse{}
			c.cache.Load((&settingsWatch{client: c, prefix: "shop/"}).cacheKey(), cached)
			Equal(t, len(cached.Entries), 1)
			c.Close()
			view, err := startView(connect(n, c.config))()
			Check(t, err)
			Equal(t, view.Get(), "map[a:2]")
		})
	}
}

func TestLogOmitsTheMessageOfTheParser(t *testing.T) {
	scripted(t, Config{}, func(t *testing.T, n *Network, c *Client) {
		var log strings.Builder
		c.log = slog.New(slog.NewTextHandler(&log, nil))
		call, _ := openView(n, c, "a=1")
		call.Send(batch(delta, 6, "a=invalid"))
		Equal(t, strings.Contains(log.String(), "shop/"), true)
		Equal(t, strings.Contains(log.String(), strconv.ErrSyntax.Error()), false)
	})
}

func TestSettingsStartFromTheCacheWhileANewClusterLacksThem(t *testing.T) {
	config := Config{CacheDirectory: t.TempDir()}
	scripted(t, config, func(_ *testing.T, n *Network, c *Client) { openView(n, c, "a=1") })
	scripted(t, config, func(t *testing.T, n *Network, c *Client) {
		result := startView(c)
		call := n.Accept(pb.MethodWatchConfig)
		Equal(t, Receive[pb.WatchConfigRequest](call).ClusterId, "one")
		call.Send(batch(pb.ConfigBatchKind_CONFIG_BATCH_KIND_PROGRESS, 0))
		n.Accept(pb.MethodListConfig).Respond(&pb.ListConfigResponse{Header: &pb.ResponseHeader{ClusterId: "two"}})
		view, err := result()
		Check(t, err)
		Equal(t, view.Get(), "map[a:1]")
		call.Send(batch(snapshot, 1, "b=2"))
		Equal(t, view.Get(), "map[b:2]")
	})
}
