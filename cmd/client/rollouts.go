package client

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

const (
	rolloutPath = "/v3/admin/governance/split"
	betaName    = "beta" // Nacos gray name used for a config rollout
)

// ServiceRollout describes how a service's traffic is divided among its instances.
type ServiceRollout struct {
	Group    string `json:"groupName"`
	Service  string `json:"serviceName"`
	State    string `json:"state"` // none, rising (ramping up), steady, held (paused), all or back (rolled back)
	Revision int64  `json:"revision"`
	Rollout  struct {
		Instances string  `json:"instances"` // selector for the canary instances
		Share     float64 `json:"share"`     // percentage of traffic sent to the canary instances
		Guard     string  `json:"guard,omitempty"`
		Rise      struct {
			Target float64 `json:"target"` // percentage at which the ramp-up ends
		} `json:"rise,omitzero"`
		Stopped struct {
			Reason string `json:"reason,omitempty"` // why the guard stopped the rollout
		} `json:"stopped,omitzero"`
	} `json:"split,omitzero"`
	Instances []InstanceShare `json:"instances,omitempty"`
	Callers   struct {
		Groups []struct {
			App     string `json:"app"`
			Weights string `json:"weights"` // how these callers treat weights: ignored, optional or unknown
			Count   int    `json:"count"`
		} `json:"groups"`
		SilentNodes int `json:"silentNodes,omitempty"` // number of nodes that did not respond
	} `json:"callers,omitzero"`
	Warnings []service.Warning `json:"warnings,omitempty"`
}

// InstanceShare is an instance with its percentage of the traffic.
type InstanceShare struct {
	IP     string  `json:"ip"`
	Port   int     `json:"port"`
	Chosen bool    `json:"chosen"` // selected as a canary instance
	Share  float64 `json:"share"`
}

// RolloutChange starts or updates a service rollout. Empty string fields leave the current values
// unchanged.
type RolloutChange struct {
	Instances, Guard string
	Share            float64
	Seconds          int   // ramp-up duration in seconds
	Force            bool  // accept an Instances selector that matches nothing yet
	Revision         int64 // expected current revision
	Health           HealthCheck
}

func (c RolloutChange) addTo(params url.Values) url.Values {
	for name, v := range map[string]string{"instances": c.Instances, "guard": c.Guard} {
		if v != "" {
			params.Set(name, v)
		}
	}
	params.Set("share", strconv.FormatFloat(c.Share, 'f', -1, 64))
	params.Set("seconds", strconv.Itoa(c.Seconds))
	params.Set("force", strconv.FormatBool(c.Force))
	params.Set("revision", strconv.FormatInt(c.Revision, 10))
	return c.Health.addTo(params)
}

// HealthCheck is the HTTP path that a guard polls. Nil fields leave the current values unchanged.
type HealthCheck struct {
	Path *string
	Port *uint // 0 means the port of each instance
}

func (h HealthCheck) addTo(params url.Values) url.Values {
	if h.Path != nil {
		params.Set("healthPath", *h.Path)
	}
	if h.Port != nil {
		params.Set("healthPort", strconv.FormatUint(uint64(*h.Port), 10))
	}
	return params
}

