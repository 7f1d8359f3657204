package reliability

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
)

func (h *handlers) listAlarms(q *middleware.Request) (any, error) {
	f := form.Of(q)
	ended, language := f.Strict("ended"), f.Optional("language", "en")
	f.Keep(alarm.CheckLanguage(language))
	var subject service.Subject
	if f.Text("serviceName") != "" {
		k := f.ServiceKey()
		subject = service.Subject{Kind: "service", Namespace: k.Namespace, Group: k.Group, Name: k.Service}
	}
	pageNo, size := f.Page()
	if f.Err != nil {
		return nil, f.Err
	}
	all := h.Alarms.List(ended, language, q.Viewer())
	if subject.Name != "" {
		all = slices.DeleteFunc(all, func(x alarm.View) bool { return x.Subject != subject })
	}
	from, to := dialect.Window(len(all), pageNo, size)
	h.Alarms.Explain(q.Context(), all[from:to], language, q.Viewer())
	return dialect.NewPage(len(all), pageNo, size, all[from:to]), nil
}

type causeView struct {
	PossibleCause *alarm.PossibleCause `json:"possibleCause,omitempty"`
}

func (h *handlers) serviceCause(q *middleware.Request) (any, error) {
	f := form.Of(q)
	k, language := f.ServiceKey(), f.Optional("language", "en")
	f.Keep(alarm.CheckLanguage(language))
	if f.Err != nil {
		return nil, f.Err
	}
	return causeView{h.Alarms.ServiceCause(q.Context(), k, language, q.Viewer())}, nil
}

func (h *handlers) listReceivers(*middleware.Request) (any, error) { return h.Alarms.Receivers(), nil }

func (h *handlers) saveReceiver(q *middleware.Request) (any, error) {
	text := func(name string) string { return strings.TrimSpace(q.Params.Get(name)) }
	list := func(name string) (all []string) {
		for item := range strings.SplitSeq(text(name), ",") {
			item = strings.TrimSpace(item)
			if item != "" {
				all = append(all, item)
			}
		}
		return all
	}
	subscription, f := alarm.SubscriptionUpdate{By: q.Viewer()}, form.Of(q)
	if _, given := q.Params.Lookup("changes"); given {
		subscription.Changes = new(list("changes"))
	}
	if _, given := q.Params.Lookup("timeZone"); given {
		subscription.TimeZone = new(text("timeZone"))
	}
	omitted := func(name string) bool { return f.OrNil(name) == nil }
	subscription.Omitted = alarm.OmittedFields{
		Type: omitted("type"), Language: omitted("language"), Conditions: omitted("conditions"), Namespaces: omitted("namespaces"), Teams: omitted("teams"),
		Secret: omitted("secret"), User: omitted("user"), From: omitted("from"), To: omitted("to"),
	}
	if text("alarms") != "" {
		subscription.Alarms = new(f.Strict("alarms"))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	err := h.Alarms.UpdateReceiver(q.Context(), alarm.Receiver{
		Name: text("name"), Language: cmp.Or(text("language"), "en"), Conditions: list("conditions"), Namespaces: list("namespaces"), Teams: list("teams"),
		Type: text("type"), URL: text("secretUrl"), Secret: q.Params.Get("secret"), User: text("user"), From: text("from"), To: list("to"),
	}, subscription)
	if err == nil {
		q.Warn(h.Doctor.ReferenceWarning(q.Context(), "receiver", text("name"), q.Viewer()))
	}
	return true, err
}

func (h *handlers) removeReceiver(q *middleware.Request) (any, error) {
	return true, h.Alarms.RemoveReceiver(q.Context(), q.Params.Get("name"))
}

func (h *handlers) testReceiver(q *middleware.Request) (any, error) {
	return h.Alarms.Test(q.Context(), q.Params.Get("name"))
}

func (h *handlers) listSilences(q *middleware.Request) (any, error) {
	who := q.Viewer()
	return slices.DeleteFunc(h.Alarms.Silences(), func(x *alarm.Silence) bool { return x.Allows(who) != nil }), nil
}

func (h *handlers) addSilence(q *middleware.Request) (any, error) {
	f := form.Of(q)
	x := alarm.Silence{
		Condition: f.Optional("condition", ""), Namespace: f.Optional("namespaceId", ""), Group: f.Optional("groupName", ""), Name: f.Optional("name", ""),
		Comment: f.Optional("comment", ""), Author: q.User,
	}
	if err := x.Allows(q.Viewer()); err != nil {
		return nil, err
	}
	length, err := time.ParseDuration(f.Optional("duration", ""))
	if err != nil {
		return nil, service.Errorf(service.BadParam, "invalid duration; use a value such as 30m or 2h").
			Because("format", "example", "30m, 2h").At("duration")
	}
	added, err := h.Alarms.AddSilence(q.Context(), x, length)
	if err == nil {
		q.Warn(h.Doctor.ReferenceWarning(q.Context(), "silence", added.ID, q.Viewer()))
	}
	return added, err
}

func (h *handlers) removeSilence(q *middleware.Request) (any, error) {
	return true, h.Alarms.EndSilence(q.Context(), q.Viewer(), q.Params.Get("id"))
}

// conditionLine describes an alarm type that users can select.
type conditionLine struct {
	ID       string  `json:"id"`
	Title    string  `json:"title"`
	Severity string  `json:"severity" enum:"error,note,warning"`
	Seconds  float64 `json:"forSeconds"`
}

func listConditions(q *middleware.Request) (any, error) {
	language := cmp.Or(q.Params.Get("language"), "en")
	if err := alarm.CheckLanguage(language); err != nil {
		return nil, err
	}
	all := []conditionLine{}
	for _, c := range alarm.Table() {
		all = append(all, conditionLine{c.ID, c.Title.In(language), c.Severity, c.For.Seconds()})
	}
	return all, nil
}
