package rollcall

import (
	"crypto/tls"
	"net/http"
	"slices"
	"sync"
)

// namedTransports holds copies of base transports that verify one name each. A transport pools connections by their
// address, so a shared one would let one service's certificate stand for another.
type namedTransports struct {
	mu  sync.Mutex
	all map[transportName]*http.Transport
}

type transportName struct {
	base *http.Transport
	name string
}

func (n *namedTransports) get(base *http.Transport, name string) *http.Transport {
	n.mu.Lock()
	defer n.mu.Unlock()
	if known := n.all[transportName{base, name}]; known != nil {
		return known
	}
	if n.all == nil || len(n.all) >= maxFeeds {
		for _, each := range n.all {
			each.CloseIdleConnections()
		}
		n.all = map[transportName]*http.Transport{}
	}
	named := base.Clone()
	if named.TLSClientConfig == nil {
		named.TLSClientConfig = &tls.Config{}
	}
	named.TLSClientConfig.ServerName = name
	if slices.Contains(named.TLSClientConfig.NextProtos, "h2") {
		// The copy needs HTTP/2 too, with a pool of its own.
		named.ForceAttemptHTTP2, named.TLSNextProto = true, nil
	}
	n.all[transportName{base, name}] = named
	return named
}

func (n *namedTransports) closeIdleConnections() {
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, each := range n.all {
		each.CloseIdleConnections()
	}
}

// namable returns base if the library can choose the name that it verifies, and otherwise nil.
func namable(base http.RoundTripper) *http.Transport {
	t, _ := base.(*http.Transport)
	//lint:ignore SA1019 Programs still set DialTLS.
	if t == nil || t.DialTLSContext != nil || t.DialTLS != nil {
		return nil
	}
	// A transport writes its TLS settings at its first use. Clone waits for that.
	if config := t.Clone().TLSClientConfig; config != nil && config.ServerName != "" {
		return nil
	}
	return t
}
