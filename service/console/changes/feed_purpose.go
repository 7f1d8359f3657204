package changes

import (
	"cmp"
	"encoding/json"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/governance/rollout"
)

// newOperation returns an empty operation for the writes of a change set, which may be nil.
func newOperation(set *Event) *operation {
	if set != nil && set.Unlisted {
		return &operation{label: set.Subject.Name}
	}
	return &operation{changeSet: set}
}

// promotionEvent returns the unlisted event for a promotion that is about to publish k. The history
// tables of Nacos before 2.5 would show only an ordinary publish.
func (s *Service) promotionEvent(k config.Key) *Event {
	made := config.Made{Group: strings.Clone(k.Group), DataID: strings.Clone(k.DataID), Before: cmp.Or(s.o.Config.MD5(k, ""), config.ExpectAbsent)}
	return &Event{
		Subject: newSubject(kindChangeSet, service.NamespaceID(k.Tenant), "", "rollout-promote", ""),
		Action:  actionUpdate, Configs: []config.Made{made}, Count: 1, Unlisted: true,
	}
}

// purpose returns the value of alarm.Change.Purpose.
func (op *operation) purpose() string {
	e := op.events[0]
	switch {
	case op.changeSet != nil && op.changeSet.Subject.Name == undoSetName, strings.HasSuffix(e.Call, "/undo"):
		return "undo"
	case e.Drain && !addsCapacity(e):
		return "drain"
	case e.Subject.Kind == "plans":
		if p := newestPlan(e.After); p.Kind == rollout.Drain && p.ID != newestPlan(e.Before).ID {
			return "drain"
		}
	}
	return op.label
}

// newestPlan returns the first plan in the state of a "plans" subject, or the zero Plan.
func newestPlan(state json.RawMessage) rollout.Plan {
	var plans []rollout.Plan
	if json.Unmarshal(state, &plans) != nil || len(plans) == 0 { // the state is missing or oversized
		return rollout.Plan{}
	}
	return plans[0]
}
