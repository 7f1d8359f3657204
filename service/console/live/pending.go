package live

import (
	"cmp"
	"slices"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

// maxApprovals limits the open change requests that Pending lists.
const maxApprovals = 20

// Pending summarizes the alarms and change requests that need an operator's attention.
type Pending struct {
	Errors    int                      `json:"errors"`    // number of unsilenced firing alarms of severity error
	Warnings  int                      `json:"warnings"`  // number of unsilenced firing alarms of severity warning
	Waiting   int                      `json:"waiting"`   // number of open change requests
	Approvals []*changerequest.Request `json:"approvals"` // the oldest open change requests
}

// Pending summarizes the firing alarms and open change requests that the viewer may see. Every open
// console requests this summary, so Pending reads only this node's memory.
func (m *Monitor) Pending(viewer auth.Viewer) Pending {
	p := Pending{Approvals: []*changerequest.Request{}}
	if m.o.Alarms != nil {
		firing := m.o.Alarms.List(false, "en", viewer)
		for i := range firing {
			switch a := &firing[i]; {
			case a.Silenced:
			case a.Severity == alarm.Bad:
				p.Errors++
			case a.Severity == alarm.Warn:
				p.Warnings++
			}
		}
	}
	if m.o.ChangeRequests == nil {
		return p
	}
	visited := map[string]bool{}
	for _, d := range m.o.ChangeRequests.Waiting() {
		if !visited[d.Namespace] && viewer.Knows(config.Namespace(d.Namespace)) {
			visited[d.Namespace] = true
			p.Approvals = append(p.Approvals, m.o.ChangeRequests.List(changerequest.Actor{Viewer: viewer}, d.Namespace, false)...)
		}
	}
	p.Approvals = slices.DeleteFunc(p.Approvals, func(d *changerequest.Request) bool { return d.State != changerequest.Open })
	slices.SortFunc(p.Approvals, func(a, b *changerequest.Request) int {
		return cmp.Or(cmp.Compare(a.Created, b.Created), cmp.Compare(a.ID, b.ID))
	})
	p.Waiting = len(p.Approvals)
	p.Approvals = p.Approvals[:min(p.Waiting, maxApprovals)]
	return p
}
