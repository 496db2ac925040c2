package figures

import "rollcall.example/rollcall/internal/pb"

type digestKey struct{ namespace, service, version string }

// Report adds up meters, since several queries may name one service.
type Report map[digestKey]group

// Take moves the counts of a meter into the report.
func (r Report) Take(namespace, service string, m *Meter) {
	versions := m.take()
	if len(versions) == 0 {
		// A service without calls stays on the map.
		r.add(digestKey{namespace, service, ""}, group{})
	}
	for version, g := range versions {
		for _, c := range g {
			c.reconcile()
		}
		r.add(digestKey{namespace, service, version}, g)
	}
}

func (r Report) add(key digestKey, g group) {
	for id, c := range r[key] {
		g.of(id).add(c)
	}
	r[key] = g
}

// Request returns the digests and instances, within a member's limits. It uses the report up.
func (r Report) Request() *pb.ReportCallsRequest {
	if len(r) > maxDigests {
		byService := Report{}
		for key, g := range r {
			byService.add(digestKey{key.namespace, key.service, ""}, g)
		}
		r = byService
	}
	limitInstances(r)
	request := &pb.ReportCallsRequest{}
	for key, g := range r {
		for id, c := range g {
			// A retry may be all that is left of a call in the last report.
			if id != "" && c.calls > 0 {
				request.Instances = append(request.Instances, &pb.InstanceDigest{
					Digest:       uint32(len(request.Digests)),
					Id:           id,
					Calls:        c.calls,
					Errors:       c.errors,
					ClientErrors: c.clientErrors,
					Latency:      c.buckets.message(),
					Reasons:      c.callReasons(),
				})
			}
		}
		sum := g.sum()
		request.Digests = append(request.Digests, &pb.CallDigest{
			Namespace:    key.namespace,
			Service:      key.service,
			Version:      key.version,
			Calls:        sum.calls,
			Errors:       sum.errors,
			ClientErrors: sum.clientErrors,
			TotalUs:      uint64(sum.total.Microseconds()),
			SlowestUs:    uint64(sum.slowest.Microseconds()),
			Latency:      sum.buckets.message(),
			Reasons:      sum.callReasons(),
			Pauses:       sum.pauses.message(),
			OpenBodies:   sum.openBodies.message(),
		})
	}
	return request
}
