package rollout

import (
	"context"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/naming"
)

// The verdicts on a config rollout, besides healthGood.
const (
	verdictFailing = "failing"
	verdictUnknown = "unknown"
)

// The reasons why the health of a rollout is unknown, or why an automatic rollout does not advance.
const (
	reasonUnobserved   = "unobserved"
	reasonSilentNode   = "node_unreachable"
	reasonNoCanary     = "no_canary"
	reasonNoInstance   = "no_instance"
	reasonPath         = "health_path"
	reasonEarlierFault = "earlier_fault"
	reasonCrashed      = "crashed"
	reasonLeft         = "left"
	reasonLapsed       = "lapsed"
	reasonStarting     = "starting"
	reasonUnregistered = "unregistered"
	reasonNotReceived  = "not_received"
	reasonTooEarly     = "too_early"

	reasonFailing   = "failing"
	reasonUncovered = "uncovered"
	reasonOutdated  = "outdated"
	reasonChanged   = "changed"
	reasonRejected  = "rejected"
	reasonOperator  = "operator"
)

// addressRemedy says how to make a listener match its instance.
const addressRemedy = "a client must report the address that it registers, so in a container, set the Java system property com.alibaba.nacos.client.local.ip to that address"

// cause explains a verdict or a pause. It names no service, because every reader of the config sees it.
type cause struct {
	Reason    string `json:"reason,omitempty"`
	Addresses string `json:"addresses,omitempty"`
	Message   string `json:"message,omitempty"`
}

// because returns the cause with the given reason, and its standard message.
func because(reason string, addresses ...string) cause {
	at := formatNames(addresses)
	return cause{reason, at, map[string]string{
		reasonUnobserved:   "the guard is not running; check that the cluster has a leader",
		reasonSilentNode:   "a Pharos node is starting or unreachable, so the state of " + at + " is unknown",
		reasonNoCanary:     "no running client has the new version; check whether its clients have failed",
		reasonNoInstance:   "the clients at " + at + " cannot be matched to registered instances; " + addressRemedy,
		reasonPath:         "the health path has not passed on " + at + " since before the rollout, or cannot be requested; check the path and the port",
		reasonEarlierFault: "the instances at " + at + " had failed before they received the new version",
		reasonCrashed:      "the instances at " + at + " exited when they received the new version, and have restarted",
		reasonLeft:         "the instances at " + at + " stopped after they received the new version, and have not been replaced",
		reasonLapsed:       "the instances at " + at + " failed briefly or restarted, and must now stay healthy for 2 minutes",
		reasonStarting:     "the clients at " + at + " are still starting",
		reasonUnregistered: "the clients at " + at + " read the new version repeatedly without registering, so they may be unable to start",
		reasonNotReceived:  "the clients at " + at + " have not fetched the new version, or no longer listen",
		reasonTooEarly:     "the instances at " + at + " have not yet been healthy with the new version for 10 seconds",
		reasonFailing:      "the new version has failed on " + at,
		reasonUncovered:    "the services of the clients at " + at + " have no running canary",
		reasonOutdated:     "the current version has a newer change that the rollout lacks; add that change to the rollout, or roll it back",
		reasonChanged:      "another request changed the rollout's content or clients",
		reasonRejected:     "the next step was rejected",
		reasonOperator:     "a user paused it",
	}[reason]}
}

// needsOperator reports whether waiting is unlikely to remove the cause.
func (c cause) needsOperator() bool {
	return slices.Contains([]string{reasonNoInstance, reasonPath, reasonEarlierFault, reasonCrashed, reasonChanged}, c.Reason)
}

// verdict is the health of a config rollout.
type verdict struct {
	Verdict string `json:"verdict,omitempty" enum:"failing,healthy,unknown"`
	cause
}

// verdict decides whether the new version is healthy, failing or unknown. It is the only such decision:
// the status, the warnings, the guard and the automatic steps all use it.
func (o *observation) verdict() verdict {
	if failed := o.members.failedCanaries(); len(failed) > 0 {
		return verdict{verdictFailing, because(reasonFailing, failed...)}
	} else if o.stale {
		return verdict{verdictUnknown, because(reasonUnobserved)}
	}
	// doubts holds addresses by the reason why they are no evidence of health. The empty reason collects the
	// canaries that are healthy.
	doubts := o.unregisteredReaders()
	sides := o.members.byService()
	for i := range o.members {
		m := &o.members[i]
		if !o.isOnTrial(m) && !m.Crashed && !o.isMissed(m) {
			continue
		}
		// An instance with an earlier fault proves nothing, but another canary of its service can.
		if m.Unknown || m.Fault == "" || sides[m.Service].canary.Healthy == 0 {
			reason := o.doubtAbout(m)
			doubts[reason] = append(doubts[reason], m.IP)
		}
	}
	// Report the first doubt in this order of precedence.
	for _, reason := range []string{
		reasonCrashed, reasonSilentNode, reasonPath, reasonEarlierFault, reasonLeft, reasonLapsed, reasonUnregistered, reasonStarting, reasonNotReceived, reasonTooEarly,
	} {
		if len(doubts[reason]) > 0 {
			return verdict{verdictUnknown, because(reason, doubts[reason]...)}
		}
	}
	switch unmatched := o.unmatchedListeners(true); {
	case len(doubts[""]) > 0: // a canary is healthy, and none is in doubt
		return verdict{Verdict: healthGood}
	case len(unmatched) > 0:
		return verdict{verdictUnknown, because(reasonNoInstance, unmatched...)}
	case o.selectsNoClient():
		return verdict{verdictUnknown, cause{Reason: reasonNoCanary, Message: untriedMessage}}
	}
	return verdict{verdictUnknown, because(reasonNoCanary)}
}

