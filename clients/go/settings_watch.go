package rollcall

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"rollcall.example/rollcall/internal/pb"
)

// Members confirm unchanged settings only every 5 s.
const settingsSilence = 15 * time.Second

// settingsWatch supplies the values of one view. While the watch is late, a stale list or the cache stands in.
type settingsWatch struct {
	client  *Client
	prefix  string
	failure atomic.Pointer[Error]
	origin  string // The cluster of the cached settings, if there are any.

	// Owned by run.
	entries        map[string]*pb.ConfigEntry
	position       *pb.ResponseHeader // Of the last complete batch.
	rejected       bool
	endProvisional context.CancelFunc

	mu          sync.Mutex // Serializes accept and reject.
	accept      func(map[string]string) error
	reject      func(error)
	provisional *pb.ResponseHeader
}

func (w *settingsWatch) run(ctx context.Context) {
	var tasks sync.WaitGroup
	defer tasks.Wait()
	starting, cancel := context.WithCancel(ctx)
	w.entries, w.endProvisional = map[string]*pb.ConfigEntry{}, cancel
	if cached := (&pb.ListConfigResponse{}); w.client.cache.Load(w.cacheKey(), cached) {
		if len(cached.Entries) > 0 {
			w.origin = cached.Header.GetClusterId()
		}
		tasks.Go(func() { w.offerCache(starting, cached) })
	}
	tasks.Go(func() { w.listStale(starting) })

	for f := w.client.members.failover(); ; {
		err := w.watch(ctx, f)
		if ctx.Err() != nil {
			return
		}
		pause := f.failed(err)
		w.failure.Store(f.last)
		if !err.Retryable {
			w.rejected = true
			w.endProvisional()
			w.mu.Lock()
			w.reject(err)
			w.mu.Unlock()
		}
		w.client.warnOfOutage(f, "cannot follow settings; retrying", "prefix", w.prefix)
		sleep(ctx, pause)
	}
}

func (w *settingsWatch) watch(ctx context.Context, f *failover) *Error {
	timeout := settingsSilence
	if w.position == nil {
		timeout = f.timeout(attemptTimeout)
	}
	s := openStream[pb.WatchConfigResponse](ctx, f.member, pb.MethodWatchConfig, f.timeout(attemptTimeout))
	defer s.close()
	s.watchdog.Reset(timeout)
	s.returnToPreferred(f.pool)
	s.send(&pb.WatchConfigRequest{
		Namespace:      w.client.config.Namespace,
		Prefix:         w.prefix,
		Instance:       w.client.config.ID,
		ResumeRevision: w.position.GetRevision(),
		ClusterId:      cmp.Or(w.position.GetClusterId(), w.origin),
	})
	s.halfClose()
	var batch []*pb.ConfigEntry
	for openedAt := time.Now(); ; {
		select {
		case <-s.ctx.Done():
			return s.err()
		case response := <-s.responses:
			s.watchdog.Reset(settingsSilence)
			if batch = append(batch, response.Entries...); response.More {
				continue
			}
			w.apply(response, batch)
			batch = nil
			if response.Header.GetAgeMs() > milliseconds(settingsSilence) && len(f.pool.all) > 1 {
				return f.member.unreachable("no leader")
			}
			if time.Since(openedAt) >= time.Second {
				f.succeeded()
			}
		}
	}
}

