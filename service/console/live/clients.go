package live

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/clients"
)

// maxExamples limits the clients or configs that a summary names.
const maxExamples = 3

// clientFindings converts the client problems of all nodes to findings, and records each subject's
// affected clients in the map affected. All denied clients share one finding, as do all missing
// configs. A config with outdated clients is reported only after the delay of the ConfigBehind
// alarm.
func clientFindings(p *clients.Problems, affected map[service.Subject]affectedClients) (all []alarm.Finding) {
	add := func(f alarm.Finding, since int64, c affectedClients) {
		f.Since, f.Count = since, int64(c.count)
		all = append(all, f)
		affected[f.Subject] = c
	}
	for subject, x := range mergeByConfig(p.Outdated) {
		// Outdated clients are reported here as well as by the alarm, because the alarm ignores
		// disconnected clients and would miss a frozen process, whose connection soon closes.
		if time.Since(time.UnixMilli(x.Since)) >= alarm.Lookup(alarm.ConfigBehind).For {
			ids := distinct(x.Clients)
			add(alarm.Found(alarm.ConfigBehind, subject), x.Since, affectedClients{len(ids), inventory.ID(ids...)})
		}
	}
	if len(p.Denied) > 0 {
		names, since := deniedNames(p.Denied)
		add(alarm.Found(alarm.AccessDenied, service.Subject{Kind: alarm.AccessDenied}, "clients", formatExamples(names)), since, affectedClients{count: len(names)})
	}
	if len(p.Missing) > 0 {
		var names, ids []string
		for i := range p.Missing {
			x := &p.Missing[i]
			names, ids = append(names, x.Key.DataID), append(ids, x.Clients...)
		}
		f := alarm.Found(alarm.ConfigMissing, service.Subject{Kind: alarm.ConfigMissing}, "configs", formatExamples(distinct(names)))
		add(f, 0, affectedClients{count: len(distinct(ids))})
	}
	return all
}

// mergeByConfig combines the problems that several nodes report for the same config.
func mergeByConfig(all []clients.ConfigProblem) map[service.Subject]clients.ConfigProblem {
	merged := map[service.Subject]clients.ConfigProblem{}
	for _, x := range all {
		subject := service.Subject{Kind: subjectConfig, Namespace: service.NamespaceID(x.Key.Tenant), Group: x.Key.Group, Name: x.Key.DataID}
		if old, ok := merged[subject]; ok {
			x.Since, x.Clients = min(x.Since, old.Since), slices.Concat(x.Clients, old.Clients)
		}
		merged[subject] = x
	}
	return merged
}

// deniedNames returns the distinct names of denied clients, and the time of the earliest denial.
func deniedNames(all []clients.DeniedClient) (names []string, since int64) {
	set := map[string]bool{}
	for _, c := range all {
		set[clientName(c.IP, cmp.Or(c.Account, c.App))] = true
		since = min(cmp.Or(since, c.Since), c.Since) // since is 0 before the first client
	}
	return slices.Sorted(maps.Keys(set)), since
}

func clientName(ip, app string) string {
	if inventory.AppName(app) == "" {
		return ip
	}
	return app + " (" + ip + ")"
}

func distinct(all []string) []string { return slices.Compact(slices.Sorted(slices.Values(all))) }

func formatExamples(names []string) string {
	if len(names) > maxExamples {
		return strings.Join(names[:maxExamples], ", ") + ", …"
	}
	return strings.Join(names, ", ")
}
