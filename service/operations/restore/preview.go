package restore

import (
	"context"
	"encoding/json"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// kindServiceRollout is the record kind of service rollouts.
const kindServiceRollout = "split"

// previewStep adds the effect of a non-config step to the dry run in ctx, if there is one. The
// effect of a service rollout includes its traffic percentages. For other items it names only the
// action, because the View has the details.
func (s *Service) previewStep(ctx context.Context, tenant string, st *step) error {
	plan, k, namespace := service.PlanOf(ctx), &st.Key, service.NamespaceID(tenant)
	if !plan.IsPreview() {
		return nil
	}
	op, err := persistence.Unmarshal(st.Op)
	if err != nil {
		return err
	}
	e := service.Effect{Kind: k.Kind, Namespace: namespace, Group: k.Group, Name: k.Name, Part: k.Part, Action: "update"}
	switch put, isRecord := op.(persistence.PutDocument); {
	case isRecord && k.Kind == kindServiceRollout && s.o.Rollouts != nil:
		e, err = s.o.Rollouts.PreviewRecord(ctx, naming.Key{Namespace: namespace, Group: k.Group, Service: k.Name}, json.RawMessage(put.Body))
	case st.From == "":
		e.Action = "create"
	case st.To == "":
		e.Action = "delete"
	}
	plan.AddInstanceWrite(op)
	plan.AddEffect(e)
	return err
}
