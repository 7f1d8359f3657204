package rollout

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// A guard compares the canary instances of a rollout with the other instances of the same service.
// This file holds that comparison, which is the same for config rollouts and service rollouts.

const (
	// deploymentWindow is how close together arrivals and departures belong to one deployment, in
	// milliseconds. The following periods are in milliseconds too.
	deploymentWindow = 60_000
	// A canary that is lost within reactionTime of receiving a change has failed, even if it is replaced.
	reactionTime = 3000
	// startupLimit is how long an application may take from reading its config until it registers.
	startupLimit = 300_000
	// warmUpLimit is how long a redeployed instance may take from registering until its health path passes.
	warmUpLimit = 60_000
	// An instance that was lost crashLoopCount times within crashLoopWindow has failed, even while it is up.
	crashLoopWindow, crashLoopCount = 120_000, 3
)

// The reasons why an instance has failed.
const (
	faultUnhealthy = "unhealthy"
	faultPath      = "health_path"
	faultLost      = "lost"       // it disappeared without deregistering
	faultCrashLoop = "crash_loop" // it was lost or failed repeatedly; its process may never have exited
	faultStartup   = "startup"    // its replacement read the config, and did not register
)

// The health states of an instance in a rollout.
const (
	healthGood      = "healthy"
	healthFailed    = "failed"
	healthStarting  = "starting"
	healthStopped   = "stopped" // it deregistered, was replaced, or is disabled
	healthUnguarded = "unguarded"
)

// place identifies an instance.
type place struct {
	Service naming.Key `json:"service"`
	IP      string     `json:"ip"`
	Port    uint16     `json:"port"`
}

// member is an instance that a guard observes. Times are in Unix milliseconds.
type member struct {
	place

	Canary bool   `json:"canary,omitempty"`
	App    string `json:"app,omitempty"`   // the application name of its config listener
	Polls  bool   `json:"polls,omitempty"` // its config listener has no gRPC connection

	Listens  bool  `json:"listens,omitempty"`  // it has listened to the config, and not only read it
	Selected int64 `json:"selected,omitempty"` // when a running config rollout reached it
	Crashed  bool  `json:"crashed,omitempty"`  // it was lost when it received the change
	Unknown  bool  `json:"unknown,omitempty"`  // an unreachable node could explain its fault

	HealthPort  int  `json:"healthPort,omitempty"`  // 0 means Port
	ForeignPort bool `json:"foreignPort,omitempty"` // HealthPort may not be probed

	Fault    string `json:"fault,omitempty"`
	Excused  string `json:"excused,omitempty"`  // a fault that predates the rollout
	Accepted bool   `json:"accepted,omitempty"` // the fault is excused only because a user continued the rollout
	Idle     bool   `json:"idle,omitempty"`     // it is disabled, or has the weight 0

	PathError string `json:"pathError,omitempty"`
	Unchecked bool   `json:"unchecked,omitempty"` // the health path was not requested; PathError says why
	WarmUp    int64  `json:"warmUp,omitempty"`    // when it was redeployed, if its health path has not passed since

	Joined    int64 `json:"joined,omitempty"` // when it appeared, if that was during the rollout
	evidence  `json:"evidence,omitzero"`
	departure `json:"departure,omitzero"`
}

// departure describes a member that is no longer registered.
type departure struct {
	Left      int64 `json:"left"`
	Graceful  bool  `json:"graceful,omitempty"`
	Replaced  bool  `json:"replaced,omitempty"`  // an instance at another address took its place
	LastRead  int64 `json:"lastRead,omitempty"`  // a later config read comes from its replacement
	Restarted int64 `json:"restarted,omitempty"` // when its replacement first read the config
}

// state returns the member's health state. A fault that is excused or unproven does not count as a failure.
func (m *member) state() string {
	switch {
	case m.Unknown, m.Fault != "" && m.Fault == m.Excused:
		return healthUnguarded
	case m.Fault != "":
		return healthFailed
	case m.Restarted != 0:
		return healthStarting
	case m.Left != 0 || m.Idle:
		return healthStopped
	case m.failsPath(): // without a fault, so it is warming up
		return healthStarting
	case m.Unchecked:
		return healthUnguarded
	}
	return healthGood
}

// hasFailed reports whether the member counts against its version. That includes a member that is
// restarting after a crash, although the guard waits for it, and a member whose fault a user has accepted.
func (m *member) hasFailed() bool {
	if m.Unknown {
		return false
	}
	state := m.state()
	hasAcceptedFault := m.Accepted && m.Fault != ""
	restartsAfterCrash := state == healthStarting && m.Restarted != 0 && !m.Graceful
	return state == healthFailed || hasAcceptedFault || restartsAfterCrash
}