// configStatus is the state of a config's rollout, and the health of the config's clients.
type configStatus struct {
	// State is none, steady, failing, held (paused) or back (rolled back).
	State string `json:"state,omitempty"`
	Guard struct {
		Action     string `json:"action"`
		HealthPath string `json:"healthPath,omitempty"`
		HealthPort int    `json:"healthPort,omitempty"`
		Stopped    struct {
			Addresses string `json:"addresses"` // of the canaries that failed
			At        int64  `json:"at"`
			Fault     string `json:"fault,omitempty"` // of the first canary that failed
			PathError string `json:"pathError,omitempty"`
		} `json:"stopped,omitzero"`
	} `json:"guard,omitzero"`
	Health struct {
		Instances []struct {
			IP        string `json:"ip"`
			Port      int    `json:"port,omitempty"`
			Service   string `json:"serviceName,omitempty"`
			Canary    bool   `json:"canary"`
			State     string `json:"state"` // healthy, failed, starting, stopped or unguarded
			Reason    string `json:"reason,omitempty"`
			PathError string `json:"pathError,omitempty"`
		} `json:"instances"`
	} `json:"health,omitzero"`
	// Evidence holds the verdict from the response's "health" object. Its fields are not in Health,
	// because that would change a released type.
	Evidence rolloutVerdict `json:"evidence,omitzero"`
	// Progress describes the current or last rollout, if it is automatic.
	Progress struct {
		State        string    `json:"state"` // running, waiting, paused, promoted or rolledBack
		MD5          string    `json:"md5"`
		Seconds      int       `json:"seconds"`
		StageSeconds float64   `json:"stageSeconds"`
		Stages       []float64 `json:"stages"` // percentages; 0 is one canary in each service
		Share        float64   `json:"share"`
		rolloutCause
	} `json:"progress,omitzero"`
	Recovery struct {
		Addresses string `json:"addresses"`        // of the canaries that have not recovered from a rollback
		Repair    string `json:"repair,omitempty"` // sent or impossible
	} `json:"recovery,omitzero"`
	// Warnings has the problems that the health of the clients does not show.
	Warnings []service.Warning `json:"warnings,omitempty"`
}

type rolloutVerdict struct {
	Verdict string `json:"verdict,omitempty"` // healthy, failing or unknown
	rolloutCause
}

// rolloutCause explains a verdict, or why an automatic rollout does not advance.
type rolloutCause struct {
	Reason    string `json:"reason,omitempty"`
	Addresses string `json:"addresses,omitempty"`
	Message   string `json:"message,omitempty"`
}

// ConfigRollout is a canary release of new config content to some of the config's listeners.
type ConfigRollout struct {
	ConfigKey
	configStatus

	Name    string            `json:"name"`      // "" if the config has no rollout
	To      []string          `json:"addresses"` // targets: client addresses and match terms
	MD5     string            `json:"md5"`
	Total   int               `json:"total"`  // number of listeners
	Chosen  int               `json:"chosen"` // number of listeners that the rollout selects
	Have    int               `json:"have"`   // number of listeners that hold the canary content
	Clients []RolloutListener `json:"clients,omitempty"`
	Partial bool              `json:"partial,omitempty"` // Clients is truncated, or a node did not respond
}

// RolloutListener is a config listener, with the version that it should receive and the version
// that it holds.
type RolloutListener struct {
	IP   string `json:"ip"`
	App  string `json:"app"`
	Gets string `json:"gets"` // canary version that it should receive; empty for the main version
	Has  string `json:"has"`  // canary version that it holds; empty for the main version
	MD5  string `json:"md5"`  // digest of the content that it holds; empty if it has none

	Account string `json:"account,omitempty"` // the user or token that it logs in with

	// State is "current", "gray" (has a canary version), "behind" (outdated) or "missing" (no such config).
	State string `json:"state,omitempty"`
}

// listenerReport is the config listener data collected from all nodes.
type listenerReport struct {
	configStatus

	Rollouts         []ConfigRollout
	Clients, Matched []RolloutListener
	Count, Total     int
	Truncated        bool
	Nodes            []struct{ OK bool }
}

// UnmarshalJSON implements json.Unmarshaler. It decodes the "health" object a second time, into r.Evidence.
func (r *listenerReport) UnmarshalJSON(data []byte) error {
	type plain listenerReport
	return cmp.Or(json.Unmarshal(data, (*plain)(r)), json.Unmarshal(data, &struct{ Health *rolloutVerdict }{&r.Evidence}))
}

func (r *listenerReport) isPartial() bool {
	return r.Truncated || slices.Contains(r.Nodes, struct{ OK bool }{OK: false})
}