func (w *settingsWatch) apply(last *pb.WatchConfigResponse, batch []*pb.ConfigEntry) {
	changed := w.rejected || len(batch) > 0
	switch last.Kind {
	case pb.ConfigBatchKind_CONFIG_BATCH_KIND_SNAPSHOT, pb.ConfigBatchKind_CONFIG_BATCH_KIND_RESET:
		clear(w.entries)
		changed = true
	case pb.ConfigBatchKind_CONFIG_BATCH_KIND_DELTA, pb.ConfigBatchKind_CONFIG_BATCH_KIND_PROGRESS:
		// A new cluster sends only progress until it has settings that replace the cached ones.
		if w.position == nil {
			return
		}
	default:
		return
	}
	for _, entry := range batch {
		if w.entries[entry.Key] = entry; entry.Deleted {
			delete(w.entries, entry.Key)
		}
	}
	w.position, w.rejected = &pb.ResponseHeader{Revision: last.ToRevision, ClusterId: last.Header.GetClusterId()}, false
	if !changed {
		return
	}
	w.endProvisional()
	// First, since the parser may reject this change, and the program may then exit.
	if slices.ContainsFunc(batch, (*pb.ConfigEntry).GetSecret) {
		w.removeCachedSecrets()
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	entries := slices.Collect(maps.Values(w.entries))
	if err := w.publish(entries); err != nil {
		w.reject(err)
		return
	}
	entries = slices.DeleteFunc(entries, w.isSecret)
	w.client.cache.Store(w.cacheKey(), &pb.ListConfigResponse{Header: w.position, Entries: entries})
}

// isSecret judges a current or a cached entry by its key. A gradual release counts as secret while its key is.
func (w *settingsWatch) isSecret(entry *pb.ConfigEntry) bool {
	return w.entries[entry.Key].GetSecret() || w.entries[strings.TrimSuffix(entry.Key, "/.next")].GetSecret()
}

func (w *settingsWatch) removeCachedSecrets() {
	cached := &pb.ListConfigResponse{}
	w.client.cache.Redact(w.cacheKey(), cached, func() bool {
		count := len(cached.Entries)
		cached.Entries = slices.DeleteFunc(cached.Entries, w.isSecret)
		return len(cached.Entries) < count
	})
}

// isSetting rejects the keys that members hide only from a watch with an instance id.
func isSetting(entry *pb.ConfigEntry) bool {
	name := entry.Key[strings.LastIndexByte(entry.Key, '/')+1:]
	return name != ".next" && name != ".schema" && !entry.Lock
}

func (w *settingsWatch) publish(entries []*pb.ConfigEntry) *Error {
	values := make(map[string]string, len(entries))
	for _, entry := range entries {
		if isSetting(entry) {
			values[strings.TrimPrefix(entry.Key, w.prefix)] = string(entry.Value)
		}
	}
	cause := w.accept(values)
	if cause == nil {
		return nil
	}
	err := newError(ErrInvalidSettings, "the settings %s are invalid: %v; correct them with `rollcall config`", w.prefix, cause)
	err.causes = []error{cause}
	// The parser's message may quote a secret.
	w.client.log.Warn("ignoring invalid settings; View.Err has the cause", "prefix", w.prefix)
	return err
}

// cacheKey leaves out the instance id, which may change with each start.
func (w *settingsWatch) cacheKey() string {
	return fmt.Sprintf("settings %q %q", w.client.config.Namespace, w.prefix)
}

func (w *settingsWatch) offerCache(ctx context.Context, cached *pb.ListConfigResponse) {
	if sleep(ctx, w.client.startDelay(cacheAfter)) && w.offer(ctx, cached, true) {
		w.client.log.Warn("no member responds with settings; using cached settings, without secrets", "prefix", w.prefix)
	}
}

// listStale leaves errors to the watch, which gets them too.
func (w *settingsWatch) listStale(ctx context.Context) {
	sleep(ctx, w.client.startDelay(staleAfter))
	f := w.client.members.failover()
	f.repeat(ctx, "the settings", func(m *member) *Error {
		request := &pb.ListConfigRequest{
			Namespace: w.client.config.Namespace, Prefix: w.prefix, Consistency: pb.Consistency_CONSISTENCY_STALE,
		}
		for list := (&pb.ListConfigResponse{}); ; {
			page := &pb.ListConfigResponse{}
			if err := m.invoke(ctx, f.timeout(attemptTimeout), pb.MethodListConfig, request, page); err != nil {
				return err
			}
			if isOlder(list.Header, page.Header) {
				return m.unreachable("the settings have changed between pages")
			}
			list.Header, list.Entries = page.Header, append(list.Entries, page.Entries...)
			if !page.More || len(page.Entries) == 0 {
				// A new cluster without settings does not replace the cache.
				if w.origin == "" || w.origin == list.Header.GetClusterId() || slices.ContainsFunc(list.Entries, isSetting) {
					w.offer(ctx, list, false)
				}
				return nil
			}
			request.AfterKey = page.Entries[len(page.Entries)-1].Key
		}
	})
}

// offer publishes provisional settings, unless there are better ones. They may lack a secret or a new key, so a
// failure of the parser does not end the first wait.
func (w *settingsWatch) offer(ctx context.Context, list *pb.ListConfigResponse, isCached bool) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	hasBetter := ctx.Err() != nil || isCached && w.provisional != nil || isOlder(list.Header, w.provisional)
	if hasBetter || w.publish(list.Entries) != nil {
		return false
	}
	w.provisional = list.Header
	return true
}
