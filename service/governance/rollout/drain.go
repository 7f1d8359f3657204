package rollout

import (
	"cmp"
	"context"
	"net"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/naming"
)

// Limits of an address drain.
const (
	maxDrainSeconds  = 600
	maxDrainServices = 10_000
	maxDrains        = 1000 // concurrent drains per node
	maxDrainPorts    = 16
	maxHostBytes     = 255
)

// Defaults of a DrainRequest, in seconds.
const (
	DefaultDrainGrace = cacheGraceSeconds
	// DefaultDrainTimeout leaves time for a 1.x SDK's next poll, which is due within 10 seconds. It ends a
	// drain before nginx does, whose default read timeout is 60 seconds.
	DefaultDrainTimeout = 58
)

// leaseRenewalInterval is how often a drain contacts the nodes during its grace period.
const leaseRenewalInterval = time.Second

// maxDrainOverrun is how long after the timeout a round may still wait for other nodes.
const maxDrainOverrun = 500 * time.Millisecond

// DrainTarget selects the instances of one process.
type DrainTarget struct {
	IP        string
	Port      int    // 0 selects all ports, unless Ports is set
	Ports     []int  // more ports of the same process
	Namespace string // empty selects all namespaces
	User      string

	// MayWrite reports whether the user may register instances of a service. Other services are
	// neither changed nor reported.
	MayWrite func(naming.Key) bool

	kept []KeptDrain // the stored drains whose effect the request waits for; nil in an ordinary drain
}

// DrainRequest specifies an address drain.
type DrainRequest struct {
	DrainTarget

	Grace   int  // seconds to wait after the acknowledgments, for callers that cache or poll
	Timeout int  // the limit for the whole drain, in seconds
	Force   bool // also drain the last serving instance of a service or a subscribed cluster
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
	Expires  int64             `json:"expires,omitempty"` // when an ordinary drain ends at the latest, in Unix milliseconds
	Warnings []service.Warning `json:"warnings,omitempty"`
}

func (t *DrainTarget) validate() error {
	switch {
	case t.IP == "" || len(t.IP) > maxHostBytes || strings.ContainsFunc(t.IP, func(r rune) bool { return r <= ' ' || r > '~' }):
		return service.Errorf(service.BadParam, "ip must be the IP address or host name that the instances registered, of at most %d characters", maxHostBytes).
			Because("not_host").At("ip")
	case len(t.Ports) > maxDrainPorts:
		return service.Errorf(service.BadParam, "a drain is limited to %d ports; omit port to select all ports", maxDrainPorts).
			Because("too_many_items", "limit", maxDrainPorts).At("port")
	case t.Port < 0 || t.Port > 65535 || slices.ContainsFunc(t.Ports, func(p int) bool { return p < 1 || p > 65535 }):
		return service.Errorf(service.BadParam, "port must be between 1 and 65535; omit it to select all ports").
			Because("out_of_range", "min", 1, "max", 65535).At("port")
	}
	return nil
}

func (r *DrainRequest) validate() error {
	switch {
	case r.Timeout < 1 || r.Timeout > maxDrainSeconds:
		return service.Errorf(service.BadParam, "timeout must be between 1 and %d seconds", maxDrainSeconds).
			Because("out_of_range", "min", 1, "max", maxDrainSeconds).At("timeout")
	case r.Grace < 0 || r.Grace >= r.Timeout:
		return service.Errorf(service.BadParam, "grace (%d seconds) must be at least 0 and less than the timeout (%d seconds), which includes it", r.Grace, r.Timeout).
			Because("out_of_range", "min", 0, "max", r.Timeout-1).At("grace")
	}
	return r.DrainTarget.validate()
}

// hosts returns one Host for each selected port, or a single Host for all ports.
func (t *DrainTarget) hosts() (all []naming.Host) {
	ports := slices.Clone(t.Ports)
	if t.Port != 0 || len(ports) == 0 {
		ports = append(ports, t.Port)
	}
	for _, port := range ports {
		all = append(all, naming.Host{IP: t.IP, Port: uint16(port)}) //nolint:gosec // validate checks the range
	}
	return all
}

