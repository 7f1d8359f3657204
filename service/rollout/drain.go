package rollout

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// Limits of an address drain.
const (
	maxDrainSeconds  = 600
	maxDrainServices = 10_000
	maxDrains        = 1000 // concurrent drains per node
	maxHostBytes     = 255
)

// Defaults of a DrainRequest, in seconds.
const (
	DefaultDrainGrace   = cacheGraceSeconds
	DefaultDrainTimeout = 60
)

// leaseRenewalInterval is how often a drain contacts the nodes during its grace period.
const leaseRenewalInterval = time.Second

// DrainTarget selects the instances of one process.
type DrainTarget struct {
	IP        string
	Port      int    // 0 selects all ports
	Namespace string // empty selects all namespaces
	User      string

	// MayWrite reports whether the user may register instances of a service. Other services are
	// neither changed nor reported.
	MayWrite func(naming.Key) bool
}

// DrainRequest specifies an address drain.
type DrainRequest struct {
	DrainTarget

	Grace   int  // seconds to wait after the acknowledgments, for callers that cache or poll
	Timeout int  // the limit for the whole drain, in seconds
	Force   bool // also drain the last serving instance of a service
}

// DrainedService identifies a service in a DrainResult.
type DrainedService struct {
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	Name      string `json:"serviceName"`
}

// DrainResult describes a completed address drain, or its undo.
type DrainResult struct {
	Services []DrainedService  `json:"services"`
	Warnings []service.Warning `json:"warnings,omitempty"`
}

func (t *DrainTarget) validate() error {
	switch {
	case t.IP == "" || len(t.IP) > maxHostBytes || strings.ContainsFunc(t.IP, func(r rune) bool { return r <= ' ' || r > '~' }):
		return service.Errorf(service.BadParam, "ip must be the IP address or host name that the instances registered, of at most %d characters", maxHostBytes)
	case t.Port < 0 || t.Port > 65535:
		return service.Errorf(service.BadParam, "port must be between 1 and 65535; omit it to select all ports")
	}
	return nil
}

func (r *DrainRequest) validate() error {
	switch {
	case r.Timeout < 1 || r.Timeout > maxDrainSeconds:
		return service.Errorf(service.BadParam, "timeout must be between 1 and %d seconds", maxDrainSeconds)
	case r.Grace < 0 || r.Grace >= r.Timeout:
		return service.Errorf(service.BadParam, "grace (%d seconds) must be at least 0 and less than the timeout (%d seconds), which includes it", r.Grace, r.Timeout)
	}
	return r.DrainTarget.validate()
}

func (t *DrainTarget) host() naming.Host {
	return naming.Host{IP: t.IP, Port: uint16(t.Port)} //nolint:gosec // validate checks the range
}

// findServices returns the services in which the target has drainable instances, and a warning if
// it has other instances. A missing permission looks the same as a missing instance.
func (s *Service) findServices(t *DrainTarget) (keys []naming.Key, skipped *service.Warning, err error) {
	keys, others := s.o.Naming.ServicesAt(t.host(), func(k naming.Key) bool { return t.Namespace == "" || k.Namespace == t.Namespace })
	denied := func(k naming.Key) bool { return !t.MayWrite(k) }
	keys, others = slices.DeleteFunc(keys, denied), slices.DeleteFunc(others, denied)
	if len(others) > 0 {
		names := formatServices(others)
		skipped = &service.Warning{
			Key:     "drain_skipped",
			Message: "persistent and replicated instances are not drained (in " + names + "); disable them, or use a drain plan",
			Params:  map[string]string{"services": names},
		}
	}
	switch {
	case len(keys) > maxDrainServices:
		err = service.Errorf(service.TooLarge, "a drain is limited to %d services; select one namespace or port", maxDrainServices)
	case len(keys) > 0:
	case skipped != nil:
		err = service.Errorf(service.BadParam, "%s", skipped.Message)
	default:
		err = service.Errorf(service.NotFound, "no instance at %s in a service that you may write; check the address, the namespace and the permissions", t.IP)
	}
	return keys, skipped, err
}

func formatServices(keys []naming.Key) string {
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = k.Service
	}
	return formatNames(names)
}

func newDrainResult(keys []naming.Key, skipped *service.Warning) DrainResult {
	r := DrainResult{Warnings: nonNilWarnings(skipped)}
	for _, k := range keys {
		r.Services = append(r.Services, DrainedService{k.Namespace, k.Group, k.Service})
	}
	slices.SortFunc(r.Services, func(a, b DrainedService) int {
		return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Name, b.Name))
	})
	return r
}

// DrainAddress disables the ephemeral instances of a process in all its services, waits until the
// subscribers on all nodes have acknowledged that, and then waits for the grace period. It fails
// with service.Conflict at the timeout, and with service.Unavailable if ctx ends. In both cases,
// the instances that it has drained stay drained.
//
// Unlike a plan, an address drain stores nothing and needs no leader. The process must keep running
// until DrainAddress returns, because any registration at the address until then is drained too.
func (s *Service) DrainAddress(ctx context.Context, r DrainRequest) (DrainResult, error) {
	if err := r.validate(); err != nil {
		return DrainResult{}, err
	}
	defer s.drains.Add(-1)
	if s.drains.Add(1) > maxDrains {
		return DrainResult{}, service.Errorf(service.TooMany, "a node is limited to %d concurrent drains; try again", maxDrains)
	}
	keys, skipped, err := s.findServices(&r.DrainTarget)
	if err != nil {
		return DrainResult{}, err
	}
	d := &addressDrain{s: s, r: r, held: keys}
	defer func() { d.send(context.WithoutCancel(ctx), drainEnd) }()
	timeout := time.NewTimer(time.Duration(r.Timeout) * time.Second)
	defer timeout.Stop()
	for {
		delay, done := d.advance(ctx)
		if done {
			return newDrainResult(d.active, skipped), nil
		}
		select {
		case <-time.After(delay):
		case <-timeout.C:
			return DrainResult{}, d.timeoutError()
		case <-ctx.Done():
			return DrainResult{}, service.Wrap(service.Unavailable, ctx.Err(), "the drain was interrupted, because the client disconnected or this node is shutting down; try again")
		}
	}
}

