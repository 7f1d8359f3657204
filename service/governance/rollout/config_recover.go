package rollout

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/leftover"
	"github.com/pharos-registry/pharos/service/config/listeners"
	"github.com/pharos-registry/pharos/service/internal/wallclock"
)

const (
	rpcRepair = "rollout.repair"
	// settleTime is how long the former canaries get to apply the main version, before the guard repairs
	// them or concludes that they have recovered.
	settleTime = 5 * time.Second
)

// The outcomes of a guard's repair.
const (
	repairSent       = "sent"
	repairImpossible = "impossible"
)

// recovery is the status of a rollback whose canaries have not all recovered.
type recovery struct {
	Addresses string `json:"addresses"`
	Repair    string `json:"repair,omitempty" enum:"impossible,sent"`
}

// unrecovered returns the addresses of the former canaries that still fail, or may.
func (g *configGuard) unrecovered() (addresses []string) {
	for i := range g.Members {
		if m := &g.Members[i]; g.Withdrawn && m.Canary && (m.hasFailed() || m.Unknown || m.state() == healthStarting) {
			addresses = append(addresses, m.IP)
		}
	}
	return addresses
}

// markWithdrawn records the end of the rollout. The members remain until they have recovered.
func (g *configGuard) markWithdrawn() {
	g.Withdrawn = true
	g.Ended = time.Now().UnixMilli()
	g.Members = slices.Clone(g.Members)
	g.Stopped = cmp.Or(g.Stopped, &configStop{})
	// Forget the crashes and the evidence, so that the replacement of a canary counts as a recovery.
	for i := range g.Members {
		m := &g.Members[i]
		m.Crashed = false
		m.Selected = 0
		m.evidence = evidence{}
	}
}

// followRecovery observes the former canaries of g. It reports whether they need a repair.
func (c *Configs) followRecovery(ctx context.Context, k config.Key, g *configGuard, w *configWatch) bool {
	c.observe(ctx, k, g, w)
	if len(g.unrecovered()) > 0 || w.lastFailing.IsZero() {
		w.lastFailing = time.Now()
	}
	if time.Since(w.lastFailing) >= settleTime || wallclock.Age(g.Ended) > planTTL {
		g.Members = nil // the canaries have recovered, or the guard gives up waiting for them
	}
	if g.Repair != "" || wallclock.Age(g.Ended) < settleTime {
		return false
	}
	if !slices.ContainsFunc(g.Members, func(m member) bool { return m.Canary && m.Left == 0 && m.hasFailed() }) {
		return false
	}
	g.Repair = repairSent
	return true
}

// repairCanaries repairs every client that the rollout selected, including those that g does not observe.
func (c *Configs) repairCanaries(ctx context.Context, k config.Key, g *configGuard) error {
	selects := c.trial(k, g.Target)
	_, err := c.repair(ctx, k, g.unrecovered(), func(l *listeners.Line) bool { return selects(l.Viewer()) })
	return err
}

// Repair makes the Java clients of a config apply its main version again; see [config.Repair]. It returns
// the number of their addresses. If checkOnly is set, it sends nothing.
func (c *Configs) Repair(ctx context.Context, k config.Key, checkOnly bool) (int, error) {
	if checkOnly {
		q, err := c.planRepair(ctx, k, nil, leftover.IsJava)
		return len(q.IPs), err
	}
	return c.repair(ctx, k, nil, leftover.IsJava)
}

type repairRequest struct {
	Config config.Key `json:"config"`
	MD5    string     `json:"md5"`
	IPs    []string   `json:"ips"`
}

// planRepair returns the repair for the given addresses and the matching listeners, if one is possible.
func (c *Configs) planRepair(ctx context.Context, k config.Key, ips []string, match func(*listeners.Line) bool) (q repairRequest, _ error) {
	if err := c.o.Configs.CatchUp(ctx); err != nil {
		return q, err
	}
	row, err := c.o.Configs.Detail(ctx, k) // the cache may lack a restore on another node
	if err != nil || row == nil {
		return q, cmp.Or[error](err, service.Errorf(service.NotFound, "config not found").Because("missing"))
	}
	q = repairRequest{Config: k, MD5: config.Digest(row.Content)}
	if err := c.repairHere(ctx, q); err != nil { // q has no addresses yet, so this only checks that a repair is possible
		return q, err
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	lines, _ := c.o.Listeners.Of(ctx, k)
	for i := range lines {
		if match(&lines[i]) {
			ips = append(ips, lines[i].IP)
		}
	}
	q.IPs = slices.Compact(slices.Sorted(slices.Values(ips)))
	return q, nil
}

func (c *Configs) repair(ctx context.Context, k config.Key, ips []string, match func(*listeners.Line) bool) (int, error) {
	q, err := c.planRepair(ctx, k, ips, match)
	if err == nil {
		err = c.repairHere(ctx, q)
	}
	if err == nil {
		c.repairQuery.Others(ctx, q) // the clients of an unreachable node move to another node
	}
	return len(q.IPs), err
}

// repairHere starts a repair on this node. It waits briefly for the version to reach the cache.
func (c *Configs) repairHere(ctx context.Context, q repairRequest) error {
	const interval = 50 * time.Millisecond
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	for c.o.Configs.MD5(q.Config, "") != q.MD5 && ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case <-time.After(interval):
		}
	}
	return config.Repair(ctx, c.o.Configs, q.Config, q.MD5, q.IPs)
}

// Halt pauses an automatic rollout, or stops waiting for the canaries of a rollback to recover. Neither
// changes what clients receive, so it needs no approval.
func (c *Configs) Halt(ctx context.Context, k config.Key) error {
	_, err := c.guards.Change(audit.With(ctx, nil), records.Ref{Key: guardKey(k)}, func(old records.Record[configGuard]) (*configGuard, error) {
		switch g := *cmp.Or(old.Value, &configGuard{}); {
		case g.Withdrawn && len(g.Members) > 0:
			g.Members = nil
			return &g, nil
		case !g.Withdrawn && g.Auto.Seconds > 0:
			g.Auto.Paused = because(reasonOperator)
			return &g, nil
		}
		return nil, service.Errorf(service.NotFound, "this config has no automatic rollout, and no rollback that waits for its canaries").
			Because("rollout_missing")
	})
	return err
}
