package alarm

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// ChangeKinds returns the kinds of changes that a receiver can subscribe to.
func ChangeKinds() []string {
	return []string{"configs", "instances", "services", "traffic", "approvals", "dns", "access", "alarms", "server"}
}

// ChangeSource reads the change history for subscribed receivers. A position is a JSON value that
// only the source interprets. It must be valid on every node.
type ChangeSource interface {
	// End returns the position after all existing changes.
	End(ctx context.Context) (json.RawMessage, error)
	// Version returns a value that changes when the history grows. It must be cheap.
	Version(ctx context.Context) string
	// Read returns the changes after position that the receiver is allowed to see, oldest first.
	Read(ctx context.Context, r *Receiver, position json.RawMessage) (ChangeBatch, error)
}

// ChangeBatch is the result of ChangeSource.Read.
type ChangeBatch struct {
	Changes    []Change
	Next       json.RawMessage // the position after Changes
	Incomplete bool            // more changes may follow even if the version stays the same
}

// SubscriptionUpdate changes what a receiver subscribes to. A nil field keeps its stored value.
type SubscriptionUpdate struct {
	Omitted OmittedFields // the other fields of the receiver that keep their stored values

	Changes *[]string   // kinds from ChangeKinds; an empty list unsubscribes
	Alarms  *bool       // whether the receiver gets alarms
	By      auth.Viewer // the user who makes the change

	TimeZone *string // see Receiver.TimeZone
}

// startPosition validates the update. If the update subscribes to changes, it returns the position
// in the change history at which a new subscription begins.
func (u *SubscriptionUpdate) startPosition(ctx context.Context, source ChangeSource) (position json.RawMessage, _ error) {
	if u.Changes == nil || len(*u.Changes) == 0 {
		return position, nil
	}
	if i := slices.IndexFunc(*u.Changes, func(kind string) bool { return !slices.Contains(ChangeKinds(), kind) }); i >= 0 {
		return nil, service.Errorf(service.BadParam, "unknown kind of change %q; valid kinds are %s", oneLine((*u.Changes)[i]), strings.Join(ChangeKinds(), ", ")).
			Because("one_of", "values", strings.Join(ChangeKinds(), ", ")).At("changes")
	}
	if source == nil {
		return nil, service.Errorf(service.Unavailable, "cannot subscribe to changes because this server has no change history")
	}
	return source.End(ctx)
}

// apply sets the subscription fields of updated, the receiver that replaces stored. For a new
// receiver, stored is nil.
func (u *SubscriptionUpdate) apply(updated, stored *Receiver, start json.RawMessage) error {
	if stored == nil {
		stored = &Receiver{}
	}
	updated.Changes, updated.ChangesStart, updated.NoAlarms = stored.Changes, stored.ChangesStart, stored.NoAlarms
	updated.TimeZone = *cmp.Or(u.TimeZone, &stored.TimeZone)
	if u.Changes != nil {
		updated.Changes = slices.DeleteFunc(ChangeKinds(), func(kind string) bool { return !slices.Contains(*u.Changes, kind) })
	}
	if u.Alarms != nil {
		updated.NoAlarms = !*u.Alarms
	}
	switch subscribed := len(updated.Changes) > 0; {
	case !subscribed && updated.NoAlarms:
		return service.Errorf(service.BadParam, "the receiver would get neither alarms nor changes; enable alarms, or subscribe to a kind of change").
			Because("receiver_idle")
	case !subscribed:
		updated.Changes, updated.ChangesStart = nil, nil
	case !u.By.Admin(): // any edit, such as a new URL or filter, could reveal changes to the caller
		return service.Errorf(service.Forbidden, "only an administrator can save a receiver that subscribes to changes, because its notifications reveal the change history").
			Because("receiver_admin_only").At("changes")
	case len(stored.Changes) == 0:
		updated.ChangesStart = start
	}
	return nil
}
