package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/health"
)

const (
	maxHealthPathBytes = 256
	maxProbes          = 512             // concurrent requests of one rollout
	probePassLimit     = 4 * time.Second // for all requests of one rollout; leaves time to store the results
	// slowPassInterval is how often a guard requests the health path of the other instances while its
	// canaries pass, and searches the whole registry for the instances of new listeners.
	slowPassInterval = 10 * time.Second

	pathTimedOut    = "timed out"
	pathNoResponse  = "no HTTP response"
	pathRefused     = "connection refused"
	pathStatus      = "returned status " // the prefix of a probe's error
	pathUnavailable = pathStatus + "503"
)

// GuardRequest is a change to the guard of a rollout. Nil fields are left unchanged.
type GuardRequest struct {
	Action     *string // none, hold or back
	HealthPath *string
	HealthPort *int

	// Seconds, if positive, makes a config rollout advance and promote itself over this time, in the name
	// of By. A request without Seconds makes the rollout manual.
	Seconds int
	By      config.Author

	// User is the user with whose permissions [Configs.ResolveTarget] requests the health path. It is nil
	// if login is disabled.
	User *string
}

// pathAuthor returns whose permissions the health path needs after user has applied r to the active guard.
func (r GuardRequest) pathAuthor(active *configGuard, user *string) *string {
	if r.HealthPath == nil && r.HealthPort == nil {
		return active.Author
	}
	return user
}

// guardSettings is what a user chooses for a guard.
type guardSettings struct {
	Action     string `json:"action" enum:"back,hold"`
	HealthPath string `json:"healthPath,omitempty"`
	HealthPort int    `json:"healthPort,omitempty"` // 0 means the port of each instance
}

// applyTo returns g with the changes of r. An automatic rollout rolls back by default. Removing the action
// clears the previous path and port, and removing the path clears the previous port.
func (r GuardRequest) applyTo(g guardSettings) guardSettings {
	if r.Seconds != 0 {
		g.Action = cmp.Or(g.Action, stopRollBack)
	}
	g.Action = *cmp.Or(r.Action, &g.Action)
	if g.Action == "none" || g.Action == "" {
		g = guardSettings{}
	}
	g.HealthPath = *cmp.Or(r.HealthPath, &g.HealthPath)
	if g.HealthPath == "" {
		g.HealthPort = 0
	}
	g.HealthPort = *cmp.Or(r.HealthPort, &g.HealthPort)
	return g
}

func (g guardSettings) validate() error {
	_, err := url.ParseRequestURI(g.HealthPath)
	switch {
	case !slices.Contains([]string{"", stopPause, stopRollBack}, g.Action):
		return service.Errorf(service.BadParam, "guard must be none, hold or back").Because("one_of", "values", "none, hold, back").At("guard")
	case g.HealthPort < 0 || g.HealthPort > math.MaxUint16:
		return service.Errorf(service.BadParam, "the health port must be between 1 and %d", math.MaxUint16).
			Because("out_of_range", "min", 1, "max", math.MaxUint16).At("healthPort")
	case g.HealthPath == "" && g.HealthPort == 0: // the health path is optional
	case err != nil || g.HealthPath[0] != '/' || len(g.HealthPath) > maxHealthPathBytes || strings.ContainsAny(g.HealthPath, " #"):
		return service.Errorf(service.BadParam, "the health path must be a URL path of at most %d bytes, such as /actuator/health", maxHealthPathBytes).
			Because("format", "example", "/actuator/health").At("healthPath")
	case g.Action == "":
		return service.Errorf(service.BadParam, "a health path requires a guard; set the guard to back or hold").Because("guard_required").At("guard")
	}
	return nil
}

// describe returns the guard's description for an approver. The console parses it.
func (g guardSettings) describe() string {
	text := "If the new version fails: " + map[string]string{"": "do nothing", stopPause: "pause", stopRollBack: "roll back"}[g.Action]
	if g.HealthPath != "" {
		text += " (health path " + g.endpoint() + ")"
	}
	return text
}

// endpoint returns the health path, preceded by the port if there is one.
func (g guardSettings) endpoint() string {
	if g.HealthPort == 0 {
		return g.HealthPath
	}
	return ":" + strconv.Itoa(g.HealthPort) + g.HealthPath
}

