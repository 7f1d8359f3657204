package live

import (
	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/changes"
	"github.com/pharos-registry/pharos/service/naming"
)

// Sources holds the data whose changes open consoles follow.
type Sources struct {
	MainDB, EmbeddedDB *persistence.DB
	Records            *records.Registry
	Config             *config.Service
	Naming             *naming.Service
	Members            *cluster.Membership // nil on a standalone server
}

// Follow registers the observers that notify open consoles of changes.
func (m *Monitor) Follow(s Sources) {
	events := m.Events
	s.MainDB.Watch(func(e *persistence.Event) {
		switch e.Kind {
		case persistence.NamespacesChanged:
			events.Changed(Topic{Kind: Namespaces})
		case persistence.AccountsChanged:
			events.Changed(Topic{Kind: Access})
		case persistence.HistoryChanged:
			events.Changed(Topic{Kind: Changes})
		default:
		}
	})
	s.EmbeddedDB.Observe(func(op persistence.Op, _ persistence.Result) {
		if topics := topicsChangedBy(op); topics != nil {
			events.Changed(topics...)
		}
	})
	s.Records.Observe(func(kind *records.Kind, k records.Key) {
		if kind.Topic != "" {
			events.Changed(Topic{Kind: kind.Topic})
		}
		if kind.Of == records.OfService {
			events.Changed(serviceTopics(k.Namespace, k.Group, k.Name)...)
		}
	})
	s.Config.Cache().OnChange(func(k config.Key) {
		events.Changed(
			Topic{Kind: Config, Namespace: k.Tenant, Group: k.Group, Name: k.DataID},
			Topic{Kind: Configs, Namespace: k.Tenant}, Topic{Kind: Overview}, Topic{Kind: Changes},
		)
	})
	s.Naming.Observe(func(_ string, keys []naming.Key) {
		for _, k := range keys {
			events.Changed(
				Topic{Kind: Service, Namespace: k.Namespace, Group: k.Group, Name: k.Service},
				Topic{Kind: Services, Namespace: k.Namespace}, Topic{Kind: Overview},
			)
		}
	})
	s.Naming.OnSubscribe(func(sub naming.Subscriber) {
		events.Changed(Topic{Kind: Services, Namespace: sub.Key.Namespace})
	})
	s.Naming.OnHappening(func(k naming.Key) {
		events.Changed(Topic{Kind: Service, Namespace: k.Namespace, Group: k.Group, Name: k.Service})
	})
	if s.Members != nil {
		s.Members.OnChange(func(_, _ *cluster.View) {
			events.Changed(Topic{Kind: Nodes}, Topic{Kind: Overview})
		})
	}
}

// topicsChangedBy returns the console topics that op affects by changing a service or cluster
// definition. The registry's observers report only instance changes.
func topicsChangedBy(op persistence.Op) []Topic {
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

func serviceTopics(namespace, group, name string) []Topic {
	return []Topic{{Kind: Service, Namespace: namespace, Group: group, Name: name}, {Kind: Services, Namespace: namespace}}
}

// HistoryChanged notifies open consoles of a new event about subject in the change history.
func (m *Monitor) HistoryChanged(subject changes.Subject) {
	m.Events.Changed(Topic{Kind: Changes})
	if subject.Kind == "instance" { // refresh the service's activity list
		m.Events.Changed(serviceTopics(subject.Namespace, subject.Group, subject.Name)...)
	}
}
