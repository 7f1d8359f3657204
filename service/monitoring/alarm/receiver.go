package alarm

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/monitoring/notify"
)

const (
	maxReceivers    = 50
	maxFilterItems  = 50
	maxStringLength = 512
)

// Receiver is a notification target with filters for alarms and changes. An empty Conditions,
// Namespaces or Teams filter matches everything.
type Receiver struct {
	Name string `json:"name"`
	notify.Target

	Language   string   `json:"language"`
	Conditions []string `json:"conditions,omitempty"`
	Namespaces []string `json:"namespaces,omitempty"`
	Teams      []string `json:"teams,omitempty"` // teams named in catalog entries, or roles

	// UpdateReceiver sets the following fields from its SubscriptionUpdate.
	TimeZone     string          `json:"timeZone,omitempty"` // IANA name of the zone for times in the text; "" means UTC
	NoAlarms     bool            `json:"noAlarms,omitempty"`
	Changes      []string        `json:"changes,omitempty" enum:"access,alarms,approvals,configs,dns,instances,server,services,traffic"` // the subscribed ChangeKinds; empty means none
	ChangesStart json.RawMessage `json:"changesStart,omitempty"`                                                                         // position in the change history at which the subscription began
}

func (s *Service) matchesFilters(r *Receiver, a *Alarm) bool {
	in := func(filter []string, value string) bool { return len(filter) == 0 || slices.Contains(filter, value) }
	if a.Condition == ReceiverFailing && a.Subject.Name == r.Name { // a successful delivery would resolve the alarm that it reports
		return false
	}
	return !r.NoAlarms && in(r.Conditions, a.Condition) && in(r.Namespaces, a.Subject.Namespace) &&
		(len(r.Teams) == 0 || slices.ContainsFunc(r.Teams, func(team string) bool { return s.belongsToTeam(team, a) }))
}

func checkStrings(field string, all ...string) error {
	if len(all) > maxFilterItems {
		return service.Errorf(service.BadParam, "%s is limited to %d items", field, maxFilterItems).
			Because("too_many_items", "limit", maxFilterItems).At(field)
	}
	if slices.ContainsFunc(all, func(s string) bool {
		return len(s) > maxStringLength || !utf8.ValidString(s) || strings.ContainsAny(s, "\x00\r\n")
	}) {
		return service.Errorf(service.BadParam, "%s must be a single line of valid UTF-8, at most %d bytes long", field, maxStringLength).
			Because("single_line", "limit", maxStringLength).At(field)
	}
	return nil
}

func checkConditions(all ...string) error {
	if slices.ContainsFunc(all, func(c string) bool { return !slices.Contains(Conditions(), c) }) {
		return service.Errorf(service.BadParam, "unknown condition; valid conditions are %s", strings.Join(Conditions(), ", ")).
			Because("one_of", "values", strings.Join(Conditions(), ", ")).At("conditions")
	}
	return checkStrings("conditions", all...)
}

// CheckLanguage returns an error if alarms are not translated into language.
func CheckLanguage(language string) error {
	if language != "en" && language != "zh" {
		return service.Errorf(service.BadParam, "language must be en or zh").Because("one_of", "values", "en, zh").At("language")
	}
	return nil
}

func checkTimeZone(name *string) error {
	if name == nil {
		return nil
	}
	if len(*name) <= maxStringLength && *name != "Local" { // the local zone can differ between nodes
		if _, err := time.LoadLocation(*name); err == nil {
			return nil
		}
	}
	return service.Errorf(service.BadParam, "unknown time zone %q; use an IANA name, such as Asia/Shanghai or UTC", oneLine(*name)).
		Because("format", "example", "Asia/Shanghai, UTC").At("timeZone")
}

func (r *Receiver) checkFilters() error {
	if r.Name == "" {
		return service.Errorf(service.BadParam, "receiver name is required").Because("required").At("name")
	}
	return cmp.Or(
		checkStrings("name", r.Name), CheckLanguage(r.Language), checkConditions(r.Conditions...), checkStrings("namespaces", r.Namespaces...), checkStrings("teams", r.Teams...),
	)
}

// SaveReceiver creates or replaces a receiver, and preserves its change subscription. If r has no
// URL and the type is unchanged, the stored URL is retained, as is the stored secret unless r has
// one. A stored secret is never sent to a new URL.
func (s *Service) SaveReceiver(ctx context.Context, r Receiver) error {
	return s.UpdateReceiver(ctx, r, SubscriptionUpdate{})
}

