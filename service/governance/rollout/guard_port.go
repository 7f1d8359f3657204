package rollout

import (
	"cmp"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/naming"
)

const defaultActuatorBase = "/actuator/"

// actuatorOf returns the base path of Spring Boot's management endpoints, and their port if it differs
// from the instance's port. Spring Cloud Alibaba registers both as metadata.
func actuatorOf(in *naming.Instance) (base string, port int) {
	get := func(key string) string { v, _ := in.Metadata.Get("management." + key); return v }
	if n, err := strconv.ParseUint(get("port"), 10, 16); err == nil {
		port = int(n)
	}
	return strings.TrimSuffix(get("context-path"), "/") + strings.TrimSuffix(cmp.Or(get("endpoints.web.base-path"), defaultActuatorBase), "/") + "/", port
}

// managementPort returns the instance's management port if it serves healthPath, or else 0. Spring does
// not register management.server.base-path, so anything may precede the Actuator's base path.
func managementPort(in *naming.Instance, healthPath string) int {
	path, _, _ := strings.Cut(healthPath, "?")
	if base, port := actuatorOf(in); strings.Contains(path, base) {
		return port
	}
	return 0
}

// notFoundRemedy says what to do if the health path returns status 404 on a port of in, which may be nil.
// The console parses the text.
func notFoundRemedy(in *naming.Instance, probedPort int, g guardSettings) string {
	text := "port " + strconv.Itoa(probedPort) + " does not serve this path, so "
	base, port := defaultActuatorBase, 0
	if in != nil {
		base, port = actuatorOf(in)
	}
	// Every path contains the base "/", so that base counts as used only if the path omits the default base.
	usesBase := strings.Contains(g.HealthPath, base) && (base != "/" || !strings.Contains(g.HealthPath, defaultActuatorBase))
	// The health path that the metadata suggests. The action is set only because validate requires one.
	registered := guardSettings{Action: stopPause, HealthPath: base + "health"}
	if base == defaultActuatorBase || usesBase || registered.validate() != nil {
		return text + "check the path, and include the application's context path or management base path, as in /shop/actuator/health"
	}
	text += "set the health path to " + registered.HealthPath
	if g.HealthPort != 0 && port != 0 && port != g.HealthPort {
		text += " and the health port to " + strconv.Itoa(port)
	}
	return text + " to match the instance's metadata"
}

// instances returns the registered instances of the members' services.
func (ms members) instances(view func(naming.Key) *naming.View) map[place]*naming.Instance {
	all, seen := map[place]*naming.Instance{}, map[naming.Key]bool{}
	for i := range ms {
		if k := ms[i].Service; !seen[k] {
			seen[k] = true
			for _, in := range view(k).Instances {
				all[place{k, in.IP, in.Port}] = in
			}
		}
	}
	return all
}

// setPorts decides on which port each member is probed. That is never a port that another namespace has
// registered, unless mayWrite accepts that service too. Finding those ports scans the registry, so the
// check is repeated for an unchanged port only if recheck is set.
func (s *Service) setPorts(ms members, g guardSettings, mayWrite func(naming.Key) bool, recheck bool) {
	registered, pending := ms.instances(s.o.Naming.View), map[string][]*member{}
	for i := range ms {
		m, port := &ms[i], g.HealthPort
		if in := registered[m.place]; in == nil {
			port = cmp.Or(port, m.HealthPort)
		} else {
			port = cmp.Or(port, managementPort(in, g.HealthPath))
		}
		if port == m.HealthPort && !recheck {
			continue
		}
		m.HealthPort, m.ForeignPort = port, false
		if port != 0 && port != int(m.Port) {
			ip := service.CanonicalIP(m.IP)
			pending[ip] = append(pending[ip], m)
		}
	}
	if len(pending) > 0 {
		s.markForeignPorts(pending, mayWrite)
	}
}

// markForeignPorts sets ForeignPort on each member whose health port belongs to an instance in another
// namespace, unless mayWrite accepts that instance's service.
func (s *Service) markForeignPorts(byIP map[string][]*member, mayWrite func(naming.Key) bool) {
	services := map[naming.Key]bool{}
	s.o.Naming.EachAddress(func(ip string, k *naming.Key) {
		if byIP[service.CanonicalIP(ip)] != nil {
			services[*k] = true
		}
	})
	for k := range services {
		for _, in := range s.o.Naming.View(k).Instances {
			_, management := actuatorOf(in)
			for _, m := range byIP[service.CanonicalIP(in.IP)] {
				isTaken := m.HealthPort == int(in.Port) || m.HealthPort == management
				m.ForeignPort = m.ForeignPort || (isTaken && k.Namespace != m.Service.Namespace && !mayWrite(k))
			}
		}
	}
}

// writableBy returns a function that reports whether author may write a service.
func writableBy(author auth.Viewer) func(naming.Key) bool {
	return func(k naming.Key) bool { return author.Allows(k.Resource(), auth.Write) }
}

// rolloutPermissions is like writableBy for the author of a service rollout. own is the rollout's service. It is
// always writable, because starting the rollout required write permission on it. author is nil if unknown, and
// empty if login is disabled.
func (s *Service) rolloutPermissions(own naming.Key, author *string) func(naming.Key) bool {
	return func(k naming.Key) bool {
		switch {
		case k == own:
			return true
		case author == nil:
			return false
		case *author == "":
			return true
		}
		return s.o.Auth != nil && writableBy(s.o.Auth.Viewer(author))(k)
	}
}

// suggestion is a health path that is likely to work for a config's clients.
type suggestion struct {
	HealthPath string `json:"healthPath"`
	HealthPort int    `json:"healthPort,omitempty"`
	Source     string `json:"source" enum:"previous,spring"` // previous or spring
}

// suggest returns the health path of the previous guard or, failing that, Spring's health endpoint.
func (o *observation) suggest(previous *configGuard, viewer auth.Viewer) (s *suggestion) {
	if previous.HealthPath != "" {
		return &suggestion{previous.HealthPath, previous.HealthPort, "previous"}
	}
	registered := o.members.instances(o.s.o.Naming.View)
	for i := range o.members {
		in := registered[o.members[i].place]
		if in == nil || !viewer.Sees(o.members[i].Service.Resource()) {
			continue
		}
		base, port := actuatorOf(in)
		if source, _ := in.Metadata.Get("preserved.register.source"); source == "SPRING_CLOUD" || port != 0 {
			s = cmp.Or(s, &suggestion{base + "health", port, "spring"})
			if s.HealthPort != port {
				s.HealthPort = 0 // each instance's own management port
			}
		}
	}
	return s
}
