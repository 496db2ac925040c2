package main

// etcd uses the field numbers of etcd's rpc.proto. An instance is the key namespace/service/id.
type etcd struct{}

func putOf(one instance, lease uint64) message {
	return message{}.text(1, namespace+"/"+one.service+"/"+one.id).bytes(2, one.spec).number(3, lease)
}

// rangeOf covers the keys of a service: "0" is the character after "/".
func rangeOf(service string) message {
	return message{}.text(1, namespace+"/"+service+"/").text(2, namespace+"/"+service+"0")
}

func putOn(c connection, one instance, lease uint64) {
	answer := c.mustCall("/etcdserverpb.KV/Put", putOf(one, lease))
	expect(answer.numberAt(1, 3) != 0, "a revision", answer)
}

func (e etcd) register(c connection, one instance) { putOn(c, one, e.grant(c)) }

func (e etcd) registerAll(c connection, all []instance) error {
	lease, request := e.grant(c), message{}
	for _, one := range all {
		request = request.bytes(2, message{}.bytes(2, putOf(one, lease)))
	}
	answer, err := c.call("/etcdserverpb.KV/Txn", request)
	expect(err != nil || len(answer.all(3)) == len(all), "a result for each instance", answer)
	return err
}

func (etcd) put(c connection, one instance) { putOn(c, one, 0) }

func (e etcd) session(c connection) func(instance) {
	lease := e.grant(c)
	return func(one instance) { putOn(c, one, lease) }
}

func (etcd) read(c connection, service string, stale bool) ([]message, error) {
	request := rangeOf(service)
	if stale {
		request = request.number(7, 1)
	}
	answer, err := c.call("/etcdserverpb.KV/Range", request)
	return answer.all(2, 5), err
}

func (etcd) watch(c connection, service string) func() []message {
	s := c.open("/etcdserverpb.Watch/Watch")
	first := s.ask(message{}.bytes(1, rangeOf(service)))
	expect(first.numberAt(3) == 1, "a watch", first)
	return func() []message { return s.receive().all(11, 2, 5) }
}

func (etcd) grant(c connection) uint64 {
	answer := c.mustCall("/etcdserverpb.Lease/LeaseGrant", message{}.number(1, ttlSeconds))
	lease := answer.numberAt(2)
	expect(lease != 0, "a lease", answer)
	return lease
}

func (etcd) keepAlive(c connection) (ask, confirm func(uint64)) {
	s := c.open("/etcdserverpb.Lease/LeaseKeepAlive")
	ask = func(lease uint64) { s.send(message{}.number(1, lease)) }
	confirm = func(lease uint64) {
		answer := s.receive()
		expect(answer.numberAt(2) == lease && answer.numberAt(3) == ttlSeconds, "a renewed lease", answer)
	}
	return ask, confirm
}
