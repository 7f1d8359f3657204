package rollout

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

const (
	// callerCacheSeconds is the default of spring.cloud.loadbalancer.cache.ttl. That cache sits
	// behind the Nacos SDK, so it still holds an instance after the SDK has acknowledged the
	// instance's removal.
	callerCacheSeconds = 35
	// cacheGraceSeconds is the grace period that covers the cache and then the requests in flight.
	cacheGraceSeconds = callerCacheSeconds + 10

	maxNames      = 10 // the number of names that one warning lists
	maxNameLength = 64
)

// formatNames sorts names and joins them with commas for a message. It removes duplicates and shows
// at most maxNames names of maxNameLength characters each.
func formatNames(names []string) string {
	names = slices.Compact(slices.Sorted(slices.Values(names)))
	var shown []string
	for _, name := range names[:min(len(names), maxNames)] {
		shown = append(shown, fmt.Sprintf("%.*s", maxNameLength, name))
	}
	if len(names) > maxNames {
		shown = append(shown, "…")
	}
	return strings.Join(shown, ", ")
}

func formatShare(share float64) string { return strconv.FormatFloat(roundShare(share), 'f', -1, 64) }

func formatInstanceCount(n int) string {
	if n == 1 {
		return "1 instance"
	}
	return strconv.Itoa(n) + " instances"
}

// nonNilWarnings returns the warnings that are not nil.
func nonNilWarnings(warnings ...*service.Warning) (all []service.Warning) {
	for _, w := range warnings {
		if w != nil {
			all = append(all, *w)
		}
	}
	return all
}

// callerCacheWarning returns a warning if a subscriber may use Spring Cloud LoadBalancer, or if the
// list of subscribers is incomplete. A Spring Cloud application is recognized only by an instance
// that it registers on the same connection. A pure consumer or a 1.x SDK looks like any other
// client, so the result is nil only if all subscribers are known to be Dubbo consumers.
func (s *Service) callerCacheWarning(callers Callers) *service.Warning {
	var apps []string
	for _, g := range callers.Groups {
		if g.Framework != "dubbo" {
			apps = append(apps, g.App)
		}
	}
	if len(apps) == 0 && !s.isIncomplete(callers) {
		return nil
	}
	names, subject := formatNames(slices.DeleteFunc(apps, func(app string) bool { return app == "" })), "callers"
	if names != "" {
		subject += " (" + names + ")"
	}
	return &service.Warning{
		Key:     "caller_cache",
		Message: fmt.Sprintf("%s may use Spring Cloud LoadBalancer, whose cache keeps sending calls to a removed instance for up to %d seconds", subject, callerCacheSeconds),
		Params:  map[string]string{"seconds": strconv.Itoa(callerCacheSeconds), "apps": names},
	}
}

// isIncomplete reports whether callers may be missing some subscribers.
func (s *Service) isIncomplete(callers Callers) bool {
	return callers.SilentNodes > 0 || len(callers.Groups) >= maxCallers || s.o.Naming.Incomplete()
}

// extendGraceForCache stores cache, the warning that callers may cache instances, in a plan that
// drains instances. If AutoGrace is set, it also raises the grace period to cacheGraceSeconds. It
// does nothing if cache is nil or the plan drains no instance.
func (p *Plan) extendGraceForCache(cache *service.Warning) {
	if cache == nil || !p.hasTarget(false) {
		return
	}
	if p.AutoGrace {
		p.Grace = max(p.Grace, cacheGraceSeconds)
	}
	w := *cache
	if p.Grace > callerCacheSeconds {
		w.Message += fmt.Sprintf("; the drain waits %d seconds", p.Grace)
	} else {
		w.Message += fmt.Sprintf("; with grace=%d, calls can still arrive after the drain is done, so omit grace or increase it", p.Grace)
	}
	p.Warnings = []service.Warning{w}
}

// warnings returns the warnings about the instance list v that results from the rollout. The receiver
// may be nil.
func (x *ServiceRollout) warnings(v *naming.View) []service.Warning {
	if !x.hasCanary() {
		return nil
	}
	return nonNilWarnings(x.exclusionWarning(v), x.clusterWarning(v))
}

