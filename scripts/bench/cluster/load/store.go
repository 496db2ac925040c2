package main

import "fmt"

// No lease ends during a round, so no row pays for the removals of another.
const ttlSeconds = 3600

const namespace = "bench"

// store performs each operation as a typical registry client would. A wrong response is fatal.
type store interface {
	// register stores an instance with a time to live of its own.
	register(c connection, one instance)
	// registerAll stores instances on one new lease, in one write.
	registerAll(c connection, all []instance) error
	// put stores an instance without a lease.
	put(c connection, one instance)
	// session returns a function that stores further instances on one lease.
	session(c connection) func(instance)
	// read returns the specs of a service, in the order of their ids.
	read(c connection, service string, stale bool) ([]message, error)
	// watch returns once the watch is in place. Its function waits for a response, and returns the specs in it.
	watch(c connection, service string) func() []message
	grant(c connection) uint64
	// keepAlive opens a stream. One function asks for a renewal, the other checks the next answer.
	keepAlive(c connection) (ask, confirm func(lease uint64))
}

type instance struct {
	service, id string
	// An InstanceSpec of Rollcall. The same bytes are the value in etcd.
	spec message
}

// Fields of InstanceSpec.
const (
	specID      = 3
	specVersion = 5
)

// instanceOf builds a realistic instance: two endpoints, tags, metadata and a zone.
func instanceOf(service, id string, n int) instance {
	address := fmt.Sprintf("10.%d.%d.%d", n>>16&255, n>>8&255, n&255)
	spec := make(message, 0, 320).text(1, namespace).text(2, service).text(specID, id).
		bytes(4, message{}.text(1, "grpc").text(2, "grpc").text(3, address).number(4, 8080)).
		bytes(4, message{}.text(1, "admin").text(2, "http").text(3, address).number(4, 9090)).
		text(specVersion, versionOf(n)).text(7, "blue").text(7, "production").
		bytes(8, message{}.text(1, "commit").text(2, "f3a9c1d77be20c4e8a6f")).
		bytes(8, message{}.text(1, "team").text(2, "payments")).
		bytes(9, message{}.text(1, "eu-west-1").text(2, "eu-west-1a"))
	return instance{service, id, spec}
}

func versionOf(n int) string { return fmt.Sprintf("1.0.%d", n) }

// numbered spreads instances over services. Each prefix has ids of its own.
func numbered(prefix string, n, services int) instance {
	return instanceOf(fmt.Sprintf("service-%04d", n%services), fmt.Sprintf("%s-%08x", prefix, n), n)
}
