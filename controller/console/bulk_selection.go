package console

import (
	"cmp"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/console/bulk"
	"github.com/pharos-registry/pharos/service/console/lists"
	"github.com/pharos-registry/pharos/service/naming"
)

// Bulk actions.
const (
	actDeleteConfigs = "config.delete"
	actCloneConfigs  = "config.clone"
	actLabelConfigs  = "config.label"
	actEnable        = "instance.enable"
	actDisable       = "instance.disable"
	actWeight        = "instance.weight"
	actReset         = "instance.reset"
	actDeregister    = "instance.deregister"
	actDeleteService = "service.delete"
)

// buildOperations returns one operation for each selected item. A request selects items either
// explicitly or with the filters of the corresponding list.
func (h *bulkHandlers) buildOperations(q *middleware.Request, f *form.Form, action string) ([]bulk.Act, error) {
	disabled := h.Naming == nil // whether the action's module is disabled; config actions override this
	var build func(*middleware.Request, *form.Form, string) ([]bulk.Act, error)
	switch action {
	case actDeleteConfigs, actCloneConfigs, actLabelConfigs:
		disabled = h.Config == nil
		build = h.configOperations
	case actEnable, actDisable, actWeight, actReset, actDeregister:
		build = h.instanceOperations
	case actDeleteService:
		build = h.serviceOperations
	default:
		return nil, service.Errorf(service.BadParam, "unknown bulk action").Because("not_a_choice").At("action")
	}
	if disabled {
		return nil, service.Errorf(service.Unsupported, "this action is unavailable because its module is disabled by nacos.functionMode").
			Because("module_disabled")
	}
	acts, err := build(q, f, action)
	switch {
	case err != nil:
		return nil, err
	case f.Err != nil:
		return nil, f.Err
	case len(acts) == 0:
		return nil, service.Errorf(service.BadParam, "no items are selected").Because("nothing_selected")
	case len(acts) > bulk.MaxItems:
		return nil, tooManyItemsError()
	}
	return acts, nil
}

func tooManyItemsError() error {
	return service.Errorf(service.TooLarge, "a bulk change is limited to %d items", bulk.MaxItems).Because("selection_too_large", "limit", bulk.MaxItems)
}

// parseSelection decodes the selection parameter. The boolean result is false if the request
// selects by filter (query=true) instead.
func parseSelection[T any](f *form.Form) (chosen []T, explicit bool) {
	if f.Bool("query", false) {
		return nil, false
	}
	raw := f.FullText("selection")
	if f.Err != nil {
		return nil, true
	}
	if err := json.Unmarshal([]byte(raw), &chosen); err != nil {
		f.Keep(service.Errorf(service.BadParam, "selection must be a JSON array").Because("not_json").At("selection"))
	}
	if len(chosen) > bulk.MaxItems {
		f.Err = tooManyItemsError()
	}
	return chosen, true
}

// selectedConfig identifies a config in a bulk selection.
type selectedConfig struct {
	Group  string `json:"groupName"`
	DataID string `json:"dataId"`
	MD5    string `json:"md5"`      // expected content MD5; empty matches any
	AsGrp  string `json:"asGroup"`  // target group of a clone; empty keeps the group
	AsID   string `json:"asDataId"` // target data ID of a clone; empty keeps the data ID
}

