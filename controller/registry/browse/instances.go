package browse

import (
	"cmp"
	"context"
	"encoding/json"
	"strconv"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/console/bulk"
	"github.com/pharos-registry/pharos/service/console/lists"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/naming/health"
)

// instanceLine is a row in the console's instance table. It separates operator overrides from the
// values that the client registered.
type instanceLine struct {
	Namespace string           `json:"namespaceId"`
	Group     string           `json:"groupName"`
	Service   string           `json:"serviceName"`
	Cluster   string           `json:"clusterName"`
	IP        string           `json:"ip"`
	Port      uint16           `json:"port"`
	ID        *string          `json:"instanceId"`
	Healthy   bool             `json:"healthy"`
	Enabled   bool             `json:"enabled"`
	Kept      bool             `json:"kept,omitempty"` // disabled by a kept drain
	Weight    service.Double   `json:"weight"`
	Effective *float64         `json:"effectiveWeight,omitempty"` // weight sent to callers during a rollout
	Ephemeral bool             `json:"ephemeral"`
	Metadata  *naming.Metadata `json:"metadata"`
	Client    string           `json:"clientId"`
	Beat      int64            `json:"lastBeat"`
	Operator  operatorSet      `json:"operator"`
	Sent      sentValues       `json:"client"`
	May       string           `json:"may"`   // actions that the caller may perform
	Cause     string           `json:"cause"` // why the instance is unhealthy or unchecked
	Since     int64            `json:"since"` // when Cause began, in Unix milliseconds; 0 if unknown

	key naming.Key
}

// operatorSet indicates which values an operator has overridden.
type operatorSet struct {
	Weight   bool     `json:"weight"`
	Enabled  bool     `json:"enabled"`
	Metadata []string `json:"metadata" nullable:"true"`
}

// sentValues holds the values that the client registered, before overrides.
type sentValues struct {
	Weight   service.Double   `json:"weight"`
	Enabled  bool             `json:"enabled"`
	Metadata *naming.Metadata `json:"metadata"`
}

func newInstanceLine(k naming.Key, d *naming.Detail) instanceLine {
	in := d.Shown
	l := instanceLine{
		Namespace: k.Namespace, Group: k.Group, Service: k.Service, Cluster: in.Cluster, IP: in.IP, Port: in.Port, ID: dialect.InstanceID(in, k),
		Healthy: in.Healthy, Enabled: in.Enabled, Kept: in.Kept(), Weight: service.Double(in.Weight), Ephemeral: in.Ephemeral, Metadata: dialect.Metadata(in.Metadata),
		Client: d.ClientID, Beat: d.Heard, Operator: operatorSet{Metadata: []string{}},
		Sent: sentValues{service.Double(d.Sent.Weight), d.Sent.Enabled, dialect.Metadata(d.Sent.Metadata)}, key: k,
	}
	if o := d.Set; o != nil {
		l.Operator.Weight, l.Operator.Enabled = o.Weight != nil, o.Enabled != nil
		for _, p := range o.Metadata.Pairs() {
			l.Operator.Metadata = append(l.Operator.Metadata, p.Name)
		}
	}
	return l
}

func (h *handlers) listInstances(q *middleware.Request) (any, error) {
	f := form.Of(q)
	filter := f.InstanceFilter()
	pageNo, size := f.Page()
	o := f.Order("ip", "serviceName", "weight", "healthy", "enabled", "lastBeat", "clusterName")
	if f.Err != nil {
		return nil, f.Err
	}
	page, total := lists.InstancePage(h.Naming, q.Viewer(), &filter, rowRange(o, pageNo, size))
	lines := []instanceLine{}
	for _, p := range page {
		d := p.Detail()
		line := newInstanceLine(*p.Key, &d)
		line.Effective = h.Naming.View(*p.Key).Effective(naming.At{IP: line.IP, Port: line.Port, Cluster: line.Cluster})
		line.May = q.Rights(p.Key.Resource())
		lines = append(lines, line)
	}
	h.addCauses(q.Context(), lines)
	return dialect.NewPage(total, pageNo, size, lines), nil
}

// addCauses sets Cause and Since on instances that are unhealthy or unchecked.
func (h *handlers) addCauses(ctx context.Context, lines []instanceLine) {
	var (
		instances []health.Instance
		targets   []*instanceLine
	)
	for i := range lines {
		if l := &lines[i]; !l.Healthy || !l.Ephemeral {
			instances = append(instances, health.Instance{Key: l.key, At: naming.At{IP: l.IP, Port: l.Port, Cluster: l.Cluster}, Healthy: l.Healthy})
			targets = append(targets, l)
		}
	}
	for i, c := range h.Causes.Of(ctx, instances) {
		targets[i].Cause, targets[i].Since = c.Text, c.Since
	}
}

// failedInstance is an instance that could not be changed.
type failedInstance struct {
	bulk.Instance
	Error string `json:"error"`
}

// maxBatchInstances limits the number of instances in one batch request.
const maxBatchInstances = 1000

// changeInstances changes several instances immediately, without a bulk plan.
func (h *handlers) changeInstances(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ns, change, raw := f.Namespace(), parseInstanceChange(&f), f.FullText("instances")
	var chosen []bulk.Instance
	if f.Err == nil {
		if err := json.Unmarshal([]byte(raw), &chosen); err != nil {
			f.Keep(service.Errorf(service.BadParam, "instances must be a JSON array of instances").Because("not_json").At("instances"))
		}
	}
	if len(chosen) > maxBatchInstances {
		f.Keep(service.Errorf(service.TooLarge, "a batch is limited to %d instances", maxBatchInstances).
			Because("selection_too_large", "limit", maxBatchInstances).At("instances"))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	done, failed, who := 0, []failedInstance{}, form.Actor(q, nil)
	for _, c := range chosen {
		k := naming.Key{Namespace: ns, Group: cmp.Or(c.Group, naming.DefaultGroup), Service: c.Service}
		c.Cluster = cmp.Or(c.Cluster, naming.DefaultCluster)
		if err := h.Acts.Change(q.Context(), who, k, c, change); err != nil {
			if service.PlanOf(q.Context()).IsPreview() { // a preview has no list of failures
				return nil, err
			}
			failed = append(failed, failedInstance{c, service.Text(err)})
			continue
		}
		done++
	}
	return batchResult{Done: done, Failed: failed}, nil
}

type batchResult struct {
	Done   int              `json:"done"`
	Failed []failedInstance `json:"failed" nullable:"true"`
}

// parseInstanceChange parses the action and value parameters of a batch request.
func parseInstanceChange(f *form.Form) (c bulk.InstanceChange) {
	action, value := f.FullText("action"), f.Text("value")
	if f.Err != nil {
		return c
	}
	switch action {
	case "enable", "disable":
		on := action == "enable"
		c.Enabled = &on
	case "weight":
		w, err := strconv.ParseFloat(value, 64)
		if err != nil || w < 0 || w > naming.MaxWeight {
			f.Keep(service.Errorf(service.BadWeight, "value must be a weight between 0 and %.0f", naming.MaxWeight).
				Because("out_of_range", "min", 0, "max", naming.MaxWeight).At("value"))
		}
		c.Weight = &w
	case "metadata":
		c.Metadata = &value
	case "reset":
		c.Reset = true
	case "deregister":
		c.Deregister = true
	default:
		f.Keep(service.Errorf(service.BadParam, "action must be enable, disable, weight, metadata, reset or deregister").Because("not_a_choice").At("action"))
	}
	return c
}
