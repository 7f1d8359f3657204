package rollout

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/config"
)

const (
	// autoTerm asks for a canary in each service.
	autoTerm  = "count:auto"
	shareTerm = "share:"
	// stallLimit is how long one stage may lack evidence in total. It outlasts a restart and a partition.
	stallLimit = 6 * time.Minute
	// stuckLimit replaces stallLimit for a cause that needs an operator.
	stuckLimit = 20 * time.Second
)

// autoRollout is the schedule of a config rollout that advances by itself. The leader stores each step
// before it performs the step, so that a new leader completes it and a user's change cancels it.
type autoRollout struct {
	Rise

	Seconds  int     `json:"seconds"`
	Share    float64 `json:"share"`              // 0 while only the first canaries are selected
	MD5      string  `json:"md5"`                // the only content that may advance
	Clients  string  `json:"clients"`            // the target list of the current stage
	From     string  `json:"from,omitempty"`     // the previous target list, until the step is done
	Surveyed bool    `json:"surveyed,omitempty"` // every node listed its listeners at the start
	Repicked bool    `json:"repicked,omitempty"` // a canary has left without a replacement, and another was picked
	Promoted bool    `json:"promoted,omitempty"`
	Paused   cause   `json:"paused,omitzero"`

	By   config.Author `json:"by"`
	User *string       `json:"user"` // whose permissions the steps need without an approval; nil if login is disabled
}

func newAutoRollout(seconds int, target string) autoRollout {
	steps := 4.0
	if seconds < 100 { // five stages would be too short
		steps = 2
	}
	// One stage with only the first canaries precedes the steps.
	stageSeconds := max(float64(seconds)/(steps+1), evidenceTime/1000)
	a := autoRollout{Target: fullShare, Step: fullShare / steps, Every: stageSeconds, Seconds: seconds, Clients: target}
	for _, term := range targetTerms(target) {
		if text, ok := strings.CutPrefix(term, shareTerm); ok {
			share, _ := strconv.ParseFloat(text, 64) // the publish rejects an invalid percentage
			a.Share = max(a.Share, share)
		}
	}
	return a
}

// secondsText returns the duration for a preview, or "" unless the rollout advances by itself.
func (a *autoRollout) secondsText() string {
	if a.Seconds == 0 || a.Paused.Reason != "" {
		return ""
	}
	return strconv.Itoa(a.Seconds)
}

// targetTerms returns the distinct terms of a target list, as the config service stores them.
func targetTerms(target string) (terms []string) {
	seen := map[string]bool{"": true}
	for term := range strings.SplitSeq(target, ",") {
		term = strings.TrimSpace(term)
		if !seen[term] {
			terms, seen[term] = append(terms, term), true
		}
	}
	return terms
}

// silentNodes returns the nodes that did not list their listeners, and may still serve them.
func (o *observation) silentNodes() (addresses []string) {
	for _, n := range o.nodes {
		if !n.OK && o.s.o.Naming.Incomplete() {
			addresses = append(addresses, n.Address)
		}
	}
	return addresses
}

// obstacle returns what keeps an automatic rollout from advancing, if anything.
func (o *observation) obstacle(a *autoRollout) cause {
	if silent := o.silentNodes(); !a.Surveyed && len(silent) > 0 && len(o.members.failedCanaries()) == 0 {
		return because(reasonSilentNode, silent...) // these nodes may have the only listeners of a service
	}
	var uncovered []string // one address for each service that has no canary
	for _, ms := range o.uncovered() {
		uncovered = append(uncovered, ms[0].IP)
	}
	v := o.verdict()
	unobservable := o.unobservableCause(true)
	// Most reasons of a verdict take precedence over a service without a canary.
	verdictWins := v.Reason != "" && v.Reason != reasonTooEarly && v.Reason != reasonNoCanary
	switch {
	case len(uncovered) == 0, verdictWins:
		return v.cause
	case unobservable.Reason != "":
		return unobservable
	case v.Reason == reasonNoCanary:
		return v.cause
	}
	return because(reasonUncovered, uncovered...)
}

