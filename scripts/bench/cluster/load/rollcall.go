package main

// rollcall uses the field numbers of proto/rollcall/v1/registry.proto.
type rollcall struct{}

const (
	registry = "/rollcall.v1.Registry/"
	ttlMs    = ttlSeconds * 1000
)

func (rollcall) register(c connection, one instance) {
	answer := c.mustCall(registry+"Register", message{}.bytes(1, one.spec).number(2, ttlMs))
	expect(answer.numberAt(3) != 0 && answer.numberAt(5) == 0, "a new instance with a lease", answer)
}

func (rollcall) registerAll(c connection, all []instance) error {
	request := message{}.number(2, ttlMs)
	for _, one := range all {
		request = request.bytes(1, message{}.bytes(1, one.spec))
	}
	answer, err := c.call(registry+"BatchRegister", request)
	expect(err != nil || len(answer.all(4)) == len(all), "a result for each instance", answer)
	return err
}

func (rollcall) put(c connection, one instance) {
	answer := c.mustCall(registry+"Register", message{}.bytes(1, one.spec).number(4, 1))
	expect(answer.numberAt(2) != 0, "an incarnation", answer)
}

func (rollcall) session(c connection) func(instance) {
	s := c.open(registry + "Session")
	opened := s.ask(message{}.bytes(1, message{}.number(2, ttlMs)))
	expect(opened.numberAt(1, 2) != 0, "a session", opened)
	var sequence uint64
	return func(one instance) {
		sequence++
		operation := message{}.bytes(1, message{}.bytes(1, one.spec))
		answer := s.ask(message{}.bytes(2, message{}.number(1, sequence).bytes(2, operation)))
		expect(answer.numberAt(2, 2) == sequence && answer.numberAt(2, 3, 1) == 1, "REGISTERED", answer)
	}
}

func (rollcall) read(c connection, service string, stale bool) ([]message, error) {
	request := message{}.text(1, namespace).text(2, service)
	if stale {
		request = request.number(3, 1)
	}
	answer, err := c.call(registry+"Discover", request)
	return answer.all(3, 1), err
}

func (rollcall) watch(c connection, service string) func() []message {
	s := c.open(registry + "Watch")
	first := s.ask(message{}.bytes(1, message{}.number(1, 1).text(2, namespace).text(3, service)))
	expect(first.numberAt(2) == 1, "a snapshot", first)
	return func() []message { return s.receive().all(5, 3, 1) }
}

func (rollcall) grant(c connection) uint64 {
	return c.mustCall(registry+"GrantLease", message{}.number(1, ttlMs)).numberAt(2)
}

func (rollcall) keepAlive(c connection) (ask, confirm func(uint64)) {
	s := c.open(registry + "KeepAlive")
	ask = func(lease uint64) { s.send(message{}.number(1, lease)) }
	confirm = func(lease uint64) {
		answer := s.receive()
		expect(answer.numberAt(1, 1) == lease && answer.numberAt(1, 2) == 1, "RENEWED", answer)
	}
	return ask, confirm
}