// address returns the target as the command line accepts it: IP, IP:PORT or IP:PORT,PORT.
func (t *DrainTarget) address() string {
	var ports []string
	for _, h := range t.hosts() {
		if h.Port == 0 {
			return t.IP
		}
		ports = append(ports, strconv.Itoa(int(h.Port)))
	}
	return net.JoinHostPort(t.IP, strings.Join(ports, ","))
}

func compareKeys(a, b naming.Key) int {
	return cmp.Or(cmp.Compare(a.Namespace, b.Namespace), cmp.Compare(a.Group, b.Group), cmp.Compare(a.Service, b.Service))
}

// sortedKeys sorts keys in place and removes duplicates.
func sortedKeys(keys []naming.Key) []naming.Key {
	slices.SortFunc(keys, compareKeys)
	return slices.Compact(keys)
}

// scanServices returns the services that the user may write and in which the target has drainable
// instances, and those in which it has other instances.
func (s *Service) scanServices(t *DrainTarget) (keys, others []naming.Key) {
	for _, h := range t.hosts() {
		drainable, rest := s.o.Naming.ServicesAt(h, func(k naming.Key) bool { return t.Namespace == "" || k.Namespace == t.Namespace })
		keys, others = append(keys, drainable...), append(others, rest...)
	}
	denied := func(k naming.Key) bool { return !t.MayWrite(k) }
	return slices.DeleteFunc(sortedKeys(keys), denied), slices.DeleteFunc(sortedKeys(others), denied)
}

func tooManyServicesError() error {
	return service.Errorf(service.TooLarge, "a drain is limited to %d services; select one namespace or port", maxDrainServices).
		Because("selection_too_large", "limit", maxDrainServices)
}

func tooManyDrainsError() error {
	return service.Errorf(service.TooMany, "a node is limited to %d concurrent drains; try again", maxDrains).Because("busy")
}