// isOnTrial reports whether m is a running canary. An application that does not listen keeps its version
// until it restarts.
func (o *observation) isOnTrial(m *member) bool {
	return m.Canary && m.state() != healthStopped && (m.Listens || o.hasContent(m))
}

// doubtAbout returns why a canary that has not failed is no evidence of health, or "" if it is.
func (o *observation) doubtAbout(m *member) string {
	switch {
	case m.Crashed:
		return reasonCrashed
	case m.Unknown:
		return reasonSilentNode
	case o.isMissed(m):
		return reasonLeft
	case time.Now().UnixMilli()-m.Lapsed < crashLoopWindow:
		return reasonLapsed
	case m.state() == healthStarting:
		return reasonStarting
	case m.Unchecked, m.Fault == faultPath:
		return reasonPath
	case m.Fault != "":
		return reasonEarlierFault
	case !o.hasContent(m):
		return reasonNotReceived
	case o.tracking && m.Good == 0, time.Now().UnixMilli()-max(m.Good, o.since) < evidenceTime:
		return reasonTooEarly
	}
	return ""
}

// unregisteredReaders returns the addresses of the selected clients that have read the config, but
// neither listen nor have registered, by reason. An application that cannot start looks like this.
func (o *observation) unregisteredReaders() map[string][]string {
	all := map[string][]string{}
	now := time.Now().UnixMilli()
	lastExit := map[string]int64{} // by IP address
	for at, exits := range o.exits {
		lastExit[at.IP] = max(lastExit[at.IP], exits[len(exits)-1].At)
	}
	var reads int64 // by the clients without a connection
	for _, c := range o.unmatched {
		if !c.canary || c.listeners > 0 {
			continue
		}
		age := now - c.LastRead
		readBeforeExit := c.LastRead < lastExit[c.IP]+reactionTime // the read may come from an instance that left
		if age > startupLimit || readBeforeExit || slices.Contains(o.habitual, c.IP) {
			continue
		}
		if c.Connected || (c.App != "" && age < warmUpLimit) { // an SDK, unlike curl, sends an application name
			all[reasonStarting] = append(all[reasonStarting], c.IP)
		}
		if !c.Connected {
			all[reasonUnregistered] = append(all[reasonUnregistered], c.IP)
			reads += c.Reads
		}
	}
	if reads < 2 { // only repeated reads count
		delete(all, reasonUnregistered)
	}
	return all
}

// habitualReaders returns the addresses that read the config without registering before a rollout selected
// them. Their later reads say nothing about the new version.
func (o *observation) habitualReaders(ctx context.Context) []string {
	all := slices.Clone(o.habitual)
	earlier := &observation{Configs: o.Configs, key: o.key, selects: o.selects, since: time.Now().Add(-recentFailures).UnixMilli()}
	for _, c := range earlier.run(ctx).unmatched {
		if !c.canary && c.listeners == 0 && len(all) < maxSideMembers && !slices.Contains(all, c.IP) {
			all = append(all, c.IP)
		}
	}
	return all
}

// unmatchedListeners returns the addresses of the listeners that have no known instance.
func (o *observation) unmatchedListeners(selectedOnly bool) (addresses []string) {
	for _, c := range o.unmatched {
		if c.listeners > 0 && (c.canary || !selectedOnly) {
			addresses = append(addresses, c.IP)
		}
	}
	return addresses
}

// uncovered returns the listening instances of each service that has no running canary.
func (o *observation) uncovered() map[naming.Key]members {
	all := map[naming.Key]members{}
	for _, m := range slices.Concat(o.members, o.omitted) {
		if m.Listens && m.Left == 0 && !m.Idle {
			all[m.Service] = append(all[m.Service], m)
		}
	}
	for i := range o.members {
		if m := &o.members[i]; o.isOnTrial(m) {
			delete(all, m.Service)
		}
	}
	return all
}

// blames reports whether a failing version is at fault. The guard of a manual rollout requires most
// canaries of a service to fail. An automatic rollout has no operator to evaluate a few failures, so one
// is enough, unless that instance is merely gone, as it would be after scaling in.
func (o *observation) blames() bool {
	sides := o.members.byService()
	return o.members.blamesCanary() || (o.automatic && slices.ContainsFunc(o.members, func(m member) bool {
		failsToRun := m.Fault == faultStartup || m.Fault == faultCrashLoop
		isGone := !failsToRun && (m.Left != 0 || !o.hasContent(&m))
		if isGone && !m.Crashed {
			return false
		}
		return m.Canary && m.state() == healthFailed && !sides[m.Service].othersFail()
	}))
}