// doubtFault reevaluates a fault while the registry may lack instances. Only a response to the health
// path, or a refused connection, still proves a failure. before is the member's departure before this update.
func (m *member) doubtFault(before departure) {
	if m.Left != 0 && !m.Graceful {
		m.departure = before // keep probing it
	}
	proven := m.Left == 0 && m.failsPath() && m.PathError != pathTimedOut && m.PathError != pathNoResponse
	m.Unknown = !proven
	if proven {
		m.Fault = faultPath
	}
}

func (m *member) failsPath() bool { return m.PathError != "" && !m.Unchecked }

// setRegistered updates a member from its instance. exits lists its earlier departures.
func (m *member) setRegistered(in *naming.Instance, exits []exit, now int64) {
	losses := 0
	for _, x := range exits {
		if !x.Graceful && now-x.At < crashLoopWindow {
			losses++
		}
	}
	if m.Graceful { // it deregistered and is back, so it was redeployed
		m.WarmUp = cmp.Or(m.WarmUp, now) // repeated restarts do not extend the limit
	}
	m.departure = departure{}
	m.Idle = !in.Enabled || in.Weight <= 0
	m.Fault = ""
	switch {
	case m.Idle: // an instance that gets no traffic has no fault
	case !in.Healthy:
		m.Fault = faultUnhealthy
	case losses >= crashLoopCount, m.Lapses >= maxLapses:
		m.Fault = faultCrashLoop
	case !m.failsPath(): // it has recovered, so a later fault counts
		m.Excused, m.Accepted = "", false
	case now-m.WarmUp > warmUpLimit: // also true if WarmUp is 0
		m.Fault = faultPath
	}
}

// setGone updates a member that is not registered. exits lists its departures, oldest first.
func (m *member) setGone(exits []exit, now int64) {
	// Use the latest exit, unless it is too long before m.Left to be the same departure.
	if n := len(exits); n > 0 && exits[n-1].At >= m.Left-deploymentWindow {
		m.Left, m.Graceful = cmp.Or(m.Left, exits[n-1].At), exits[n-1].Graceful
	}
	m.Left = cmp.Or(m.Left, now)
	switch {
	case m.Restarted != 0: // observation.followRestart maintains the fault
	case m.Graceful || m.Replaced || m.Idle:
		m.Fault = ""
	default:
		m.Fault = faultLost
	}
}

// members lists the instances of a rollout.
type members []member

// update sets the state of each member from the registry and from the recent departures. The
// canaries received their change at the time changedAt. incomplete means that the registry may lack instances.
func (ms members) update(view func(naming.Key) *naming.View, exits map[place][]exit, changedAt int64, incomplete bool) {
	const noticeDelay = 1500 // a guard notices that an instance is selected only in its next pass
	now, registered := time.Now().UnixMilli(), ms.instances(view)
	for i := range ms {
		m, before := &ms[i], ms[i].departure
		m.Unknown = false
		if registered[m.place] != nil {
			m.setRegistered(registered[m.place], exits[m.place], now)
		} else {
			m.setGone(exits[m.place], now)
		}
		if incomplete && m.Fault != "" {
			m.doubtFault(before)
		}
		received := max(changedAt, m.Selected)
		m.Crashed = m.Crashed || (m.Canary && !m.Replaced && !incomplete && slices.ContainsFunc(exits[m.place], func(x exit) bool {
			return !x.Graceful && x.At >= received-noticeDelay && x.At < received+reactionTime
		}))
	}
	for i := range ms {
		m := &ms[i]
		// A replacement does not clear the fault of a canary that the change may have crashed.
		crashed := m.Canary && m.Fault != "" && (m.Crashed || m.Left < changedAt+reactionTime)
		if m.Left != 0 && !m.Replaced && !crashed && ms.replaces(m) {
			m.Replaced = true
			m.Restarted = 0
			m.Fault = ""
			m.Unknown = false
		}
	}
}

// replaces reports whether enough instances have joined to replace gone and the other instances of its
// service that left just before it.
func (ms members) replaces(gone *member) bool {
	balance := 0 // arrivals minus departures
	from := gone.Left - deploymentWindow
	for i := range ms {
		switch m := &ms[i]; {
		case m.Service != gone.Service: // other services do not count
		case m.Left == 0 && m.Joined >= from:
			balance++
		case m.Left >= from && m.Left <= gone.Left:
			balance--
		}
	}
	return balance >= 0
}