// stageClock measures the current stage. It is not stored, so a new leader repeats the stage.
type stageClock struct {
	last    time.Time     // of the previous tick
	healthy time.Duration // the time that counts toward the length of the stage
	stalled time.Duration // the total time with any obstacle
	stuck   time.Duration // the uninterrupted time with an obstacle that needs an operator
}

// tick adds the time since the previous tick, and reports whether the rollout must pause. length is the
// length of a stage.
func (s *stageClock) tick(obstacle cause, length time.Duration) bool {
	now := time.Now()
	elapsed := now.Sub(cmp.Or(s.last, now))
	s.last = now
	s.stuck += elapsed
	if !obstacle.needsOperator() {
		s.stuck = 0
	}
	switch obstacle.Reason {
	case "", reasonTooEarly:
		s.healthy += elapsed
	case reasonFailing:
		s.healthy = 0
	case reasonStarting: // leave time to see whether the client exits and tries again
		s.healthy = min(s.healthy, length-evidenceTime*time.Millisecond)
	}
	if obstacle.Reason != "" {
		s.stalled += elapsed
	}
	return s.stuck >= stuckLimit || s.stalled >= stallLimit
}

// planStep updates the schedule of g from an observation. It reports whether a step must be performed.
func (o *observation) planStep(ctx context.Context, g *configGuard, w *configWatch) bool {
	a := &g.Auto
	obstacle := o.obstacle(a)
	length := time.Duration(a.Every * float64(time.Second))
	if g.Target == a.Clients { // the planned step is done
		a.From = ""
	}
	if g.MD5 != a.MD5 || g.Target != cmp.Or(a.From, a.Clients) {
		obstacle = because(reasonChanged) // or the user's publish has not arrived yet
	}
	outdated, err := o.isOutdated(ctx, w)
	switch mustPause := w.stage.tick(obstacle, length); {
	case outdated:
		a.Paused = because(reasonOutdated)
	case mustPause:
		a.Paused = obstacle
	case err != nil, obstacle.Reason == reasonFailing, obstacle.needsOperator():
		// Wait, and do not perform even a step that is already planned.
	case a.From != "": // a planned step has not been performed yet
		w.stage = stageClock{}
		return true
	case obstacle.Reason == reasonUncovered, obstacle.Reason == reasonNoCanary:
		if !o.quick {
			o.probeOmitted(ctx, g.guardSettings, writableBy(o.o.Auth.Viewer(g.Author)))
			return o.addCanaries(a)
		} else if len(o.pickCanaries()) > 0 {
			w.lastSlow = time.Time{} // force a slow pass, which probes the candidates
		}
	case obstacle.Reason != "", w.stage.healthy < length:
		// The stage is not complete.
	case o.quick:
		w.lastSlow = time.Time{} // force a slow pass, which looks for new services and probes every instance
	case a.Share >= fullShare: // the last stage is complete, so the step is the promotion
		return true
	default:
		a.Share = a.next(a.Share)
		w.stage = stageClock{}
		// The new percentage replaces the old one. At 100%, it replaces all terms.
		terms := slices.DeleteFunc(targetTerms(a.Clients), func(term string) bool { return a.Share >= fullShare || strings.HasPrefix(term, shareTerm) })
		return a.retarget(g.Members, append(terms, shareTerm+formatShare(a.Share)))
	}
	return false
}

// addCanaries plans a canary for each service that has none, and reports whether it did. It accepts only
// one unreplaced departure, because a config that stops its clients would otherwise stop them one by one.
func (o *observation) addCanaries(a *autoRollout) bool {
	var gone []string
	picked, uncovered := o.pickCanaries(), o.uncovered()
	for i := range o.members {
		if m := &o.members[i]; m.Canary && m.Left != 0 && !m.Replaced && len(picked) > 0 && uncovered[m.Service] != nil {
			gone = append(gone, m.IP)
		}
	}
	if len(gone) > 0 && a.Repicked {
		a.Paused = because(reasonLeft, gone...)
		return false
	}
	a.Repicked = a.Repicked || len(gone) > 0
	return a.retarget(o.members, append(clientTerms(a.Clients), picked...))
}