func (r *listenerReport) betaRollouts() []ConfigRollout {
	return slices.DeleteFunc(r.Rollouts, func(x ConfigRollout) bool { return x.Name != betaName })
}

// Rollouts provides the service and config rollout calls.
type Rollouts struct {
	c       *Client
	guard   string
	health  HealthCheck
	seconds int
}

// Rollouts returns the rollout API.
func (c *Client) Rollouts() Rollouts { return Rollouts{c: c} }

// WithGuard returns a copy of r that also sets the guard when it starts or changes a config rollout.
// action is none, hold or back, or empty to leave it unchanged.
func (r Rollouts) WithGuard(action string, health HealthCheck) Rollouts {
	return Rollouts{r.c, action, health, r.seconds}
}

// WithDuration returns a copy of r that makes a config rollout automatic when it starts or changes it: the
// server adds a canary in each service, widens the rollout over the given seconds, and promotes it. With 0,
// the rollout is manual.
func (r Rollouts) WithDuration(seconds int) Rollouts {
	return Rollouts{r.c, r.guard, r.health, seconds}
}

// Services lists a namespace's service rollouts, omitting instances and callers.
func (r Rollouts) Services(ctx context.Context, namespace string) ([]ServiceRollout, error) {
	list, err := listAll[ServiceRollout](ctx, r.c, rolloutPath+"/list", url.Values{"namespaceId": {namespace}})
	return slices.DeleteFunc(list, func(x ServiceRollout) bool { return x.Rollout.Instances == "" }), err
}

// Service returns a service's traffic distribution, even if it has no rollout.
func (r Rollouts) Service(ctx context.Context, k ServiceKey) (ServiceRollout, error) {
	return Do[ServiceRollout](ctx, r.c, http.MethodGet, rolloutPath, k.params())
}

// PreviewService returns the traffic distribution that a change would produce.
func (r Rollouts) PreviewService(ctx context.Context, k ServiceKey, x RolloutChange) (ServiceRollout, error) {
	return Do[ServiceRollout](ctx, r.c, http.MethodGet, rolloutPath+"/preview", x.addTo(k.params()))
}

// SetService starts or changes the rollout of a service.
func (r Rollouts) SetService(ctx context.Context, k ServiceKey, x RolloutChange, consent Consent) error {
	return r.c.write(ctx, http.MethodPut, rolloutPath, consent.addTo(x.addTo(k.params())))
}

// StopService stops a service rollout. verb is "hold" (pause), "back" (roll back) or "end". force
// applies only to "end".
func (r Rollouts) StopService(ctx context.Context, k ServiceKey, verb string, force bool, consent Consent) error {
	params := consent.addTo(k.params())
	if verb != "end" {
		return r.c.write(ctx, http.MethodPost, rolloutPath+"/"+verb, params)
	}
	params.Set("force", strconv.FormatBool(force))
	return r.c.write(ctx, http.MethodDelete, rolloutPath, params)
}

// Configs lists a namespace's config rollouts, omitting their clients. partial is true if the list
// is truncated or a node did not respond.
func (r Rollouts) Configs(ctx context.Context, namespace string) (list []ConfigRollout, partial bool, err error) {
	if namespace == "" { // this endpoint treats "" as all namespaces
		namespace = "public"
	}
	g, err := Do[listenerReport](ctx, r.c, http.MethodGet, extPath+"/config/rollouts", url.Values{"namespaceId": {namespace}})
	return g.betaRollouts(), g.isPartial(), err
}

// Config returns a config's rollout and listeners. The listeners are returned even if there is no
// rollout.
func (r Rollouts) Config(ctx context.Context, k ConfigKey) (ConfigRollout, error) {
	g, err := Do[listenerReport](ctx, r.c, http.MethodGet, extPath+"/config/rollout", k.params())
	noRollout := ConfigRollout{ConfigKey: k, To: []string{}, Total: len(g.Clients)}
	x := append(g.betaRollouts(), noRollout)[0] // the config's rollout if it has one, and otherwise noRollout
	x.Clients = g.Clients
	x.Partial = g.isPartial()
	x.configStatus = g.configStatus
	return x, err
}

