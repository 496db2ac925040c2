package rollcall

import (
	"cmp"
	"context"
	"crypto/tls"
	"os"
	"strings"
	"sync"
	"time"

	"rollcall.example/rollcall/internal/identity"
	"rollcall.example/rollcall/internal/pb"
	"rollcall.example/rollcall/internal/routing"
)

// Only polling detects renames and swapped links on every file system.
const identityPoll = time.Second

func (c *Config) identityDefaults() {
	// The key of the environment does not belong to the certificate of a field.
	if c.Identity == "" {
		c.Identity = os.Getenv("ROLLCALL_IDENTITY")
		c.IdentityKey = cmp.Or(c.IdentityKey, os.Getenv("ROLLCALL_IDENTITY_KEY"))
	}
	c.IdentityRoots = cmp.Or(c.IdentityRoots, os.Getenv("ROLLCALL_IDENTITY_ROOTS"))
}

func (c Config) checkIdentity() error {
	switch {
	case c.Identity == "" && c.IdentityKey+c.IdentityRoots != "":
		return invalidField("Identity", "a key or roots need a certificate; set Identity or ROLLCALL_IDENTITY")
	case c.Identity != "" && c.IdentityRoots == "":
		return invalidField("IdentityRoots", "an identity needs roots; set IdentityRoots or ROLLCALL_IDENTITY_ROOTS")
	case strings.Contains(c.Identity+c.IdentityKey+c.IdentityRoots, "-----BEGIN"):
		return invalidField("Identity", "give the paths of the certificate, key and roots, not PEM text")
	}
	return nil
}

// followIdentity polls the program's identity files in the background, and applies their changes.
func (c *Client) followIdentity() error {
	config := c.config
	if config.Identity == "" {
		return nil
	}
	key := cmp.Or(config.IdentityKey, config.Identity)
	c.identity = &identity.Files{Certificate: config.Identity, Key: key, Roots: config.IdentityRoots, Log: c.log}
	c.identity.Reload()
	return c.spawn(func() {
		for sleep(c.ctx, identityPoll) {
			if !c.identity.Reload() {
				continue
			}
			for _, f := range c.follower.list() {
				f.mu.Lock()
				f.secure()
				f.mu.Unlock()
			}
		}
	})
}

// MutualTLS returns the settings for a connection to an instance from [Client.Pick], or nil if the service expects no
// mutual TLS. They accept only that service's identity. Do not modify them, and reuse a connection only while they
// are the same pointer. It fails while the service's rule is unknown.
func (c *Client) MutualTLS(ctx context.Context, service string, options ...QueryOption) (*tls.Config, error) {
	query, err := queryFor(service, options)
	if err != nil {
		return nil, err
	}
	f, err := c.answeredFeed(ctx, query)
	if err != nil {
		return nil, err
	}
	mutual, err := f.service.Security()
	if mutual == nil {
		return nil, err
	}
	return mutual.Config, nil
}

// heldRules has the rules for callers by service, so that a further query starts with the service's rule.
type heldRules struct {
	mu  sync.Mutex
	all map[serviceName]heldRule
}

type serviceName struct{ namespace, name string }

type heldRule struct {
	rule     *pb.CallerRule
	revision uint64 // The highest known one of the cluster that the rule names.
}

// answered writes the rule that holds into an answer, and reports whether the answer was older and no stronger.
// Neither a lagging member nor a restore or a loss of data, which change the cluster's id, may weaken a rule.
func (h *heldRules) answered(query routing.Query, answer *pb.FollowResponse) (isBehind bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	key := serviceName{query.Namespace, query.Service}
	cluster, revision := answer.Header.GetClusterId(), answer.Header.GetRevision()
	held := h.all[key]
	keeps := held.rule != nil && answer.Rule.GetClusterId() != cluster
	if held.rule.GetClusterId() == cluster {
		isBehind = revision < held.revision && strength(answer.Rule) <= strength(held.rule)
		// The revision must not fall, or the member's next answer could weaken the rule.
		keeps, revision = isBehind, max(revision, held.revision)
	}
	if !keeps {
		held = heldRule{}
		if answer.Rule != nil {
			// From now on it follows this cluster, which may soon get a stronger rule back from a relay.
			answer.Rule.ClusterId = cluster
			held = heldRule{answer.Rule, revision}
		}
	}
	h.hold(key, held, answer)
	return isBehind
}

// recalled writes the rule that holds into an answer from the cache, which may be older than the held rule.
func (h *heldRules) recalled(query routing.Query, cached *pb.FollowResponse) {
	h.mu.Lock()
	defer h.mu.Unlock()
	key := serviceName{query.Namespace, query.Service}
	held := h.all[key]
	if held.rule == nil || strength(held.rule) < strength(cached.Rule) {
		held = heldRule{cached.Rule, cached.RuleRevision}
		// Files up to version 0.2.0 have only the revision of their answer.
		if cached.Rule.GetClusterId() == cached.Header.GetClusterId() {
			held.revision = max(held.revision, cached.Header.GetRevision())
		}
	}
	h.hold(key, held, cached)
}

func (h *heldRules) hold(key serviceName, held heldRule, answer *pb.FollowResponse) {
	answer.Rule, answer.RuleRevision = held.rule, held.revision
	if held.rule == nil {
		delete(h.all, key)
	} else {
		h.all[key] = held
	}
}

// strength counts no rule as open, and a mode of a later version as the strongest.
func strength(rule *pb.CallerRule) pb.CallerMode {
	switch mode := rule.GetMode(); {
	case rule == nil:
		return pb.CallerMode_CALLER_MODE_OPEN
	case mode == pb.CallerMode_CALLER_MODE_OPEN, mode == pb.CallerMode_CALLER_MODE_REPORT:
		return mode
	}
	return pb.CallerMode_CALLER_MODE_ENFORCE
}

// secure applies the held rule and the current files to new calls. The caller holds f.mu.
func (f *feed) secure() {
	rule, files, name := f.answer.GetRule(), f.client.identity, f.query.Service
	switch mode := strength(rule); {
	case mode == pb.CallerMode_CALLER_MODE_OPEN, mode == pb.CallerMode_CALLER_MODE_REPORT && files == nil:
		f.service.Secure(nil, nil)
	case files == nil:
		f.service.Secure(nil, newError(ErrNoIdentity, "%s accepts only callers with an identity; "+
			"start this program with `rollcall run --identity` or `rollcall identity`", name))
	default:
		set, err := files.Current()
		held, _ := f.service.Security()
		if err != nil {
			f.service.Secure(nil, newError(ErrNoIdentity, "%s is called with an identity, which is unusable: %v", name, err))
		} else if held == nil || held.Set != set || held.Identity != rule.Identity || held.Config.ServerName != rule.ServerName {
			f.service.Secure(identity.NewMutual(name, rule.Identity, rule.ServerName, set), nil)
		}
	}
}
