package registry

import (
	"cmp"
	"encoding/json"
	"net/http"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/operations/admin"
)

// operatorHandlers serves the status, metrics and switches of service discovery.
type operatorHandlers struct{ Deps }

func (h *operatorHandlers) getPushStats(q *middleware.Request) (any, error) {
	f := form.Of(q)
	detail, reset := f.Flag("detail", false), f.Flag("reset", false)
	if f.Err != nil {
		return nil, f.Err
	}
	n := h.Pushes.Read(reset)
	out := map[string]any{"succeed": n.Total - n.Failed, "total": n.Total, "ratio": 0, "reset": reset}
	if n.Total > 0 {
		out["ratio"] = service.Float(float32(n.Total-n.Failed) / float32(n.Total))
	}
	if detail {
		out["detail"] = map[string]int64{"avgPushCost": int64(n.AvgCostMillis()), "maxPushCost": int64(n.MaxCostMillis())}
	}
	return out, nil
}

func (h *operatorHandlers) getSwitches(*middleware.Request) (any, error) {
	return h.Naming.Switches(), nil
}

func (h *operatorHandlers) setSwitch(q *middleware.Request) (any, error) {
	f := form.Of(q)
	entry, value, debug := f.Declared("entry", "String"), f.Declared("value", "String"), f.Flag("debug", false)
	if f.Err != nil {
		return nil, f.Err
	}
	return okV1(q, h.Naming.SetSwitch(q.Context(), entry, value, debug))
}

// namingMetric holds the server status and registry counts. Fields that were not requested are
// omitted.
type namingMetric struct {
	Status      string   `json:"status"`
	Services    *int     `json:"serviceCount,omitempty"`
	Instances   *int     `json:"instanceCount,omitempty"`
	Subscribers *int     `json:"subscribeCount,omitempty"`
	OwnedIPs    *int     `json:"responsibleInstanceCount,omitempty"` // instances that this node owns; v1 only
	Clients     *int     `json:"clientCount,omitempty"`
	Connected   *int     `json:"connectionBasedClientCount,omitempty"`
	Ephemeral   *int     `json:"ephemeralIpPortClientCount,omitempty"`
	Persistent  *int     `json:"persistentIpPortClientCount,omitempty"`
	Owned       *int     `json:"responsibleClientCount,omitempty"`
	CPU         *float64 `json:"cpu,omitempty"`
	Load        *float64 `json:"load,omitempty"`
	Memory      *float64 `json:"mem,omitempty"`
}

func (h *operatorHandlers) metricsOf(onlyStatus bool) namingMetric {
	m := namingMetric{Status: h.Naming.Status()}
	if onlyStatus {
		return m
	}
	n, load := h.Naming.Counts(), h.Nodes.Busy()
	m.Services, m.Instances, m.Subscribers = &n.Services, &n.Instances, &n.Subscribers
	m.Clients, m.Connected, m.Ephemeral, m.Persistent = &n.Clients, &n.Connected, &n.Ephemeral, &n.Persistent
	m.Owned, m.OwnedIPs = &n.Owned, &n.OwnedInstances
	mem := h.Ops.Memory()
	cpu, avg := load.Numbers()
	m.CPU, m.Load, m.Memory = &cpu, &avg, &mem
	return m
}

func (h *operatorHandlers) metrics(q *middleware.Request) (any, error) {
	f := form.Of(q)
	only := f.Flag("onlyStatus", true)
	if f.Err != nil {
		return nil, f.Err
	}
	return h.metricsOf(only), nil
}

func (h *operatorHandlers) metricsV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	only := f.Flag("onlyStatus", true)
	if f.Err != nil {
		return nil, f.Err
	}
	m := h.metricsOf(only)
	m.OwnedIPs = nil
	return m, nil
}

func (h *operatorHandlers) metricsV3(q *middleware.Request) (any, error) {
	f := form.Of(q)
	m := h.metricsOf(f.Flag("onlyStatus", true))
	m.OwnedIPs, m.CPU, m.Load, m.Memory = nil, nil, nil, nil
	return m, f.Err
}

