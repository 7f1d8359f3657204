package changes

import (
	"cmp"
	"context"
	"encoding/json"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

// timeRounding is how far an external database may round the time of a row, in milliseconds.
const timeRounding = 1000

// changeKind returns the entry of alarm.ChangeKinds that an event belongs to, or "" if the event is
// never reported. Logins, requests that store nothing, and the timed steps of a rollout are never
// reported.
func changeKind(e *Event) string {
	if e.Action == actionCall || e.TimedStep {
		return ""
	}
	switch e.Subject.Kind {
	case kindConfig, kindConfigMetadata, kindChangeSet:
		return "configs"
	case kindInstance, kindHealth:
		return "instances"
	case kindService, kindCluster, "card", "objective":
		return "services"
	case "split", "plans", "intentions", "kept drain":
		return "traffic"
	case "draft", "reviewed namespace":
		return "approvals"
	case kindZone:
		return "dns"
	case kindUser, kindPassword, kindRole, kindPermission, "token", "login policy", "account", "lockout", kindNamespace, kindProtection:
		return "access"
	case "receiver", "silence":
		return "alarms"
	case kindSwitch:
		return "server"
	}
	return ""
}

// isSubscribed reports whether a receiver subscribes to an event.
func (f *feed) isSubscribed(r *alarm.Receiver, e *Event) bool {
	if e.Subject.Kind == "draft" { // only the decisions of users, not the progress of applying the request
		if action, _ := describeAction(e); action == e.Action { // only a decision has an action name of its own
			return false
		}
	}
	return !e.Drain && slices.Contains(r.Changes, changeKind(e)) && f.s.isInScope(r, e)
}

// isInScope reports whether an event passes a receiver's namespace and team filters. A team's
// receiver gets only the events that the team has permission to read.
func (s *Service) isInScope(r *alarm.Receiver, e *Event) bool {
	subscribed := func(id string) bool { return slices.Contains(r.Namespaces, id) }
	reads := func(team string) bool { return s.o.Auth.RoleAllows(team, s.resource(&e.Subject), auth.Read) }
	return (len(r.Namespaces) == 0 || subscribed(e.Subject.Namespace) || slices.ContainsFunc(affectedNamespaces(e), subscribed)) &&
		(len(r.Teams) == 0 || slices.ContainsFunc(r.Teams, reads))
}

// operation groups the events that one request or job caused, of one kind and in one namespace.
type operation struct {
	events    []*Event
	changeSet *Event // the change set that wrote the events, if any
	action    string // overrides the action that the events imply
	label     string // the name of the unlisted change set that wrote the events, if any
}

// operationKey identifies an operation. The config history does not record requests, but the rows of a
// batch deletion have the same author and time.
type operationKey struct {
	kind, namespace, act string
	user, address, note  string
	at                   int64
}

// operationKeyOf returns the key of e's operation. set is the change set that wrote e, or nil.
func operationKeyOf(e, set *Event) operationKey {
	k := operationKey{kind: changeKind(e), namespace: e.Subject.Namespace}
	if e.Release == "" || set != nil {
		e = cmp.Or(set, e)
		k.act = cmp.Or(e.Act, e.ID)
	} else {
		// A config history row outside a change set is an operation of its own, unless it is a deletion.
		k.act = e.ID
		if e.Action == actionDelete {
			k.act = ""
			k.user, k.address, k.note, k.at = e.User, e.Address, e.Note, e.At
		}
	}
	return k
}

// changesOf returns one change for each operation that a receiver subscribes to, oldest first.
func (f *feed) changesOf(ctx context.Context, r *alarm.Receiver, events, rows []*Event) []alarm.Change {
	var changes []alarm.Change
	var operations []*operation
	maybeUnchanged := f.s.possiblyUnchanged(rows)
	for _, op := range f.s.operationsOf(ctx, events, rows, func(e *Event) bool { return f.isSubscribed(r, e) }) {
		if op.action == "" {
			op.events = slices.DeleteFunc(op.events, func(e *Event) bool { return maybeUnchanged[e] && f.s.changedNothing(ctx, e) })
		}
		if len(op.events) > 0 {
			changes = append(changes, op.change())
			operations = append(operations, op)
		}
	}
	ctx, cancel := context.WithTimeout(persistence.OnPrimary(ctx), leftoverTimeout)
	defer cancel()
	for i, op := range operations {
		c := &changes[i]
		c.RemovedKeys, c.JavaClients = f.findLeftover(ctx, op, c)
	}
	slices.SortStableFunc(changes, func(a, b alarm.Change) int { return cmp.Compare(a.At, b.At) })
	return changes
}

// possiblyUnchanged returns the rows whose digest equals that of the next version, so that the
// content of other rows need not be read. The rows must be the newest of the history, oldest first.
func (s *Service) possiblyUnchanged(rows []*Event) map[*Event]bool {
	next := map[Subject]string{} // the digest that the following row of each subject replaced
	same := map[*Event]bool{}
	for _, e := range slices.Backward(rows) {
		before := replacedDigest(e)
		same[e] = before == cmp.Or(next[e.Subject], s.o.Config.MD5(e.Subject.configKey(), e.Subject.Part))
		next[e.Subject] = before
	}
	return same
}

// changedNothing reports whether e is known to be a publish that left its config as it was.
func (s *Service) changedNothing(ctx context.Context, e *Event) bool {
	nid, err := strconv.ParseInt(e.Release, 10, 64)
	return err == nil && e.Action == actionUpdate && s.o.Config.ChangedNothing(ctx, nid)
}

// operationsOf groups the events and config history rows that satisfy include. Both lists must be
// sorted oldest first.
func (s *Service) operationsOf(ctx context.Context, events, rows []*Event, include func(*Event) bool) []*operation {
	sets := setsOfRows(events, rows)
	byKey := map[operationKey]*operation{}
	published := map[config.Key]*operation{} // the latest operation that published each config's main version
	var operations []*operation
	for _, e := range slices.Concat(rows, events) {
		if e.Subject.Kind == kindChangeSet || e.Promoted || !include(e) { // the publish represents a promotion
			continue
		}
		// In the config history, a promotion is a publish followed by the removal of the rollout. Merge the two.
		if op := published[e.Subject.configKey()]; op != nil && s.removalOf(ctx, op, e).IsPromotion() {
			op.action = "rollout-promote"
			delete(published, e.Subject.configKey())
			continue
		}
		key := operationKeyOf(e, sets[e])
		if byKey[key] == nil {
			byKey[key] = newOperation(sets[e])
			operations = append(operations, byKey[key])
		}
		op := byKey[key]
		op.events = append(op.events, e)
		if e.Release != "" && e.Subject.Part == "" && e.Action != actionDelete {
			published[e.Subject.configKey()] = op
		}
	}
	return operations
}

// removalOf describes e and the publish that op has made before it. It returns the zero value unless e
// removes a config rollout.
func (s *Service) removalOf(ctx context.Context, op *operation, e *Event) service.RolloutRemoval {
	publish := op.events[0]
	if e.Release == "" || e.Subject.Part == "" || e.Action != actionDelete || len(op.events) > 1 {
		return service.RolloutRemoval{}
	}
	nid, _ := strconv.ParseInt(publish.Release, 10, 64)
	_, made, err := s.o.Config.MadeBy(ctx, nid)
	if err != nil {
		return service.RolloutRemoval{}
	}
	return service.RolloutRemoval{MD5: replacedDigest(e), MainMD5: made.After, OtherAuthor: publish.User != e.User, Gap: e.At - publish.At}
}

// replacedDigest returns the digest of the version that a row of config history replaced, or
// config.ExpectAbsent if the row created the config.
func replacedDigest(row *Event) string {
	var before struct{ MD5 string }
	if json.Unmarshal(row.Before, &before) != nil {
		return config.ExpectAbsent
	}
	return before.MD5
}

// setsOfRows maps each config history row that a change set wrote to the event of that set. It
// matches them by config and by the digest of the replaced version.
func setsOfRows(events, rows []*Event) map[*Event]*Event {
	bySubject, sets := map[Subject][]*Event{}, map[*Event]*Event{}
	for _, row := range slices.Backward(rows) {
		bySubject[row.Subject] = append(bySubject[row.Subject], row)
	}
	for _, set := range slices.Backward(events) {
		unclaimed := func(row *Event) bool { return sets[row] == nil && row.At <= set.At+timeRounding }
		for _, m := range set.Configs {
			candidates := bySubject[newSubject(kindConfig, set.Subject.Namespace, m.Group, m.DataID, m.Gray)]
			if i := slices.IndexFunc(candidates, func(row *Event) bool { return unclaimed(row) && replacedDigest(row) == m.Before }); i >= 0 {
				sets[candidates[i]] = set
			}
		}
		// The event of a very large set lists only its first writes.
		for i, unlisted := len(rows)-1, set.Count-len(set.Configs); i >= 0 && unlisted > 0; i-- {
			if row := rows[i]; unclaimed(row) && row.Subject.Namespace == set.Subject.Namespace && row.User == set.User {
				sets[row] = set
				unlisted--
			}
		}
	}
	return sets
}

func (op *operation) change() alarm.Change {
	first := op.events[0]
	c := alarm.Change{
		ID: first.ID, At: first.At, Kind: changeKind(first), Namespace: first.Subject.Namespace,
		User: first.User, Address: first.Address, Approver: first.Approver, Note: first.Note, Purpose: op.purpose(),
	}
	c.Action, c.Percent = describeAction(first)
	listed := map[Subject]bool{}
	for _, e := range op.events {
		stable := Subject{Subject: e.Subject.Subject} // the subject without its Part
		if listed[e.Subject] || (e.Subject.Kind == kindConfig && listed[stable]) {
			continue // a config and its rollouts count once
		}
		listed[e.Subject] = true
		c.Subjects = append(c.Subjects, alarm.ChangeSubject{Subject: e.Subject.Subject, Part: e.Subject.Part})
		if action, _ := describeAction(e); action != c.Action {
			c.Action = actionUpdate // the events have different actions
		}
	}
	if op.changeSet != nil { // a change set writes its configs in no particular order
		slices.SortStableFunc(c.Subjects, func(a, b alarm.ChangeSubject) int {
			return cmp.Or(cmp.Compare(a.Group, b.Group), cmp.Compare(a.Name, b.Name))
		})
	}
	c.Count = len(c.Subjects)
	if c.Count > 1 {
		c.Percent = nil
	}
	if op.changeSet != nil && slices.Contains([]string{"import", "clone", "apply", "replace", "copy", "restore", "promote", "undo"}, op.changeSet.Subject.Name) {
		c.Action = op.changeSet.Subject.Name
	}
	c.Action = cmp.Or(op.action, c.Action)
	c.Link = op.consoleLink()
	return c
}

// consoleLink returns the console route that shows the operation with its diff expanded.
func (op *operation) consoleLink() string {
	head := cmp.Or(op.changeSet, op.events[len(op.events)-1])
	q := url.Values{
		"open": {head.ID},
		"from": {strconv.FormatInt(min(op.events[0].At, head.At)-timeRounding, 10)},
		"to":   {strconv.FormatInt(max(op.events[len(op.events)-1].At, head.At)+timeRounding, 10)},
	}
	if head.Subject.Namespace != "" {
		q.Set("ns", head.Subject.Namespace)
	}
	if head.Release != "" && len(op.events) == 1 { // other changes of the same second could fill the first page
		q.Set("name", head.Subject.Name)
	}
	return "/changes?" + strings.ReplaceAll(q.Encode(), "+", "%20")
}

// describeAction returns the action of an event as notifications name it. For a service rollout
// that starts, pauses or is updated, percent is the target percentage of the new version; otherwise
// it is nil.
func describeAction(e *Event) (action string, percent *float64) {
	var before, after struct {
		State   string
		Enabled bool
	}
	_, _ = json.Unmarshal(e.Before, &before), json.Unmarshal(e.After, &after) // a missing state has zero values
	switch kind := e.Subject.Kind; {
	case kind == "split":
		return describeRollout(e)
	case kind == kindConfig && e.Subject.Part != "":
		action = map[string]string{actionCreate: "rollout-start", actionUpdate: "rollout-update", actionDelete: "rollout-abort"}[e.Action]
	case kind == kindConfig && e.Action == actionUpdate:
		action = "publish"
	case kind == kindConfigMetadata:
		action = "metadata"
	case kind == kindInstance && e.Action == actionUpdate && before.Enabled != after.Enabled:
		action = map[bool]string{true: "enable", false: "disable"}[after.Enabled]
	case kind == "draft":
		action = map[string]string{"open": "submit", "approved": "approve", "rejected": "reject", "withdrawn": "withdraw"}[after.State]
	}
	return cmp.Or(action, e.Action), nil
}

func describeRollout(e *Event) (action string, percent *float64) {
	var before, after struct {
		Instances string
		Share     float64
		Rise      *struct{ Target float64 }
		Stopped   struct{ Act string }
	}
	_, _ = json.Unmarshal(e.Before, &before), json.Unmarshal(e.After, &after) // a missing state has zero values
	percent = &after.Share
	if after.Rise != nil {
		percent = &after.Rise.Target
	}
	switch stopped := after.Stopped != before.Stopped; {
	case e.Action == actionDelete:
		return "rollout-end", nil
	case stopped && after.Stopped.Act == "back":
		return "rollout-abort", nil
	case stopped && after.Stopped.Act == "hold":
		return "rollout-pause", percent
	case after.Instances != before.Instances:
		return "rollout-start", percent
	case after.Share == 100 && before.Share < 100:
		return "rollout-promote", nil
	}
	return "rollout-update", percent
}