// countExcluded returns the number of instances that get traffic (serving), and the number that
// could serve but get none (excluded). Canary instances and rolled-back instances do not count as
// excluded.
func (x *ServiceRollout) countExcluded(v *naming.View) (serving, excluded int) {
	intended := selectorMatcher(x.Instances, x.Out)
	for i, served := range v.Served().Instances {
		if in := v.Instances[i]; served.Serving() {
			serving++
		} else if in.Serving() && !intended(in) {
			excluded++
		}
	}
	return serving, excluded
}

// Withholding calls report for each promoted rollout that keeps more instances of its service idle
// than it lets serve.
func (s *Service) Withholding(report func(k naming.Key, serving, idle int)) {
	for key, r := range s.rollouts.Records {
		if x, k := r.Value, naming.KeyOf(key); x.isFinished() && x.Share == fullShare {
			if serving, idle := x.countExcluded(s.o.Naming.View(k)); idle > serving {
				report(k, serving, idle)
			}
		}
	}
}

func (x *ServiceRollout) exclusionWarning(v *naming.View) *service.Warning {
	serving, count := x.countExcluded(v)
	if count == 0 {
		return nil
	}
	advice := "stop an old version, and start a rollout for a new version or end this rollout"
	if count > serving {
		advice = "keep them running until the serving version has enough capacity, or end this rollout"
	}
	return &service.Warning{
		Key:     "rollout_excludes_instances",
		Message: "the rollout withholds all traffic from " + formatInstanceCount(count) + " that could serve; " + advice,
		Params:  map[string]string{"count": strconv.Itoa(count), "serving": strconv.Itoa(serving)},
	}
}

// clusterWarning returns a warning that names the clusters in which a caller that uses only its own
// cluster sends the canary a different percentage than other callers do. It returns nil if there
// are no such clusters.
func (x *ServiceRollout) clusterWarning(v *naming.View) *service.Warning {
	const tolerance = 0.5 // percentage points, for rounded weights
	compiled, served := x.compile(), v.Served().Instances
	if compiled == nil {
		return nil
	}
	type sum struct{ selected, all float64 }
	overall := 0.0
	clusters := map[string]sum{}
	for i, share := range sharesOf(served) {
		in := v.Instances[i]
		if !in.Serving() && share == 0 {
			continue
		}
		c := clusters[in.Cluster]
		c.all += share
		if compiled.Chosen(in) {
			c.selected, overall = c.selected+share, overall+share
		}
		clusters[in.Cluster] = c
	}
	// In a cluster that gets no traffic, a lookup by cluster name ignores the rollout.
	maps.DeleteFunc(clusters, func(_ string, c sum) bool {
		return c.all > 0 && math.Abs(fullShare*c.selected/c.all-overall) <= tolerance
	})
	if len(clusters) == 0 {
		return nil
	}
	names := formatNames(slices.Collect(maps.Keys(clusters)))
	return &service.Warning{
		Key:     "cluster_affinity",
		Message: "the percentage does not hold for callers that stay in their own cluster (" + names + "), as Spring Cloud Alibaba's load balancer does; run both versions in every cluster",
		Params:  map[string]string{"clusters": names},
	}
}

// rolledBackWarning returns a warning if c puts rolled-back instances back into the list that
// callers receive, and otherwise nil. It also counts unhealthy instances, which get traffic as soon
// as they recover.
func (c trafficChange) rolledBackWarning() *service.Warning {
	selector := c.old.rolledBackSelector()
	if c.old.hasCanary() && c.next.hasCanary() && c.old.Stopped == nil && c.old.Instances == c.next.Instances {
		selector = c.old.Out // a rollout that starts at 0% is not rolled back
	}
	rolledBack, listed := selectorMatcher(selector), map[naming.At]bool{}
	for _, in := range c.before.Served().Instances {
		listed[addressOf(in)] = listedWeight(in) > 0
	}
	count, total, after := 0, 0.0, c.after.Served().Instances
	for i, share := range sharesOf(after) {
		if in := after[i]; rolledBack(in) && listedWeight(in) > 0 && !listed[addressOf(in)] {
			count, total = count+1, total+share
		}
	}
	if count == 0 {
		return nil
	}
	amount := formatShare(total) + "% of the traffic"
	if total == 0 {
		amount = "traffic after recovering"
	}
	return &service.Warning{
		Key:     "rolled_back_gets_traffic",
		Message: formatInstanceCount(count) + " of a rolled-back version would get " + amount,
		Params:  map[string]string{"instances": strconv.Itoa(count), "share": formatShare(total)},
	}
}