// probe requests the health path of the registered canaries. It includes the other instances if the
// everyone argument is true or a canary fails. Like a health check, the request requires that the author may
// write the service. The results take effect with the next call of members.update.
func (s *Service) probe(ctx context.Context, ms members, g guardSettings, mayWrite func(naming.Key) bool, everyone bool) {
	if g.HealthPath == "" || s.o.Probe == nil {
		return
	}
	s.setPorts(ms, g, mayWrite, everyone)
	ctx, cancel := context.WithTimeout(ctx, probePassLimit)
	defer cancel()
	everyone = everyone || len(ms.failedCanaries()) > 0
	var requests errgroup.Group
	requests.SetLimit(maxProbes)
	for i := range ms {
		switch m := &ms[i]; {
		case m.Left != 0, !m.Canary && !everyone, ctx.Err() != nil:
			// Skip the member, which retains its previous result.
		case !mayWrite(m.Service):
			m.Unchecked, m.PathError = true, "the author of the guard lacks write permission on the service"
		case m.ForeignPort:
			m.Unchecked, m.PathError = true, "another namespace has registered the health port, and the author of the guard cannot write there"
		case g.HealthPort != 0 && ms.isPortAmbiguous(m):
			m.Unchecked, m.PathError = true, "the health port may belong to another instance on this host"
		default:
			requests.Go(func() error {
				address := health.Address(m.IP, cmp.Or(m.HealthPort, int(m.Port)))
				m.setPathResult(s.o.Probe.Run(ctx, &health.Target{Type: health.HTTP, Address: address, Path: g.HealthPath}))
				return nil
			})
		}
	}
	_ = requests.Wait() // the functions return no errors
}

// isPortAmbiguous reports whether a fixed port on m's host may reach the other version, or an instance
// that has stopped.
func (ms members) isPortAmbiguous(m *member) bool {
	for i := range ms {
		if x := &ms[i]; x.IP == m.IP && !x.Replaced && (x.Canary != m.Canary || x.Graceful) {
			return true
		}
	}
	return false
}

func (m *member) setPathResult(r health.Result) {
	_, noResponse := errors.AsType[*url.Error](r.Err)
	switch {
	case r.Err == nil:
		m.WarmUp = 0
	case m.PathError == pathTimedOut && m.Excused == faultPath && r.Verdict == health.Soft && !noResponse:
		m.Excused = "" // a slow response before the rollout does not excuse a 503 after it
	}
	m.Unchecked, m.PathError = egress.Refused(r.Err) != nil, describeProbeError(r.Err)
}

// describeProbeError omits the parts of an error that vary between attempts or quote the response.
func describeProbeError(err error) string {
	requestErr, failed := errors.AsType[*url.Error](err)
	switch {
	case err == nil:
		return ""
	case egress.Refused(err) != nil:
		return egress.Refused(err).Error()
	case !failed:
		return err.Error()
	case requestErr.Timeout():
		return pathTimedOut
	case health.Unreachable(err).Verdict == health.Hard:
		return pathRefused
	}
	return pathNoResponse
}

// describePath adds to a preview whether the health path responds now.
func (s *Service) describePath(e *service.Effect, ms members, g guardSettings) {
	if g.HealthPath == "" {
		return
	}
	var failed []string
	var example *member
	total, passed := 0, 0
	for i := range ms {
		if m := &ms[i]; m.Left == 0 {
			total++
			if m.PathError == "" {
				passed++
			} else if !m.Listens || !m.hasFailed() { // if a listener has failed, the config is at fault, and not the path
				failed = append(failed, m.IP)
				if example == nil || m.hasUnusablePath() {
					example = m
				}
			}
		}
	}
	e.Attributes = append(e.Attributes, service.AttributeChange{Name: "healthPathResponds", After: fmt.Sprintf("%d/%d", passed, total)})
	e.Warnings = append(e.Warnings, nonNilWarnings(s.pathWarning(g, failed, example))...)
}

// ignoredPathWarning warns about the canaries on which the guard ignores its health path, because the
// path has never passed there or cannot be requested.
func (s *Service) ignoredPathWarning(ms members, g guardSettings, viewer auth.Viewer) *service.Warning {
	var failed []string
	example := &member{PathError: "the cause requires read permission on the service"}
	for i := range ms {
		m := &ms[i]
		if ignored := m.Unchecked || (m.Excused == faultPath && !m.Accepted); ignored && m.Canary && m.Left == 0 && m.PathError != "" {
			failed = append(failed, m.IP)
			if viewer.Sees(m.Service.Resource()) {
				example = m
			}
		}
	}
	return s.pathWarning(g, failed, example)
}

// pathWarning says that the health path fails at some addresses, and explains the error of one member.
func (s *Service) pathWarning(g guardSettings, failed []string, example *member) *service.Warning {
	if len(failed) == 0 {
		return nil
	}
	return &service.Warning{
		Key: "health_path_failing", Params: map[string]string{"path": g.endpoint(), "addresses": formatNames(failed), "error": example.PathError},
		Message: fmt.Sprintf("the health path %s already fails on %s (%s); %s", g.endpoint(), formatNames(failed), example.PathError, s.pathRemedy(example, g)),
	}
}

// pathRemedy says how to fix the error of m's health path.
func (s *Service) pathRemedy(m *member, g guardSettings) string {
	switch m.PathError {
	case pathRefused, pathTimedOut, pathNoResponse:
		return "set the health port to the port that serves this path, and check that Pharos can reach it"
	case pathStatus + "401", pathStatus + "403", pathStatus + "302":
		return "the guard sends no credentials, so permit unauthenticated requests to this path, or choose another path"
	case pathStatus + "404":
		in := members{*m}.instances(s.o.Naming.View)[m.place]
		return notFoundRemedy(in, cmp.Or(m.HealthPort, int(m.Port)), g)
	}
	return "check the path and the port"
}
