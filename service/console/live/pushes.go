package live

import (
	"fmt"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/naming"
)

// laggingSubscriber is a connection that has not acknowledged a push in time.
type laggingSubscriber struct {
	Name string        `json:"name"`
	Lag  time.Duration `json:"lag"`
}

// largeList is a service whose instance list is near or above the size limit of an SDK.
type largeList struct {
	Service naming.Key `json:"service"`
	Bytes   int        `json:"bytes"`
}

// addPushProblems adds this node's large lists and lagging subscribers to n. The viewer sees a
// subscriber if it subscribes to a visible service.
func (m *Monitor) addPushProblems(n *activity, namespace string, viewer auth.Viewer) {
	if m.o.Hub == nil {
		return
	}
	visible := func(k naming.Key) bool {
		return (namespace == "" || k.Namespace == namespace) && viewer.Sees(k.Resource())
	}
	for topic, size := range m.o.Hub.LargeLists() {
		if k := naming.Key(topic); visible(k) {
			n.LargeLists = append(n.LargeLists, largeList{k, size})
		}
	}
	for id, lag := range m.o.Hub.Lagging() {
		all, _ := m.o.Naming.Subscribed(id) // empty if the client has just disconnected
		if i := slices.IndexFunc(all, func(s naming.Subscriber) bool { return visible(s.Key) }); i >= 0 {
			n.Lagging = append(n.Lagging, laggingSubscriber{clientName(all[i].IP, fmt.Sprintf("%.40s", all[i].App)), lag})
		}
		if len(n.Lagging) == peers.MaxRows {
			break
		}
	}
}

// pushFindings returns a finding for each large list, and one for all lagging subscribers, whose number
// it records in affected.
func pushFindings(a *activity, affected map[service.Subject]affectedClients) (all []alarm.Finding) {
	sizes := map[naming.Key]int{}
	for _, l := range a.LargeLists {
		sizes[l.Service] = max(sizes[l.Service], l.Bytes)
	}
	for k, size := range sizes {
		subject := service.Subject{Kind: subjectService, Namespace: k.Namespace, Group: k.Group, Name: k.Service}
		all = append(all, alarm.Found(alarm.LargeInstanceList, subject, "size", fmt.Sprintf("%.1f MiB", float64(size)/(1<<20))))
	}
	if len(a.Lagging) == 0 {
		return all
	}
	names, longest := make([]string, len(a.Lagging)), time.Duration(0)
	for i, s := range a.Lagging {
		names[i], longest = s.Name, max(longest, s.Lag)
	}
	f := alarm.Found(alarm.SubscribersLagging, service.Subject{Kind: alarm.SubscribersLagging}, "clients", formatExamples(distinct(names)))
	f.Since, f.Count = time.Now().Add(-longest).UnixMilli(), int64(len(names))
	affected[f.Subject] = affectedClients{count: len(names)}
	return append(all, f)
}