// UndrainAddress restores the instances that DrainAddress has drained.
func (s *Service) UndrainAddress(ctx context.Context, t DrainTarget) (DrainResult, error) {
	if err := t.validate(); err != nil {
		return DrainResult{}, err
	}
	keys, _, err := s.findServices(&t)
	if err != nil {
		return DrainResult{}, err
	}
	if status := s.queryDrain(ctx, drainMessage{drainUndo, t.host(), keys, t.User}); status.SilentNodes > 0 {
		return DrainResult{}, service.Errorf(service.Unavailable, "some instances may still be drained, because a node did not respond; try again")
	}
	return newDrainResult(keys, nil), nil
}

// drainStage is the progress of an addressDrain.
type drainStage int

const (
	stageDisabling  drainStage = iota // some node may still list an instance
	stageDisabled                     // no node lists an instance, so acknowledgments can be tracked
	stageConfirming                   // waiting for acknowledgments
	stageSettling                     // waiting for the grace period
)

// addressDrain is the state of one DrainAddress call.
type addressDrain struct {
	s *Service
	r DrainRequest

	active   []naming.Key // the services being drained
	held     []naming.Key // the services that wait for another instance to serve
	stage    drainStage
	status   drainStatus // from the latest round
	graceEnd time.Time   // valid in stageSettling
}

func (d *addressDrain) send(ctx context.Context, action string) drainStatus {
	return d.s.queryDrain(ctx, drainMessage{action, d.r.host(), d.active, d.r.User})
}

// advance performs one round of the drain, and returns the delay until the next round.
func (d *addressDrain) advance(ctx context.Context) (delay time.Duration, done bool) {
	d.held = slices.DeleteFunc(d.held, func(k naming.Key) bool {
		if !d.r.Force && isLastServing(d.s.o.Naming.View(k), d.r.host()) {
			return false
		}
		d.active, d.stage = append(d.active, k), stageDisabling
		return true
	})
	action := drainHold
	switch d.stage {
	case stageDisabled:
		action = drainTrack
	case stageConfirming:
		action = drainCount
	default:
	}
	switch d.status = d.send(ctx, action); {
	case d.status.Listed > 0:
		d.stage = stageDisabling
	case d.stage == stageSettling, d.status.SilentNodes > 0:
	case d.stage == stageDisabling:
		d.stage = stageDisabled
	case d.status.Pending > 0:
		d.stage = stageConfirming
	default:
		d.stage, d.graceEnd = stageSettling, time.Now().Add(time.Duration(d.r.Grace)*time.Second)
	}
	if d.stage != stageSettling || len(d.held) > 0 {
		return planPollInterval, false
	}
	if remaining := time.Until(d.graceEnd); remaining > 0 {
		return min(remaining, leaseRenewalInterval), false
	}
	return 0, !d.addNewServices()
}

// addNewServices adds the services that the process has joined since the drain started, and reports
// whether there are any.
func (d *addressDrain) addNewServices() bool {
	keys, _, _ := d.s.findServices(&d.r.DrainTarget) // the process may have deregistered everywhere
	known := make(map[naming.Key]bool, len(d.active))
	for _, k := range d.active {
		known[k] = true
	}
	d.held = slices.DeleteFunc(keys, func(k naming.Key) bool { return known[k] })
	d.held = d.held[:min(len(d.held), maxDrainServices-len(d.active))]
	return len(d.held) > 0
}

// isLastServing reports whether draining h would leave the service without a serving instance.
func isLastServing(v *naming.View, h naming.Host) bool {
	isDrained := func(in *naming.Instance) bool { return h.Has(in) && in.Drainable() }
	return slices.ContainsFunc(v.Served().Instances, func(in *naming.Instance) bool { return isDrained(in) && isServing(in) }) &&
		!slices.ContainsFunc(v.Instances, func(in *naming.Instance) bool { return !isDrained(in) && isServing(in) })
}

// timeoutError explains what the drain was still waiting for.
func (d *addressDrain) timeoutError() error {
	var reason string
	switch {
	case len(d.held) > 0:
		reason = "it still serves " + formatServices(d.held) + ", where no other instance can take over; start one, or force the drain"
	case d.stage == stageSettling:
		reason = "the grace period has not ended; increase the timeout"
	case d.status.SilentNodes > 0:
		reason = "not all nodes have confirmed the drain; they may be unreachable or run an older version"
	case d.status.Pending > 0:
		reason = "subscriptions without an acknowledgment: " + strconv.Itoa(d.status.Pending)
	default:
		reason = "the change has not reached all nodes"
	}
	return service.Errorf(service.Conflict, "timed out after %d seconds, so callers may still use %s: %s", d.r.Timeout, d.r.IP, reason)
}