// excuse exempts the current faults of the members for which match is true.
func (ms members) excuse(match func(*member) bool) {
	for i := range ms {
		if m := &ms[i]; m.Fault != "" && !m.Unknown && match(m) {
			m.Excused = m.Fault
		}
	}
}

// excusePath exempts the health path where the canary cannot be the reason why it fails: on the
// other instances, and on all instances if it works nowhere.
func (ms members) excusePath() {
	works := slices.ContainsFunc(ms, func(m member) bool { return m.state() == healthGood })
	ms.excuse(func(m *member) bool { return m.Fault == faultPath && (!m.Canary || !works) })
}

// pruned drops the members that left more than deploymentWindow ago. It retains them while the canaries of
// their service are failing. It also retains a canary while it is restarting or no canary of its service is
// healthy, because its departure then explains the state of the rollout. With strict, it also retains the
// listening canaries that left unreplaced before they had proven healthy.
func (ms members) pruned(strict bool) members {
	sides := ms.byService()
	cutoff := time.Now().UnixMilli() - deploymentWindow
	return slices.DeleteFunc(ms, func(m member) bool {
		if strict && m.Canary && m.Listens && !m.Proven && !m.Replaced {
			return false
		}
		canary := sides[m.Service].canary
		leftLongAgo := m.Left != 0 && m.Left < cutoff
		if !leftLongAgo || canary.isFailing() {
			return false
		}
		return !m.Canary || (canary.Healthy > 0 && m.Restarted == 0)
	})
}

// tally counts one side of a rollout by health state.
type tally struct {
	Healthy   int `json:"healthy"`
	Failed    int `json:"failed"`
	Pending   int `json:"pending"` // starting or stopped
	Unguarded int `json:"unguarded"`

	gone int // the members that are starting, or have left without a replacement
}

func (t *tally) add(state string) {
	switch state {
	case healthGood:
		t.Healthy++
	case healthFailed:
		t.Failed++
	case healthUnguarded:
		t.Unguarded++
	default:
		t.Pending++
	}
}

func (t *tally) isFailing() bool { return t.Failed > t.Healthy }

type sides struct{ canary, others tally }

// isSharedOutage reports whether the other instances fail together with the canaries.
func (s *sides) isSharedOutage() bool { return s.canary.isFailing() && s.othersFail() }

// othersFail reports whether the instances other than the canaries are failing: some have failed and no more
// are healthy than have failed, or some are gone and none is healthy.
func (s *sides) othersFail() bool {
	o := s.others
	return (o.Failed > 0 && o.Failed >= o.Healthy) || (o.Healthy == 0 && o.gone > 0)
}

func (ms members) byService() map[naming.Key]*sides {
	all := map[naming.Key]*sides{}
	for i := range ms {
		m := &ms[i]
		if all[m.Service] == nil {
			all[m.Service] = new(sides)
		}
		side := &all[m.Service].others
		if m.Canary {
			side = &all[m.Service].canary
		}
		state := m.state()
		if state == healthUnguarded && m.Fault == "" { // only the registry observes it
			state = healthGood
		}
		side.add(state)
		if (m.Left != 0 && !m.Replaced) || state == healthStarting {
			side.gone++
		}
	}
	return all
}

// blamesCanary reports whether the canaries of a service fail while its other instances do not.
func (ms members) blamesCanary() bool {
	for _, s := range ms.byService() {
		if s.canary.isFailing() && !s.isSharedOutage() {
			return true
		}
	}
	return false
}

func (ms members) failedCanaries() (addresses []string) {
	for i := range ms {
		if m := &ms[i]; m.Canary && m.hasFailed() {
			addresses = append(addresses, m.IP)
		}
	}
	return addresses
}

func (ms members) failureWarning() *service.Warning {
	failed := ms.failedCanaries()
	if len(failed) == 0 {
		return nil
	}
	return &service.Warning{
		Key: "canary_failing", Params: map[string]string{"count": strconv.Itoa(len(failed)), "addresses": formatNames(failed)},
		Message: "the new version has failed on " + formatNames(failed) + "; roll it back, unless the failure has another cause",
	}
}

// streak measures how long a guard has observed a failure. Healthy time is subtracted at half its length,
// so a canary that keeps failing cannot escape by recovering briefly.
type streak struct {
	last    time.Time
	failing bool // at the last observation
	length  time.Duration
}

// observe records an observation, and reports whether the guard must act.
func (s *streak) observe(failing bool) bool {
	if elapsed := time.Since(s.last); s.failing {
		s.length = min(s.length+elapsed, unhealthyWindow)
	} else {
		s.length = max(0, s.length-elapsed/2)
	}
	s.last, s.failing = time.Now(), failing
	return failing && s.length >= unhealthyWindow
}
