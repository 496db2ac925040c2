// Package rollcallgrpc lets gRPC channels call the services of a Rollcall registry:
//
//	conn, err := grpc.NewClient("rollcall:///orders", rollcallgrpc.With(client), credentials)
//
// A target is rollcall:///SERVICE or rollcall://NAMESPACE/SERVICE. The parameters tag, version, endpoint and cluster
// select instances, as in rollcall:///db?tag=primary.
//
// The package is separate because gRPC marks its balancer API as experimental.
package rollcallgrpc

import (
	"encoding/json"
	"fmt"
	"net/url"
	"strings"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/attributes"
	"google.golang.org/grpc/resolver"

	"rollcall.example/rollcall"
	"rollcall.example/rollcall/internal/routing"
)

// name is both the scheme and the load balancing policy.
const name = "rollcall"

// With makes a channel resolve and balance rollcall targets. Close the channel before the client.
//
// The resolver supplies a service config, which gRPC prefers to grpc.WithDefaultServiceConfig. To set retries or
// timeouts, use [WithServiceConfig].
func With(client *rollcall.Client) grpc.DialOption { return WithServiceConfig(client, "{}") }

// WithServiceConfig is like [With], with a gRPC service config in JSON. It must not name a load balancing policy.
func WithServiceConfig(client *rollcall.Client, serviceConfig string) grpc.DialOption {
	return grpc.WithResolvers(resolverBuilder{client, serviceConfig})
}

type resolverBuilder struct {
	client        *rollcall.Client
	serviceConfig string
}

// serviceKey is the attribute that passes the *routing.Service to the balancer.
type serviceKey struct{}

func (resolverBuilder) Scheme() string { return name }

func (b resolverBuilder) Build(
	target resolver.Target, cc resolver.ClientConn, options resolver.BuildOptions,
) (resolver.Resolver, error) {
	if options.DisableServiceConfig {
		return nil, invalid("serviceConfig", "is needed for routing; remove grpc.WithDisableServiceConfig")
	}
	query, err := parseTarget(target)
	if err != nil {
		return nil, err
	}
	text, err := withBalancer(b.serviceConfig)
	if err != nil {
		return nil, err
	}
	config := cc.ParseServiceConfig(text)
	if config.Err != nil {
		return nil, invalid("serviceConfig", "%v", config.Err)
	}
	service, release, err := routing.Subscribe(b.client, query)
	if err != nil {
		return nil, err
	}
	r := &serviceResolver{closed: make(chan struct{})}
	r.task.Go(func() {
		defer release()
		for {
			_, changed := service.Targets()
			// The balancer accepts every state.
			_ = cc.UpdateState(resolver.State{ServiceConfig: config, Attributes: attributes.New(serviceKey{}, service)})
			select {
			case <-changed:
			case <-r.closed:
				return
			}
		}
	})
	return r, nil
}

type serviceResolver struct {
	closed chan struct{}
	task   sync.WaitGroup
}

func (*serviceResolver) ResolveNow(resolver.ResolveNowOptions) {}

func (r *serviceResolver) Close() {
	close(r.closed)
	r.task.Wait()
}

func parseTarget(target resolver.Target) (routing.Query, error) {
	query := routing.Query{Namespace: target.URL.Host, Service: target.Endpoint(), Protocols: "grpc"}
	parameters, err := url.ParseQuery(target.URL.RawQuery)
	if err != nil || query.Service == "" {
		return query, invalid("target", "write rollcall:///SERVICE or rollcall://NAMESPACE/SERVICE?tag=TAG")
	}
	fields := map[string]*string{"version": &query.Version, "endpoint": &query.Endpoint, "cluster": &query.Cluster}
	for key, values := range parameters {
		switch {
		case key == "tag":
			for _, tag := range values {
				query.AddTag(tag)
			}
		case strings.HasPrefix(key, "metadata."):
			for _, value := range values {
				query.AddMetadata(strings.TrimPrefix(key, "metadata."), value)
			}
		case fields[key] != nil && len(values) == 1:
			*fields[key] = values[0]
		default:
			return query, invalid("target", "%q is unknown or repeated; use tag, metadata.KEY, version, endpoint or cluster", key)
		}
	}
	return query, nil
}

func withBalancer(serviceConfig string) (string, error) {
	var config map[string]json.RawMessage
	if json.Unmarshal([]byte(serviceConfig), &config) != nil || config == nil {
		return "", invalid("serviceConfig", "must be a JSON object")
	}
	for _, key := range []string{"loadBalancingConfig", "loadBalancingPolicy", "healthCheckConfig"} {
		if config[key] != nil {
			return "", invalid("serviceConfig", "remove %s, since Rollcall chooses the instances", key)
		}
	}
	config["loadBalancingConfig"] = json.RawMessage(`[{"` + name + `":{}}]`)
	text, err := json.Marshal(config)
	return string(text), err
}

func invalid(field, format string, args ...any) error {
	return &rollcall.Error{Reason: rollcall.ErrInvalidField, Field: field, Message: field + ": " + fmt.Sprintf(format, args...)}
}
