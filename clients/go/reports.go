package rollcall

import (
	"time"

	"rollcall.example/rollcall/internal/pb"
	"rollcall.example/rollcall/internal/routing"
)

const (
	firstReportDelay  = time.Second
	minReportInterval = 5 * time.Second
	maxReportInterval = 5 * time.Minute
	maxDigests        = 1000
)

// reportCalls sends the figures for the map, on the connection of the follows. The next report replaces a lost one.
func (fl *follower) reportCalls() {
	c, since := fl.client, time.Now()
	var next <-chan time.Time
	for c.ctx.Err() == nil {
		select {
		case <-c.ctx.Done():
			return
		case <-next:
		case <-fl.reportDue:
			sleep(c.ctx, firstReportDelay)
		}
		m := fl.member.Load()
		if m == nil {
			continue
		}
		request, response := &pb.ReportCallsRequest{
			Namespace:  c.config.Namespace,
			IntervalMs: max(1, milliseconds(time.Since(since))),
			Digests:    fl.takeDigests(),
		}, &pb.ReportCallsResponse{}
		since = time.Now()
		if name := c.name.Load(); name != nil {
			request.Service = *name
		}
		if err := m.invoke(c.ctx, attemptTimeout, pb.MethodReportCalls, request, response); err != nil {
			c.log.Debug("cannot report calls", "error", err)
		}
		next = time.After(min(max(time.Duration(response.NextMs)*time.Millisecond, minReportInterval), maxReportInterval))
	}
}

func (fl *follower) takeDigests() (digests []*pb.CallDigest) {
	type key struct{ namespace, service, version string }
	sums := map[key]routing.Figures{}
	for _, f := range fl.list() {
		if f.query.Cluster != "" || !f.hasAnswer() {
			continue
		}
		byVersion := f.service.TakeFigures()
		if len(byVersion) == 0 {
			// A service without calls stays on the map.
			byVersion[""] = routing.Figures{}
		}
		for version, figures := range byVersion {
			k := key{f.query.Namespace, f.query.Service, version}
			sums[k] = sums[k].Plus(figures)
		}
	}
	if len(sums) > maxDigests {
		totals := map[key]routing.Figures{}
		for k, figures := range sums {
			k.version = ""
			totals[k] = totals[k].Plus(figures)
		}
		sums = totals
	}
	for k, figures := range sums {
		digests = append(digests, &pb.CallDigest{
			Namespace: k.namespace,
			Service:   k.service,
			Version:   k.version,
			Calls:     figures.Calls,
			Errors:    figures.Errors,
			TotalUs:   uint64(figures.Total.Microseconds()),
			SlowestUs: uint64(figures.Slowest.Microseconds()),
		})
	}
	return digests
}
