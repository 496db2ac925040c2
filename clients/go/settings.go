package rollcall

import (
	"context"
	"crypto/rand"
	"maps"
	"sync"
	"unicode/utf8"

	"rollcall.example/rollcall/internal/pb"
)

// View holds the parsed settings under a prefix, and keeps them up to date.
type View[T any] struct {
	stop context.CancelFunc
	done chan struct{}

	mu      sync.RWMutex
	value   T
	values  map[string]string // The source of value; nil until the first success.
	err     error
	changed chan struct{}
}

// Strings is the parser for [Settings] that returns the values as they are. Do not modify the map.
func Strings(values map[string]string) (map[string]string, error) { return values, nil }

// Settings follows the settings whose keys begin with prefix. After each change, parse gets all values, by key without
// the prefix. If it fails, the view keeps its last value; if there is none yet, Settings returns [ErrInvalidSettings].
//
// The context and Config.StartTimeout limit only the wait for the first value. The parser never runs concurrently
// with itself, and must not close the view or the client.
func Settings[T any](
	ctx context.Context, client *Client, prefix string, parse func(map[string]string) (T, error),
) (*View[T], error) {
	if parse == nil {
		return nil, invalidField("parse", "is nil; pass a function, such as rollcall.Strings")
	}
	if err := checkEncoding("prefix", &pb.WatchConfigRequest{Prefix: prefix}); err != nil {
		return nil, err
	}
	if err := client.reserveStream(); err != nil {
		return nil, err
	}
	life, stop := context.WithCancel(client.ctx)
	first := make(chan struct{})
	v := &View[T]{stop: stop, done: make(chan struct{}), changed: first}
	w := &settingsWatch{client: client, prefix: prefix, reject: v.reject}
	w.accept = func(values map[string]string) error { return v.accept(values, parse) }
	err := client.spawn(func() {
		w.run(life)
		client.releaseStream()
		close(v.done)
	})
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeout(ctx, client.config.StartTimeout)
	defer cancel()
	select {
	case <-first:
		v.mu.RLock()
		if v.values == nil {
			err = v.err
		}
		v.mu.RUnlock()
	case <-v.done:
		err = errClosed
	case <-ctx.Done():
		err = waitError(ctx, "the settings "+prefix, w.failure.Load())
	}
	if err != nil {
		stop()
		return nil, err
	}
	return v, nil
}

// PutSetting writes a setting, within Config.StartTimeout. A secret stays secret. It checks no schema.
func (c *Client) PutSetting(ctx context.Context, key, value string) error {
	if !utf8.ValidString(key) || len(key) > 2048 {
		return invalidField("key", "use at most 2,048 bytes of UTF-8")
	}
	if len(value) > 512<<10 {
		return invalidField("value", "use at most 512 KiB")
	}
	request := &pb.PutConfigRequest{Namespace: c.config.Namespace, Key: key, Value: []byte(value), RequestId: rand.Text()}
	return c.write(ctx, c.config.StartTimeout, "the write of "+key, pb.MethodPutConfig, request, &pb.PutConfigResponse{})
}

// Get returns the last valid value, without contacting the registry.
func (v *View[T]) Get() T {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.value
}

// Err returns why the value is outdated: the parser has rejected the latest settings, or a member has rejected the
// client. It is nil during a mere outage.
func (v *View[T]) Err() error {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.err
}

// Changed returns a channel that is closed at the next change of Get or Err. Call it before these, to miss nothing.
func (v *View[T]) Changed() <-chan struct{} {
	v.mu.RLock()
	defer v.mu.RUnlock()
	return v.changed
}

// Close stops following the settings. Get keeps returning the last value.
func (v *View[T]) Close() {
	v.stop()
	<-v.done
}

// accept and reject are the only writers, and never overlap, so they may read without the lock.
func (v *View[T]) accept(values map[string]string, parse func(map[string]string) (T, error)) error {
	if v.values != nil && v.err == nil && maps.Equal(values, v.values) {
		return nil
	}
	value, err := parse(maps.Clone(values))
	if err == nil {
		v.set(value, values, nil)
	}
	return err
}

func (v *View[T]) reject(err error) {
	if v.err == nil || v.err.Error() != err.Error() {
		v.set(v.value, v.values, err)
	}
}

func (v *View[T]) set(value T, values map[string]string, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	close(v.changed)
	v.value, v.values, v.err, v.changed = value, values, err, make(chan struct{})
}