func (h *bulkHandlers) configOperations(q *middleware.Request, f *form.Form, action string) ([]bulk.Act, error) {
	tenant := strings.Clone(form.Tenant(q)) // the plan outlives the request buffer
	chosen, explicit := parseSelection[selectedConfig](f)
	if !explicit {
		var err error
		if chosen, err = h.findConfigs(q, f, tenant); err != nil {
			return nil, err
		}
	}
	target := tenant // only a clone can have another target namespace
	var overwrite bool
	var relabel bulk.Relabel
	switch action {
	case actCloneConfigs:
		var err error
		if target, overwrite, err = h.cloneTarget(q, f); err != nil {
			return nil, err
		}
	case actLabelConfigs:
		relabel = parseRelabel(f)
	}
	if f.Err != nil {
		return nil, f.Err
	}
	acts := make([]bulk.Act, 0, len(chosen))
	seen := map[config.Key]bool{}
	for _, c := range chosen {
		from := config.Key{Tenant: tenant, Group: c.Group, DataID: c.DataID}
		to := config.Key{Tenant: target, Group: cmp.Or(c.AsGrp, c.Group), DataID: cmp.Or(c.AsID, c.DataID)}
		for _, k := range []config.Key{from, to} {
			if err := h.Config.CheckKey(k); err != nil {
				return nil, err
			}
		}
		switch {
		case seen[to]:
			return nil, service.Errorf(service.BadParam, "the selection contains the same config twice").
				Because("selected_twice", "name", to.Group+"/"+to.DataID).At("selection")
		case action == actDeleteConfigs:
			acts = append(acts, bulk.RemoveConfig(from, c.MD5))
		case action == actLabelConfigs:
			acts = append(acts, bulk.LabelConfig(from, relabel, c.MD5))
		case from == to: // only a clone reaches this case and the next
			return nil, service.Errorf(service.BadParam, "a clone within the same namespace requires a different group or data ID").
				Because("clone_onto_itself", "name", to.Group+"/"+to.DataID).At("selection")
		default:
			acts = append(acts, bulk.CopyConfig(from, to, overwrite))
		}
		seen[to] = true
	}
	return acts, nil
}

// cloneTarget returns the target namespace of a clone, and whether existing configs are
// overwritten.
func (h *bulkHandlers) cloneTarget(q *middleware.Request, f *form.Form) (tenant string, overwrite bool, err error) {
	tenant = strings.Clone(config.Namespace(f.FullText("targetNamespaceId")))
	policy := config.Policy(f.Optional("policy", string(config.Skip)))
	if policy != config.Skip && policy != config.Overwrite {
		f.Keep(service.Errorf(service.BadParam, "policy must be SKIP or OVERWRITE").Because("one_of", "values", "SKIP, OVERWRITE").At("policy"))
	}
	if f.Err == nil && tenant != "" {
		_, err = h.Namespaces.Get(q.Context(), tenant)
	}
	return tenant, policy == config.Overwrite, err
}

// findConfigs returns the configs that the config list would return for the request's filters.
func (h *bulkHandlers) findConfigs(q *middleware.Request, f *form.Form, tenant string) ([]selectedConfig, error) {
	filter := f.ConfigFilter()
	if f.Err != nil {
		return nil, f.Err
	}
	found, err := lists.Configs{Config: h.Config, Listeners: h.Listeners}.FindIn(q.Context(), q.Viewer(), form.Secrets(q, h.Masker), &filter, tenant)
	if err != nil {
		return nil, err
	}
	if len(found) > bulk.MaxItems {
		return nil, tooManyItemsError()
	}
	out := make([]selectedConfig, 0, len(found))
	for _, x := range found {
		out = append(out, selectedConfig{Group: x.Key.Group, DataID: x.Key.DataID, MD5: x.Item.Formal.MD5})
	}
	slices.SortFunc(out, func(x, y selectedConfig) int {
		return cmp.Or(cmp.Compare(x.DataID, y.DataID), cmp.Compare(x.Group, y.Group))
	})
	return out, nil
}