// UpdateReceiver creates or replaces a receiver, and applies u to its subscriptions. If r has no
// URL and the type is unchanged, the stored URL is retained, as is the stored secret unless r has
// one.
func (s *Service) UpdateReceiver(ctx context.Context, r Receiver, u SubscriptionUpdate) error {
	if err := cmp.Or(r.checkFilters(), checkTimeZone(u.TimeZone)); err != nil {
		return err
	}
	start, err := u.startPosition(ctx, s.o.Changes)
	if err != nil {
		return err
	}
	return s.receivers.Update(ctx, r.Name, func(old *Receiver) (*Receiver, error) {
		next := r
		if err := u.Omitted.keep(&next, old); err != nil {
			return nil, err
		}
		if old != nil && r.URL == "" && next.Type == old.Type {
			next.URL, next.Secret = old.URL, cmp.Or(r.Secret, old.Secret)
		}
		err := u.apply(&next, old, start)
		return &next, cmp.Or(err, next.Check())
	})
}

// OmittedFields marks the fields of a receiver that an update leaves out.
type OmittedFields struct {
	Type, Language, Conditions, Namespaces, Teams, Secret, User, From, To bool
}

// keep copies the omitted fields from old, which may be nil. A secret is never sent to a new
// destination, so keep fails if the update would discard the secret without saying so.
func (o OmittedFields) keep(next, old *Receiver) error {
	if old == nil {
		return nil
	}
	keepIf(o.Type, &next.Type, old.Type)
	keepIf(o.Language, &next.Language, old.Language)
	keepIf(o.Conditions, &next.Conditions, old.Conditions)
	keepIf(o.Namespaces, &next.Namespaces, old.Namespaces)
	keepIf(o.Teams, &next.Teams, old.Teams)
	if next.Type != old.Type {
		return nil
	}
	keepIf(o.User, &next.User, old.User)
	keepIf(o.From, &next.From, old.From)
	keepIf(o.To, &next.To, old.To)
	keepIf(o.Secret && next.URL == old.URL, &next.Secret, old.Secret)
	if o.Secret && old.Secret != "" && next.URL != "" && next.URL != old.URL {
		return service.Errorf(service.BadParam, "changing the URL would discard the stored secret; set the secret again, or set an empty secret").Keyed("secret_discarded").
			At("secret")
	}
	return nil
}

func keepIf[T any](omitted bool, field *T, stored T) {
	if omitted {
		*field = stored
	}
}

// RemoveReceiver deletes a receiver.
func (s *Service) RemoveReceiver(ctx context.Context, name string) error {
	return s.receivers.Remove(ctx, name)
}

// ReceiverView is a receiver without its URL and secret.
type ReceiverView struct {
	Receiver

	Origin    string   `json:"origin"`
	HasSecret bool     `json:"hasSecret"`
	Last      Delivery `json:"lastDelivery,omitzero"`
}

// Receivers returns all receivers, sorted by name.
func (s *Service) Receivers() []ReceiverView {
	s.mu.Lock()
	defer s.mu.Unlock()
	all := []ReceiverView{}
	for _, r := range s.receivers.All() {
		v := ReceiverView{*r, r.Origin(), r.Secret != "", s.deliveries[r.Name]}
		if d := s.changeDeliveries[r.Name]; d.At > v.Last.At {
			v.Last = d
		}
		v.URL, v.Secret, v.ChangesStart = "", "", nil
		all = append(all, v)
	}
	return all
}

// Test sends a test notification to a receiver from this node. It returns after the other nodes have
// recorded the result, so that any node lists it as the last delivery.
func (s *Service) Test(ctx context.Context, name string) (Delivery, error) {
	r := s.receivers.Get(name)
	if r == nil {
		return Delivery{}, service.Errorf(service.NotFound, "receiver not found").Because("missing")
	}
	c := s.composerFor(ctx, r)
	m := c.alarmMessage(nil)
	m.Title = c.choose("[Pharos] Test message", "[Pharos] 测试消息")
	d := s.recordAttempt(r, s.o.Send(ctx, &r.Target, m), true)
	// A node that does not respond gets the result in its next round.
	s.receiverTested.Others(ctx, map[string]Delivery{r.Name: d})
	return d, nil
}