// listServers lists the nodes in the format that Nacos used before 2.2. nacos-operator calls it
// without authentication.
func (h *operatorHandlers) listServers(q *middleware.Request) (any, error) {
	f := form.Of(q)
	healthy := f.Flag("healthy", false)
	all := slices.DeleteFunc(h.Ops.Members(""), func(m admin.Member) bool { return healthy && m.State != admin.Up })
	groups := h.Ops.Self().ExtendInfo.RaftMetaData.Groups
	groups["naming_persistent_service"] = groups["naming_persistent_service_v2"] // nacos-operator reads the leader from this group
	for i := range all {
		all[i].ExtendInfo.RaftMetaData.Groups = groups
	}
	return map[string]any{"servers": all}, f.Err
}

// getOwner returns the node that owns a client's address.
func (h *operatorHandlers) getOwner(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ip, port := f.Declared("ip", "String"), f.Declared("port", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	return map[string]string{"responsibleServer": h.Owner(ip + ":" + port)}, nil
}

func (h *operatorHandlers) setLogLevel(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name, level := f.Declared("logName", "String"), f.Declared("logLevel", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	h.Ops.SetLogLevel(name, level)
	return okV1(q, nil)
}

// setSwitchV2 sets a naming switch. Unlike v1, it reports an invalid value as an internal server
// error.
func (h *operatorHandlers) setSwitchV2(q *middleware.Request) (any, error) {
	f := form.Of(q)
	debug := f.Flag("debug", false)
	entry, value := f.Field("entry", "String"), f.Field("value", "String")
	if f.Err != nil {
		return nil, f.Err
	}
	err := h.Naming.SetSwitch(q.Context(), entry, value, debug)
	if service.CodeOf(err) == service.BadParam {
		err = service.Errorf(service.Internal, "%s", err.Error())
	}
	return okV2(err)
}

func (h *operatorHandlers) healthServer(*middleware.Request) (any, error) {
	n := h.Naming.Counts().Services
	return map[string]string{"msg": "Hello! I am Nacos-Naming and healthy! total services: " + strconv.Itoa(n) + ", local port:" + strconv.Itoa(h.Ops.Port())}, nil
}

// checkersJSON lists the Nacos health checker types with their default fields. Clients compare this
// value, so it omits Pharos's own checker types.
const checkersJSON = `{"TCP":{},"HTTP":{"path":"","headers":"","expectedResponseCode":200},"MYSQL":{"user":null,"pwd":null,"cmd":null},"NONE":{}}`

func healthCheckers(*middleware.Request) (any, error) {
	return middleware.Raw{Status: http.StatusOK, ContentType: middleware.JSON, Body: []byte(checkersJSON)}, nil
}

func healthCheckersV3(*middleware.Request) (any, error) { return json.RawMessage(checkersJSON), nil }

// switchLine is a naming switch and its current value.
type switchLine struct {
	Name  string `json:"name"`
	Value any    `json:"value"`
}

func (h *operatorHandlers) listSwitches(*middleware.Request) (any, error) {
	return h.switchLines(), nil
}

// getSwitchesV3 returns the naming switches, five of which have different names in v3.
func (h *operatorHandlers) getSwitchesV3(*middleware.Request) (any, error) {
	renamed := map[string]string{
		"pushGoVersion": "pushVersionOfGo", "pushJavaVersion": "pushVersionOfJava", "pushPythonVersion": "pushVersionOfPython",
		"pushCVersion": "pushVersionOfC", "pushCSharpVersion": "pushVersionOfCsharp",
	}
	out := map[string]any{}
	for _, l := range h.switchLines() {
		out[cmp.Or(renamed[l.Name], l.Name)] = l.Value
	}
	return out, nil
}

func (h *operatorHandlers) switchLines() []switchLine {
	v := reflect.ValueOf(h.Naming.Switches()).Elem()
	lines := make([]switchLine, 0, v.NumField())
	for i := range v.NumField() {
		name, _, _ := strings.Cut(v.Type().Field(i).Tag.Get("json"), ",")
		if name != "" {
			lines = append(lines, switchLine{name, v.Field(i).Interface()})
		}
	}
	return lines
}

func (h *operatorHandlers) setListedSwitch(q *middleware.Request) (any, error) {
	f := form.Of(q)
	name, value := f.FullText("name"), f.Text("value")
	if f.Err != nil {
		return nil, f.Err
	}
	return true, h.Naming.SetSwitch(q.Context(), name, value, f.Bool("debug", false))
}
