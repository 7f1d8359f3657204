package health

import (
	"github.com/pharos-registry/pharos/service/naming"
)

// Registry reads the targets and switches of health checks from a naming service.
type Registry struct{ Naming *naming.Service }

// Services yields each service that has persistent instances.
func (r Registry) Services(yield func(Key) bool) {
	last := Key{}
	for t := range r.Naming.Targets {
		k := Key(t.Key)
		if k != last && !yield(k) {
			return
		}
		last = k
	}
}

// Targets returns the health check targets for the persistent instances of a service.
func (r Registry) Targets(k Key) []Target {
	v := r.Naming.View(naming.Key(k))
	if v.Ephemeral {
		return nil
	}
	targets := make([]Target, 0, len(v.Instances))
	for _, in := range v.Instances {
		if in.Ephemeral {
			continue
		}
		c, _ := v.Meta.Cluster(in.Cluster)
		port := int(in.Port)
		if !c.UseInstancePort {
			port = c.CheckPort
		}
		targets = append(targets, Target{
			Key: k, IP: in.IP, Port: in.Port, Cluster: in.Cluster, Healthy: in.Healthy,
			Type: c.Checker.Type, Address: Address(in.IP, port),
			Path: c.Checker.Path, Headers: c.Checker.Headers,
			User: c.Checker.User, Pwd: c.Checker.Pwd, Cmd: c.Checker.Cmd,
		})
	}
	return targets
}

// Switches returns the current health check switches.
func (r Registry) Switches() Switches {
	sw := r.Naming.Switches()
	params := func(hp naming.HealthParams) Params {
		return Params{Max: hp.Max, Min: hp.Min, Factor: float64(hp.Factor)}
	}
	return Switches{
		Check: sw.Check, Times: sw.CheckTimes,
		TCP: params(sw.TCPHealth), HTTP: params(sw.HTTPHealth), MySQL: params(sw.MySQLHealth),
	}
}
