package node

import (
	"path/filepath"

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/doctable"
	"github.com/pharos-registry/pharos/service/live"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/timeline"
	"github.com/pharos-registry/pharos/service/zones"
)

// watch sends changes to the console, and answers its calls from other nodes.
func (n *operationsPart) watch() {
	n.loops = append(n.loops, n.monitor.Run)
	events := n.monitor.Events
	n.rows.Observe(func(op persistence.Op, _ persistence.Result) {
		switch op.(type) {
		case persistence.CreateTenant, persistence.UpdateTenant, persistence.RemoveTenant, persistence.PutPolicy:
			events.Changed(live.Topic{Kind: live.Namespaces})
		case persistence.CreateUser, persistence.UpdatePassword, persistence.RemoveUser, persistence.AddRole, persistence.RemoveRole,
			persistence.AddPermission, persistence.RemovePermission:
			events.Changed(live.Topic{Kind: live.Access})
		}
	})
	n.db.Observe(func(op persistence.Op, _ persistence.Result) {
		if topics := topicsOf(op); topics != nil {
			events.Changed(topics...)
		}
	})
	n.records.Observe(func(kind *doctable.Kind, k doctable.Key) {
		if kind.Topic != "" {
			events.Changed(live.Topic{Kind: kind.Topic})
		}
		if kind.Of == doctable.OfService {
			events.Changed(serviceTopics(k.Namespace, k.Group, k.Name)...)
		}
	})
	n.config.Cache().OnChange(func(k config.Key) {
		events.Changed(
			live.Topic{Kind: live.Config, Namespace: k.Tenant, Group: k.Group, Name: k.DataID},
			live.Topic{Kind: live.Configs, Namespace: k.Tenant}, live.Topic{Kind: live.Overview}, live.Topic{Kind: live.Changes},
		)
	})
	n.naming.Observe(func(_ string, keys []naming.Key) {
		for _, k := range keys {
			events.Changed(
				live.Topic{Kind: live.Service, Namespace: k.Namespace, Group: k.Group, Name: k.Service},
				live.Topic{Kind: live.Services, Namespace: k.Namespace}, live.Topic{Kind: live.Overview},
			)
		}
	})
	n.naming.OnSubscribe(func(s naming.Subscriber) {
		events.Changed(live.Topic{Kind: live.Services, Namespace: s.Key.Namespace})
	})
	n.naming.OnHappening(func(k naming.Key) {
		events.Changed(live.Topic{Kind: live.Service, Namespace: k.Namespace, Group: k.Group, Name: k.Service})
	})
	if n.members != nil {
		n.members.OnChange(func(_, _ *cluster.View) {
			events.Changed(live.Topic{Kind: live.Nodes}, live.Topic{Kind: live.Overview})
		})
	}
}

// topicsChangedBy returns the console topics that op affects by changing a service or cluster
// definition. The registry's observers report only instance changes.
func topicsOf(op persistence.Op) []live.Topic {
	var k persistence.ServiceKey
	switch o := op.(type) {
	case persistence.PutService:
		k = o.ServiceKey
	case persistence.RemoveService:
		k = o.ServiceKey
	case persistence.PutCluster:
		k = o.ServiceKey
	default:
		return nil
	}
	return serviceTopics(k.Namespace, k.Group, k.Name)
}

func serviceTopics(namespace, group, name string) []live.Topic {
	return []live.Topic{{Kind: live.Service, Namespace: namespace, Group: group, Name: name}, {Kind: live.Services, Namespace: namespace}}
}

// timelineFile stores the change history in the data directory.
const timelineFile = "timeline.bin"

func (n *operationsPart) openTimeline(managed *zones.Service) {
	n.timeline = timeline.New(timeline.Options{
		File: filepath.Join(n.set.Data.Dir, timelineFile), Peers: n.others, Audit: n.audit, Log: n.log, Masker: n.masker,
		DB: n.db, Write: n.writer(n.db), Current: n.current, Records: &n.records,
		Config: n.config, Naming: n.naming, Zones: managed, Namespaces: n.spaces, Auth: n.auth, Intentions: n.policies, Rollouts: n.plans,
		Changed: func(e *timeline.Event) {
			n.monitor.Events.Changed(live.Topic{Kind: live.Changes})
			if x := e.Subject; x.Kind == "instance" { // refresh the service's activity list
				n.monitor.Events.Changed(serviceTopics(x.Namespace, x.Group, x.Name)...)
			}
		},
	})
	n.watched = n.timeline.Watch
	n.loops = append(n.loops, n.alarms.NotifyChanges(n.timeline.Feed(n.rows), n.leads, n.elected))
	n.loops, n.closers = append(n.loops, n.timeline.Run), append(n.closers, n.timeline.Close)
}
