package restore

import (
	"cmp"
	"context"
	"math"
	"slices"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// maxPlanBytes limits the total size of a plan's encoded ops, which are held in memory.
const maxPlanBytes = 64 << 20

// restorePlan holds the writes of a restore.
type restorePlan struct {
	Tenant string
	Steps  []step
}

// step is one write, which changes an item's digest from From to To. An empty digest means that the
// item is absent.
type step struct {
	Key      Key
	From, To string
	Op       []byte
}

func planTooLargeError() error {
	return service.Errorf(service.TooLarge, "the changes are too large for one restore, so nothing was written; restore one group at a time").Keyed("backup").
		Because("change_set_too_large")
}

// planSteps returns the writes that undo the differences, and a message for each difference that
// cannot be undone. Items that were added later are removed only if prune is set. Removals come
// last, so that no service is temporarily empty.
func (c *comparison) planSteps(ctx context.Context, entries []Entry, prune bool, author persistence.Writer) (puts []step, skipped []string, _ error) {
	var removals []step
	size := 0
	ctx = c.pastDB.ReadHistoryAhead(ctx, c.pastHistoryRows(entries))
	for _, e := range entries {
		switch {
		case e.Since == statusSame, e.Since == statusAdded && !prune:
			continue
		case e.Since == statusUnknown:
			skipped = append(skipped, e.String()+": the history does not go back to the requested time")
			continue
		case e.Since == statusAdded && e.Kind == kindCluster:
			if c.statusOf(Key{Kind: kindService, Group: e.Group, Name: e.Name}) != statusAdded {
				skipped = append(skipped, e.String()+": a service's cluster can be deleted only by deleting the service")
			}
			continue
		}
		s, err := c.planStep(ctx, e.Key, author)
		size += len(s.Op)
		switch {
		case err != nil:
			return nil, nil, err
		case size > maxPlanBytes:
			return nil, nil, planTooLargeError()
		case s.To == "":
			removals = append(removals, s)
		default:
			puts = append(puts, s)
		}
	}
	slices.Reverse(removals)
	return append(puts, removals...), skipped, nil
}

// pastHistoryRows returns the NIDs of the history rows that hold the earlier content of entries.
func (c *comparison) pastHistoryRows(entries []Entry) (nids []int64) {
	for _, e := range entries {
		if nid := c.pastState[e.Key].nid; nid != 0 && e.Since != statusSame {
			nids = append(nids, nid)
		}
	}
	return nids
}

func (c *comparison) planStep(ctx context.Context, k Key, author persistence.Writer) (step, error) {
	then, now := c.pastState[k], c.presentState[k]
	content, err := then.content(ctx, c.pastDB)
	if err != nil {
		return step{}, err
	}
	var op persistence.Op
	if then.row == nil {
		op = removeOp(now.row, author)
	} else if op, err = restoreOp(then.row, now.row, content, author); err != nil {
		return step{}, service.Wrap(service.BadParam, err, k.String()+" is corrupted").Because("backup_item_corrupted", "name", k.String())
	}
	b, err := persistence.Marshal(op)
	return step{k, now.digest, then.digest, b}, err
}

// orZero returns row as a *T, or a pointer to a new zero T if row is nil or has another type.
func orZero[T any](row any) *T {
	r, _ := row.(*T)
	return cmp.Or(r, new(T))
}

// restoreOp returns the op that replaces presentRow with pastRow. The op is a compare-and-set if
// the item's kind supports one.
func restoreOp(pastRow, presentRow any, content string, author persistence.Writer) (persistence.Op, error) {
	switch r := pastRow.(type) {
	case *persistence.Tenant:
		return persistence.CreateTenant{ID: r.ID, Name: r.Name, Desc: r.Desc, Time: author.Time}, nil
	case *persistence.Policy:
		return persistence.PutPolicy{Tenant: r.Tenant, Policy: r.Policy, Rows: math.MaxInt32}, nil
	case *persistence.ConfigInfo:
		return persistence.PublishConfig{
			ConfigKey: r.ConfigKey, Writer: author, Content: content, MD5: r.MD5, EncryptedDataKey: r.EncryptedDataKey, AppName: &r.AppName,
			Tags: new(derefString(r.Tags)), Type: r.Type, Desc: r.Desc, Use: r.Use, Effect: r.Effect, Schema: r.Schema,
			CAS: orZero[persistence.ConfigInfo](presentRow).MD5, InsertOnly: presentRow == nil, UpdateOnly: presentRow != nil,
		}, nil
	case *persistence.Gray:
		rule, err := persistence.ParseGrayRule(r.Rule)
		return persistence.PublishGray{
			ConfigKey: r.ConfigKey, Writer: author, Name: r.Name, Rule: rule, Content: content, MD5: r.MD5, EncryptedDataKey: r.EncryptedDataKey, AppName: r.AppName,
			CAS: orZero[persistence.Gray](presentRow).MD5, InsertOnly: presentRow == nil, UpdateOnly: presentRow != nil,
		}, err
	case *persistence.Service:
		return persistence.PutService{Service: *r}, nil
	case *persistence.Cluster:
		return persistence.PutCluster{Cluster: *r, New: persistence.Service{ServiceKey: r.ServiceKey, Metadata: "{}"}}, nil
	case *persistence.Instance:
		op := persistence.PutInstance{Instance: *r}
		if in, ok := presentRow.(*persistence.Instance); ok {
			op.Healthy = in.Healthy
		}
		return op, nil
	case *persistence.ServiceOverlay:
		return persistence.PutOverlays{ServiceKey: r.ServiceKey, Overlays: []persistence.Overlay{r.Overlay}}, nil
	default:
		d := *orZero[record](pastRow)
		d.Revision = orZero[record](presentRow).Revision
		return putDocument(d, author), nil
	}
}

func removeOp(presentRow any, author persistence.Writer) persistence.Op {
	switch r := presentRow.(type) {
	case *persistence.ConfigInfo:
		return persistence.RemoveConfig{ConfigKey: r.ConfigKey, Writer: author, CAS: r.MD5, Grays: true}
	case *persistence.Gray:
		return persistence.RemoveGray{ConfigKey: r.ConfigKey, Writer: author, Name: r.Name, CAS: r.MD5}
	case *persistence.Service:
		return persistence.RemoveService{ServiceKey: r.ServiceKey}
	case *persistence.Instance:
		return persistence.RemoveInstance{ServiceKey: r.ServiceKey, IP: r.IP, Port: r.Port}
	case *persistence.ServiceOverlay:
		return persistence.RemoveOverlays{ServiceKey: r.ServiceKey, Overlays: []persistence.Overlay{r.Overlay}}
	default:
		d := *orZero[record](presentRow)
		d.Body = ""
		return putDocument(d, author)
	}
}

// putDocument returns the op that writes r, or deletes r if its body is empty. The op is exempt
// from the row limit, because the record existed before.
func putDocument(r record, author persistence.Writer) persistence.Op {
	op := r.kind.Put(r.kind.Parse(r.Key), r.Revision, derefString(author.SrcUser), r.Body)
	op.Rows = math.MaxInt32
	return op
}
