package replication

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// unknownNamespaces returns the selected namespaces that neither side declares or uses, given this
// round's listings. They are reported as differences, so that a mistyped ID does not look like a
// finished migration.
func (m *merger) unknownNamespaces(ctx context.Context, lists [2][]transfer.Entry) ([]Difference, error) {
	var unknown []Difference
	for _, id := range m.rules.Namespaces {
		listed := func(e transfer.Entry) bool { return e.Namespace == id }
		if id == "" || slices.ContainsFunc(lists[sourceSide], listed) || slices.ContainsFunc(lists[targetSide], listed) {
			continue
		}
		known, errs := callBoth(m.Link, func(i int) (bool, error) { return m.sides[i].hasNamespace(ctx, id) })
		if err := cmp.Or(errs[:]...); err != nil {
			return nil, err
		}
		if known[sourceSide] || known[targetSide] {
			continue
		}
		if m.hints[id] == "" {
			m.hints[id] = m.namespaceHint(ctx, id)
		}
		unknown = append(unknown, Difference{transfer.Key{Kind: transfer.Namespace, Namespace: id}.String(), "not found on either server; " + m.hints[id]})
	}
	return unknown, nil
}

// hasNamespace reports whether a side declares a namespace or has instances in it.
func (s *Side) hasNamespace(ctx context.Context, id string) (bool, error) {
	all, err := s.Namespaces(ctx)
	if found := slices.Contains(all, id); found || err != nil || s.Registry == nil {
		return found, err
	}
	instances, err := s.Registry.Instances(ctx, id)
	return len(instances) > 0, err
}

// namespaceHint returns advice for a value that is not a namespace ID, such as a namespace's
// display name.
func (m *merger) namespaceHint(ctx context.Context, text string) string {
	for _, side := range m.sides {
		all, _ := side.Namespaces(ctx) // on error, fall back to the generic hint
		for _, id := range all {
			if r, _ := side.Get(ctx, transfer.Key{Kind: transfer.Namespace, Namespace: id}); r["namespaceName"] == text {
				return "this is a namespace name, so use its ID instead: " + id
			}
		}
	}
	return "specify the namespace ID, or omit the namespace to select all namespaces"
}

// listInstances lists a side's instances in the given namespaces. If the rules select all
// namespaces, it also reports instances that it could not list: Nacos accepts instances in any
// namespace, but lists only declared namespaces.
func (l *Link) listInstances(ctx context.Context, side *Side, namespaceIDs []string) (all []Instance, unlisted []Difference, _ error) {
	count := func() (int, error) {
		if side.Count == nil || len(l.rules.Namespaces) > 0 {
			return 0, nil
		}
		n, err := side.Count(ctx)
		if !errors.Is(err, ErrDown) { // Limits already warns about a server that cannot count
			err = nil
		}
		return n, err
	}
	before, err := count()
	for i := 0; i < len(namespaceIDs) && err == nil; i++ {
		var more []Instance
		more, err = side.Registry.Instances(ctx, namespaceIDs[i])
		all = append(all, more...)
	}
	if err != nil || before <= len(all) {
		return all, nil, err
	}
	after, err := count() // recount, because instances may have just deregistered
	if n := min(before, after) - len(all); n > 0 {
		unlisted = []Difference{{"instances on " + side.Name, fmt.Sprintf(
			"the server reports %d more instances than could be listed, probably in namespaces that were never created; create those namespaces on that server, or list every namespace with --namespace", n)}}
	}
	return all, unlisted, err
}

// checkUnlisted runs instead of the mirroring round if the link does not mirror. If the link
// replicates the persistent instances of all namespaces, it reports the instances that the source
// counts but does not list.
func (l *Link) checkUnlisted(ctx context.Context) roundResult {
	out, src := roundResult{start: time.Now()}, l.sides[sourceSide]
	if src.Count == nil || src.Registry == nil || len(l.rules.Namespaces) > 0 || !slices.Contains(l.replicatedKinds(), transfer.Persistent) {
		return out
	}
	namespaceIDs, errs := l.namespaces(ctx, nil)
	out.err = cmp.Or(errs[:]...)
	if out.err == nil {
		_, out.differences, out.err = l.listInstances(ctx, src, namespaceIDs)
	}
	return out
}