// retarget plans a new target list, and reports whether it did. It does not if the list is unchanged or
// invalid. A list that is too long to add a percentage to therefore stays unchanged until the last stage.
func (a *autoRollout) retarget(ms members, terms []string) bool {
	target := strings.Join(targetTerms(strings.Join(terms, ",")), ",")
	if target == a.Clients || config.CheckBetaIPs(target) != nil {
		return false
	}
	ms.excuse(func(m *member) bool { return !m.Canary })
	a.From, a.Clients = a.Clients, target
	return true
}

// isOutdated reports whether the rollout lacks a change to the main version.
func (o *observation) isOutdated(ctx context.Context, w *configWatch) (bool, error) {
	md5 := o.o.Configs.MD5(o.key, "")
	if md5 == w.base {
		return false, nil
	}
	ctx, cancel := context.WithTimeout(ctx, observeTimeout)
	defer cancel()
	base, err := o.o.Configs.BaseOf(ctx, o.key, persistence.BetaName)
	if err == nil && !base.Outdated {
		w.base = md5
	}
	return err == nil && base.Outdated, err
}

// performStep widens or promotes a rollout in its author's name. base is the MD5 of the main version.
func (c *Configs) performStep(ctx context.Context, k config.Key, g *configGuard, base string) (err error) {
	a := &g.Auto
	if a.By.Approver != "" {
		ctx = config.Approved(ctx)
	} else if !c.o.Auth.Viewer(a.User).Allows(config.Resource(k), auth.Write) {
		return service.Errorf(service.Forbidden, "the author of the rollout no longer has write permission on the config")
	}
	ctx = audit.With(ctx, &audit.Act{User: a.By.User, Job: configGuardKind, Note: a.By.Note, ID: g.ID, TimedStep: a.From != ""})
	if a.From != "" {
		_, err = c.o.Configs.IncreaseRollout(ctx, config.Increase{Key: k, To: a.Clients, From: a.From, MD5: a.MD5, By: a.By})
	} else {
		_, err = c.o.Configs.Promote(ctx, k, persistence.BetaName, a.MD5, base, a.By)
	}
	return err
}

// progress is the status of an automatic rollout.
type progress struct {
	State        string    `json:"state" enum:"paused,promoted,rolledBack,running,waiting"` // running, waiting, paused, promoted or rolledBack
	MD5          string    `json:"md5"`
	Seconds      int       `json:"seconds"`
	StageSeconds float64   `json:"stageSeconds"`
	Stages       []float64 `json:"stages"` // percentages; 0 is one canary in each service
	Share        float64   `json:"share"`
	cause
}

func (o *observation) progressOf(g *configGuard, viewer auth.Viewer) *progress {
	if g.Auto.Seconds == 0 {
		return nil
	}
	a := &g.Auto
	p := &progress{State: "running", MD5: a.MD5, Seconds: a.Seconds, StageSeconds: a.Every, Share: a.Share, Stages: []float64{0}}
	for share := a.Step; share <= fullShare; share += a.Step {
		p.Stages = append(p.Stages, share)
	}
	switch obstacle := o.obstacle(a); {
	case a.Promoted:
		p.State = "promoted"
	case g.Withdrawn:
		p.State = "rolledBack"
	case g.isPaused():
		p.State, p.cause = "paused", a.Paused
	case o.tracking && obstacle.Reason != "" && obstacle.Reason != reasonTooEarly:
		p.State, p.cause = "waiting", obstacle
	}
	if g.Stopped != nil && g.Stopped.Reason != "" && !a.Promoted {
		p.cause = because(reasonFailing, strings.Split(g.Stopped.Addresses, ", ")...)
	}
	p.cause = o.explainPath(p.cause, g.guardSettings, viewer)
	return p
}