// PreviewConfig previews a rollout to the given targets. The result lists only the matching
// clients.
func (r Rollouts) PreviewConfig(ctx context.Context, k ConfigKey, to []string) (ConfigRollout, error) {
	params := r.WithDuration(0).targetParams(k, to)
	params.Set("kind", "ip")
	g, err := Do[listenerReport](ctx, r.c, http.MethodPost, extPath+"/config/gray/preview", params)
	return ConfigRollout{ConfigKey: k, Name: betaName, To: to, Total: g.Total, Chosen: g.Count, Clients: g.Matched, Partial: g.isPartial()}, err
}

func (r Rollouts) targetParams(k ConfigKey, to []string) url.Values {
	params := k.params()
	if r.seconds != 0 {
		to = append([]string{"count:auto"}, to...) // asks for a canary in each service
		params.Set("seconds", strconv.Itoa(r.seconds))
	}
	params.Set("betaIps", strings.Join(to, ","))
	if r.guard != "" {
		params.Set("guard", r.guard)
	}
	return r.health.addTo(params)
}

// StartConfig starts a rollout of content to the given targets. The config must still have the MD5
// of base, and must have no rollout.
func (r Rollouts) StartConfig(ctx context.Context, base *Config, content string, to []string, consent Consent) error {
	params := consent.addTo(r.targetParams(base.ConfigKey, to))
	params.Set("content", content)
	params.Set("expect", Absent)
	params.Set("baseMd5", base.MD5)
	return r.c.write(ctx, http.MethodPost, extPath+"/config/publish", params)
}

// UpdateConfig replaces a rollout's content and targets, provided that its content has not changed
// since it was read.
func (r Rollouts) UpdateConfig(ctx context.Context, rollout ConfigRollout, content string, to []string, consent Consent) error {
	params := consent.addTo(r.targetParams(rollout.ConfigKey, to))
	params.Set("content", content)
	params.Set("expect", rollout.MD5)
	return r.c.write(ctx, http.MethodPost, extPath+"/config/publish", params)
}

// IncreaseConfigRollout replaces a rollout's targets, provided that the rollout has not changed since it was
// read.
func (r Rollouts) IncreaseConfigRollout(ctx context.Context, rollout ConfigRollout, to []string, consent Consent) error {
	params := consent.addTo(r.targetParams(rollout.ConfigKey, to))
	params.Set("expectGray", rollout.MD5)
	params.Set("expectBetaIps", strings.Join(rollout.To, ","))
	return r.c.write(ctx, http.MethodPost, extPath+"/config/gray/widen", params)
}

// PromoteConfig makes a rollout's content the main version, provided that neither the main version
// (base) nor the rollout's content has changed since they were read.
func (r Rollouts) PromoteConfig(ctx context.Context, base *Config, rollout ConfigRollout, consent Consent) error {
	params := consent.addTo(rollout.params())
	params.Set("name", betaName)
	params.Set("expect", base.MD5)
	params.Set("expectGray", rollout.MD5)
	return r.c.write(ctx, http.MethodPost, extPath+"/config/gray/promote", params)
}

// RollBackConfig removes the rollout of a config.
func (r Rollouts) RollBackConfig(ctx context.Context, k ConfigKey, consent Consent) error {
	params := consent.addTo(k.params())
	params.Set("name", betaName)
	return r.c.write(ctx, http.MethodDelete, extPath+"/config/gray", params)
}

// HaltConfig pauses the automatic rollout of a config, or stops waiting for the canaries of a rollback to
// recover. It has no dry run, and needs no approval.
func (r Rollouts) HaltConfig(ctx context.Context, k ConfigKey, consent Consent) error {
	return r.c.write(ctx, http.MethodPost, extPath+"/config/rollout/halt", consent.addTo(k.params()))
}