// findServices returns the services in which the target has drainable instances, and a warning if
// it has other instances. A missing permission looks the same as a missing instance.
func (s *Service) findServices(t *DrainTarget) (keys []naming.Key, skipped *service.Warning, err error) {
	keys, others := s.scanServices(t)
	if len(others) > 0 {
		names := formatServices(others)
		skipped = &service.Warning{
			Key:     "drain_skipped",
			Message: "persistent and replicated instances are not drained (in " + names + "); use a kept drain or a drain plan",
			Params:  map[string]string{"services": names},
		}
	}
	switch {
	case len(keys) > maxDrainServices:
		err = tooManyServicesError()
	case len(keys) > 0: // there is something to drain
	case skipped != nil:
		err = service.Errorf(service.BadParam, "%s", skipped.Message).Because("drain_persistent", "name", skipped.Params["services"])
	default:
		err = service.Errorf(service.NotFound, "no instance at %s in a service that you may write; check the address, the namespace and the permissions", t.address()).
			Because("no_instance_matches", "name", t.address()).At("ip")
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
	return DrainResult{Services: drainedServices(keys), Warnings: nonNilWarnings(skipped)}
}

func drainedServices(keys []naming.Key) []DrainedService {
	all := []DrainedService{}
	for _, k := range sortedKeys(keys) {
		all = append(all, DrainedService{k.Namespace, k.Group, k.Service})
	}
	return all
}

// PreviewDrain returns the services that DrainAddress would cover, and a warning if it would have to
// wait for a replacement. It changes nothing.
func (s *Service) PreviewDrain(ctx context.Context, t DrainTarget) (DrainResult, error) {
	if err := t.validate(); err != nil {
		return DrainResult{}, err
	}
	keys, skipped, err := s.findServices(&t)
	if err != nil {
		return DrainResult{}, err
	}
	d, result := &addressDrain{s: s, hosts: t.hosts()}, newDrainResult(keys, skipped)
	last := slices.DeleteFunc(keysWithImpact(d.impacts(ctx, keys), impactOutage), d.isDrained)
	if len(last) > 0 {
		names := formatServices(last)
		result.Warnings = append(result.Warnings, service.Warning{
			Key: "drain_last", Params: map[string]string{"services": names},
			Message: t.address() + " cannot be drained now, because no other instance can take over in " + names + "; start one in the same cluster, or force the drain",
		})
	}
	return result, nil
}

// DrainAddress disables the ephemeral instances of a process in all its services, waits until the
// subscribers on all nodes have acknowledged that, and then waits for the grace period. It fails
// with service.Conflict at the timeout, and with service.Unavailable if ctx ends. In both cases,
// the instances that it has drained stay drained.
//
// Unless r.Force is set, every round checks that the service and each subscriber have another
// serving instance. If not, the process serves that service again until a replacement appears.
//
// Unlike a plan, an address drain stores nothing and needs no leader. The process must keep running
// until DrainAddress returns, because any registration at the address until then is drained too.
func (s *Service) DrainAddress(ctx context.Context, r DrainRequest) (DrainResult, error) {
	if err := r.validate(); err != nil {
		return DrainResult{}, err
	}
	defer s.drains.Add(-1)
	if s.drains.Add(1) > maxDrains {
		return DrainResult{}, tooManyDrainsError()
	}
	keys, skipped, err := s.findServices(&r.DrainTarget)
	if err != nil {
		return DrainResult{}, err
	}
	d := &addressDrain{s: s, r: r, hosts: r.hosts(), services: map[naming.Key]*serviceDrain{}}
	d.addServices(keys)
	defer func() { d.send(context.WithoutCancel(ctx), drainEnd) }()
	result, err := d.run(ctx, skipped)
	if err == nil {
		result.Expires = time.Now().Add(naming.DrainTTL).UnixMilli()
		result.Warnings = append(result.Warnings, s.keptWarnings(&r.DrainTarget, keys)...)
	}
	return result, err
}

// run performs rounds until the drain has finished or failed.
func (d *addressDrain) run(ctx context.Context, skipped *service.Warning) (DrainResult, error) {
	timeout := time.NewTimer(time.Duration(d.r.Timeout) * time.Second)
	defer timeout.Stop()
	rounds, cancel := context.WithTimeout(ctx, time.Duration(d.r.Timeout)*time.Second+maxDrainOverrun)
	defer cancel()
	for {
		if !d.s.areKept(d.r.kept) {
			return DrainResult{}, service.Errorf(service.Conflict, "another request has ended the kept drain of %s; the change history shows who sent it", d.r.address())
		}
		delay, done := d.advance(rounds)
		d.checkLosses(ctx)
		if done {
			result := newDrainResult(d.active(), skipped)
			result.Warnings = append(result.Warnings, d.lossWarnings()...)
			return result, nil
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

// UndrainAddress restores the instances that DrainAddress has drained. It does not end a kept drain.
func (s *Service) UndrainAddress(ctx context.Context, t DrainTarget) (DrainResult, error) {
	if err := t.validate(); err != nil {
		return DrainResult{}, err
	}
	keys, _, err := s.findServices(&t)
	if err != nil {
		return DrainResult{}, err
	}
	d, changes := &addressDrain{s: s, hosts: t.hosts()}, make([]DrainChange, len(keys))
	for i, k := range keys {
		changes[i] = d.pendingChange(k, true)
	}
	if status := s.queryDrain(ctx, &t, drainUndo, keys); status.SilentNodes > 0 {
		return DrainResult{}, service.Errorf(service.Unavailable, "some instances may still be drained, because a node did not respond; try again")
	}
	s.onDrain(ctx, changes)
	catchUp(ctx, s.kept, records.Key{})
	return DrainResult{Services: drainedServices(keys), Warnings: s.keptWarnings(&t, keys)}, nil
}

// drainStage is the progress of an addressDrain.
type drainStage int

const (
	stageDisabling  drainStage = iota // some node may still list an instance
	stageDisabled                     // no node lists an instance, so acknowledgments can be tracked
	stageConfirming                   // waiting for acknowledgments
	stageSettling                     // waiting for the grace period
)

// addressDrain is the state of one DrainAddress or KeepDrain call.
type addressDrain struct {
	s *Service
	r DrainRequest

	hosts    []naming.Host
	services map[naming.Key]*serviceDrain
	stage    drainStage
	status   drainStatus // from the latest round
	graceEnd time.Time   // valid in stageSettling
}

func (d *addressDrain) send(ctx context.Context, action string) drainStatus {
	return d.s.queryDrain(ctx, &d.r.DrainTarget, action, d.active())
}

// advance performs one round of the drain, and returns the delay until the next round.
func (d *addressDrain) advance(ctx context.Context) (delay time.Duration, done bool) {
	d.checkReplacements(ctx)
	d.restore(ctx)
	action := drainHold
	switch d.stage {
	case stageDisabled:
		action = drainTrack
	case stageConfirming:
		action = drainCount
	default: // the other stages only hold the drain
	}
	d.status = d.send(ctx, action)
	switch {
	case d.status.Listed > 0:
		d.stage = stageDisabling
	case d.stage == stageSettling, d.status.SilentNodes > 0:
		// Stay in the stage: the grace period is running, or the counts are incomplete.
	case d.stage == stageDisabling:
		d.stage = stageDisabled
	case d.status.Pending > 0:
		d.stage = stageConfirming
	default:
		d.stage, d.graceEnd = stageSettling, time.Now().Add(time.Duration(d.r.Grace)*time.Second)
	}
	if d.stage != stageSettling || len(d.held()) > 0 {
		return planPollInterval, false
	}
	if remaining := time.Until(d.graceEnd); remaining > 0 {
		return min(remaining, leaseRenewalInterval), false
	}
	if d.r.kept != nil { // a service that the process has joined never listed it
		return 0, true
	}
	keys, _, _ := d.s.findServices(&d.r.DrainTarget) // the process may have joined services, or left all of them
	return 0, !d.addServices(keys)
}

// addServices adds the services that the drain does not cover yet, and reports whether there are any.
func (d *addressDrain) addServices(keys []naming.Key) (added bool) {
	for _, k := range keys {
		if d.services[k] != nil || len(d.services) >= maxDrainServices {
			continue
		}
		x := &serviceDrain{}
		if d.r.Force {
			x.phase = phaseForced
			x.change = d.pendingChange(k, false)
			d.stage = stageDisabling
		}
		d.services[k] = x
		added = true
	}
	return added
}

// timeoutError explains what the drain was still waiting for.
func (d *addressDrain) timeoutError() error {
	var reason string
	switch {
	case len(d.held()) > 0:
		reason = "it still serves " + formatServices(sortedKeys(d.held())) + ", where no other instance can take over; start one in the same cluster, or force the drain"
	case d.stage == stageSettling:
		reason = "the grace period has not ended; increase the timeout"
	case d.status.SilentNodes > 0:
		reason = "not all nodes have confirmed the drain; they may be unreachable"
	case d.status.Pending > 0:
		reason = "subscriptions without an acknowledgment: " + strconv.Itoa(d.status.Pending)
		if callers := d.status.describeWaiting(); callers != "" {
			reason += ", from " + callers
		}
	default:
		reason = "the change has not reached all nodes"
	}
	if d.r.kept != nil {
		reason += "; the kept drain remains in effect"
	}
	return service.Errorf(service.Conflict, "timed out after %d seconds, so callers may still use %s: %s", d.r.Timeout, d.r.address(), reason)
}