func (h *bulkHandlers) instanceOperations(q *middleware.Request, f *form.Form, action string) ([]bulk.Act, error) {
	ns := strings.Clone(f.Namespace())
	chosen, explicit := parseSelection[bulk.Instance](f)
	if !explicit {
		filter := f.InstanceFilter()
		if f.Err != nil {
			return nil, f.Err
		}
		found := lists.Instances(h.Naming, q.Viewer(), &filter)
		if len(found) > bulk.MaxItems {
			return nil, tooManyItemsError()
		}
		slices.SortFunc(found, lists.CompareInstances("serviceName"))
		for _, p := range found {
			in := p.Shown
			chosen = append(chosen, bulk.Instance{Group: p.Key.Group, Service: p.Key.Service, Cluster: in.Cluster, IP: in.IP, Port: in.Port, Ephemeral: in.Ephemeral})
		}
	}
	change := parseInstanceChange(f, action)
	if f.Err != nil {
		return nil, f.Err
	}
	acts, seen := make([]bulk.Act, 0, len(chosen)), map[bulk.Instance]bool{}
	for _, c := range chosen {
		c.Group, c.Cluster = cmp.Or(c.Group, naming.DefaultGroup), cmp.Or(c.Cluster, naming.DefaultCluster)
		if len(c.Group)+len(c.Service)+len(c.Cluster)+len(c.IP) > maxNamingKeyBytes {
			return nil, namesTooLongError()
		}
		if seen[c] {
			return nil, service.Errorf(service.BadParam, "the selection contains the same instance twice").Because("listed_twice").At("selection")
		}
		seen[c] = true
		acts = append(acts, bulk.SetInstance(naming.Key{Namespace: ns, Group: c.Group, Service: c.Service}, c, change))
	}
	return acts, nil
}

// parseInstanceChange returns the change that action applies to each instance.
func parseInstanceChange(f *form.Form, action string) (c bulk.InstanceChange) {
	switch action {
	case actEnable, actDisable:
		on := action == actEnable
		c.Enabled = &on
	case actWeight:
		w, err := strconv.ParseFloat(f.Text("value"), 64)
		if err != nil || !(w >= 0 && w <= naming.MaxWeight) { // this form also rejects NaN
			f.Keep(service.Errorf(service.BadWeight, "value must be a weight between 0 and %.0f", naming.MaxWeight).
				Because("out_of_range", "min", 0, "max", naming.MaxWeight).At("value"))
		}
		c.Weight = &w
	case actReset:
		c.Reset = true
	default: // actDeregister
		c.Deregister = true
	}
	return c
}

// maxNamingKeyBytes limits the combined length of the names that identify a service or an instance.
// No valid key is longer.
const maxNamingKeyBytes = 2048

func namesTooLongError() error {
	return service.Errorf(service.BadParam, "a service, group, cluster or address in the selection is too long").
		Because("selection_name_too_long").At("selection")
}

// selectedService identifies a service in a bulk selection.
type selectedService struct {
	Group   string `json:"groupName"`
	Service string `json:"serviceName"`
}

func (h *bulkHandlers) serviceOperations(q *middleware.Request, f *form.Form, _ string) ([]bulk.Act, error) {
	ns := strings.Clone(f.Namespace())
	chosen, explicit := parseSelection[selectedService](f)
	if !explicit {
		filter := f.ServiceFilter()
		if f.Err != nil {
			return nil, f.Err
		}
		for _, v := range lists.Services(h.Naming, q.Viewer(), &filter) {
			if len(v.Instances) == 0 { // only empty services can be deleted
				chosen = append(chosen, selectedService{v.Key.Group, v.Key.Service})
			}
		}
		slices.SortFunc(chosen, func(x, y selectedService) int {
			return cmp.Or(cmp.Compare(x.Service, y.Service), cmp.Compare(x.Group, y.Group))
		})
	}
	acts, seen := make([]bulk.Act, 0, len(chosen)), map[selectedService]bool{}
	for _, c := range chosen {
		c.Group = cmp.Or(c.Group, naming.DefaultGroup)
		if len(c.Group)+len(c.Service) > maxNamingKeyBytes {
			return nil, namesTooLongError()
		}
		if seen[c] {
			return nil, service.Errorf(service.BadParam, "the selection contains the same service twice").Because("listed_twice").At("selection")
		}
		seen[c] = true
		acts = append(acts, bulk.DeleteService(naming.Key{Namespace: ns, Group: c.Group, Service: c.Service}))
	}
	return acts, nil
}
