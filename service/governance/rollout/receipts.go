package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service/base/inventory"
	"github.com/pharos-registry/pharos/service/naming"
)

// maxWaitingCallers limits the callers that one node names. It is much higher than the number that
// users see, because another node may have served most of them.
const maxWaitingCallers = 500

// receipts tells which subscriptions have a new list. An HTTP client subscribes on every node that it
// polls, and has the list once any of those nodes has delivered it.
type receipts struct {
	Served  inventory.IDs   `json:"served,omitempty"`  // the HTTP subscriptions that have the list
	Waiting []waitingCaller `json:"waiting,omitempty"` // the callers of the subscriptions that lack it
}

// waitingCaller is the caller of a subscription that lacks a list.
type waitingCaller struct {
	naming.Caller

	Poller inventory.IDs `json:"poller,omitempty"` // the ID of the subscription, if it uses HTTP
}

// add records a subscription to k on this node.
func (r *receipts) add(k naming.Key, f *naming.Follower, hasList bool) {
	switch {
	case hasList:
		r.Served = appendPoller(r.Served, k, f.ClientID, f.Clusters)
	case len(r.Waiting) < maxWaitingCallers:
		w := waitingCaller{f.By, appendPoller(nil, k, f.ClientID, f.Clusters)}
		w.App = fmt.Sprintf("%.*s", maxNameLength, w.App)
		if port := strings.LastIndexByte(f.ClientID, ':'); w.Poller != nil && port > 0 {
			w.Address = f.ClientID[:port] // the remote address may be a proxy's
		}
		r.Waiting = append(r.Waiting, w)
	}
}

// merge adds the receipts of another node.
func (r *receipts) merge(other receipts) {
	r.Served.Merge(other.Served)
	r.Waiting = append(r.Waiting, other.Waiting...)
}

// dropServed removes the callers that any merged node has served from r.Waiting. It returns how many
// of the pending HTTP subscriptions are served.
func (r *receipts) dropServed(pending inventory.IDs) int {
	r.Waiting = slices.DeleteFunc(r.Waiting, func(w waitingCaller) bool {
		return slices.ContainsFunc(w.Poller, func(id uint64) bool {
			_, served := slices.BinarySearch(r.Served, id) // merge has sorted it
			return served
		})
	})
	return pending.Merge(r.Served)
}

// describe returns the address of a caller, with its account or else the name that it reports.
func (w *waitingCaller) describe() string {
	switch {
	case w.User != "":
		return fmt.Sprintf("%s (account %q)", w.Address, w.User)
	case w.App != "" && w.App != "unknown" && w.App != "-":
		return fmt.Sprintf("%s (reports the name %q)", w.Address, w.App)
	}
	return w.Address
}

// describeWaiting lists up to maxNames of the waiting callers.
func (r *receipts) describeWaiting() string {
	names := make([]string, len(r.Waiting))
	for i := range r.Waiting {
		names[i] = r.Waiting[i].describe()
	}
	slices.Sort(names)
	names = slices.Compact(names)
	if len(names) > maxNames {
		names = append(names[:maxNames], "…")
	}
	return strings.Join(names, ", ")
}
