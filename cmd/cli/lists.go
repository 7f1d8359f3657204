package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

const allNamespacesFlagName = "all-namespaces"

func allNamespacesFlag(f *flag.FlagSet) {
	f.Bool(allNamespacesFlagName, false, "list across all namespaces")
}

// namespacedRow is a list row with its namespace.
type namespacedRow[T any] struct {
	namespace string
	row       T
}

// MarshalJSON encodes the row's fields with an added namespaceId field.
func (r namespacedRow[T]) MarshalJSON() ([]byte, error) {
	var fields map[string]json.RawMessage
	b, err := json.Marshal(r.row)
	if err = cmp.Or(err, json.Unmarshal(b, &fields)); err != nil {
		return nil, err
	}
	if fields["namespaceId"], err = json.Marshal(r.namespace); err != nil {
		return nil, err
	}
	return json.Marshal(fields)
}

// printList prints the results of find for the selected namespace or, with --all-namespaces, for
// every namespace that the user may read.
func printList[T any](ctx context.Context, c *Call, find func(context.Context, *Call) ([]T, error), titles string, columns func(T) []any) error {
	if !flagOrZero[bool](c, allNamespacesFlagName) {
		rows, err := find(ctx, c)
		if err != nil {
			return err
		}
		return Table(c, rows, titles, columns)
	}
	all, err := findInAllNamespaces(ctx, c, find)
	if err != nil {
		return err
	}
	if Flag[string](c, "o") == "name" {
		return Table(c, mapSlice(all, func(p namespacedRow[T]) T { return p.row }), titles, columns)
	}
	return Table(c, all, "NAMESPACE\t"+titles, func(p namespacedRow[T]) []any { return append([]any{p.namespace}, columns(p.row)...) })
}

// findInAllNamespaces returns the results of find for every namespace that the user may read.
func findInAllNamespaces[T any](ctx context.Context, c *Call, find func(context.Context, *Call) ([]T, error)) ([]namespacedRow[T], error) {
	namespaces, err := c.Client.Namespaces(ctx)
	if err != nil {
		return nil, err
	}
	createdCount := len(namespaces) // the namespaces after these were never created
	if namespaces, err = appendUnknownNamespaces(ctx, c, namespaces); err != nil {
		return nil, err
	}
	var all []namespacedRow[T]
	deniedCount := 0
	for i, n := range withProgress(c, "Listed", namespaces) {
		in := *c
		in.Namespace = cmp.Or(n.ID, publicNamespace)
		rows, err := find(ctx, &in)
		switch {
		case err == nil:
			all = append(all, mapSlice(rows, func(row T) namespacedRow[T] { return namespacedRow[T]{in.Namespace, row} })...)
		case errors.Is(err, client.ErrDenied): // skip the namespace, unless all namespaces are denied
			deniedCount++
			if deniedCount == len(namespaces) {
				return nil, err
			}
		case i >= createdCount && isBadRequest(err):
			// Clients choose the IDs of uncreated namespaces, so an unusable ID must not break the list.
			c.Notef("Warning: cannot list namespace %q: %v", n.ID, err)
		default:
			return nil, err
		}
	}
	return all, nil
}

func isBadRequest(err error) bool {
	e, ok := errors.AsType[*client.Error](err)
	return ok && e.Status == http.StatusBadRequest
}

// appendUnknownNamespaces appends the namespaces that contain data but were never created. Only the
// overview reports them. Nacos has no overview, so a server that rejects the request has none.
func appendUnknownNamespaces(ctx context.Context, c *Call, all []client.Namespace) ([]client.Namespace, error) {
	type problem struct {
		Kind   string
		Params map[string]string
	}
	type incident struct{ Problems []problem }
	type summary struct {
		Incidents         []incident
		OmittedNamespaces []string
	}
	overview, err := client.Do[summary](ctx, c.Client, http.MethodGet, "/v3/console/ext/overview", nil)
	if _, isRejected := errors.AsType[*client.Error](err); err != nil && (!isRejected || errors.Is(err, client.ErrUnavailable)) {
		return nil, fmt.Errorf("cannot list all namespaces: %w", err)
	}
	ids := overview.OmittedNamespaces
	for _, x := range overview.Incidents {
		for _, p := range x.Problems {
			if p.Kind == alarm.UnknownNamespace {
				ids = append(ids, p.Params["namespaceId"])
			}
		}
	}
	slices.Sort(ids)
	for _, id := range ids {
		if !slices.ContainsFunc(all, func(n client.Namespace) bool { return cmp.Or(n.ID, publicNamespace) == id }) {
			all = append(all, client.Namespace{ID: id})
		}
	}
	return all, nil
}

// checkFilteredList is checkEmptyList for an endpoint that omits what the user may not read. If the
// list is empty and every probe is denied, it returns the first denial.
func checkFilteredList[T any](ctx context.Context, c *Call, rows []T, err error, probes ...func(context.Context, *Call) error) ([]T, error) {
	if rows, err = checkEmptyList(ctx, c, rows, err); err != nil || len(rows) > 0 || c.isOn(allNamespacesFlagName) {
		return rows, err
	}
	for _, probe := range probes {
		denial := probe(ctx, c)
		if !errors.Is(denial, client.ErrDenied) {
			return rows, nil
		}
		err = cmp.Or(err, denial)
	}
	return nil, err
}

func configAccess(ctx context.Context, c *Call) error {
	return probeAccess(ctx, c, "/v3/console/ext/configs", "/v3/admin/cs/config/list")
}

func serviceAccess(ctx context.Context, c *Call) error {
	return probeAccess(ctx, c, "/v3/console/ext/services", "/v3/admin/ns/service/list")
}

// probeAccess checks whether the user can read anything in the namespace, using two list endpoints.
// The filtered endpoint omits the items that the user cannot read. If its list is empty, probeAccess
// returns the result of the guarded endpoint, which denies a user without access and names the missing
// permission.
func probeAccess(ctx context.Context, c *Call, filtered, guarded string) error {
	params := url.Values{"namespaceId": {cmp.Or(c.Namespace, publicNamespace)}, "pageNo": {"1"}, "pageSize": {"1"}}
	page, err := client.Do[struct{ TotalCount int }](ctx, c.Client, http.MethodGet, filtered, params)
	if err != nil || page.TotalCount > 0 {
		return err
	}
	params.Set("groupName", c.Group)
	params.Set("dataId", "")
	_, err = client.Do[struct{}](ctx, c.Client, http.MethodGet, guarded, params)
	return err
}
