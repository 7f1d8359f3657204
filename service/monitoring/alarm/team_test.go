package alarm_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/monitoring/notify"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestPendingChangeRequestIsNotifiedOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := newFixture(t)
		l.stop()
		decided := time.Now().Add(time.Minute)
		l.source = func() []alarm.Finding {
			if time.Now().After(decided) {
				return nil
			}
			return []alarm.Finding{alarm.Found(alarm.ChangeRequestWaiting, service.Subject{Kind: "draft", Namespace: "prod", Name: "d1"})}
		}
		l.configure = func(o *alarm.Options) {
			o.Console = "https://pharos.test/nacos/"
			o.Writes = func(role string, r auth.Resource) bool { return role == r.Namespace }
			o.Send = func(_ context.Context, to *notify.Target, m notify.Message) error {
				l.add(message{Title: to.URL, Alarms: m.Alarms.([]alarm.View)})
				return nil
			}
		}
		l.start()
		st.Must(t, l.alarms.RemoveReceiver(t.Context(), "ops"))
		for _, r := range []alarm.Receiver{
			{Name: "told-team", Teams: []string{"dev", "prod"}},
			{Name: "told-namespace", Namespaces: []string{"prod"}},
			{Name: "other-team", Teams: []string{"dev"}},
			{Name: "other-namespace", Namespaces: []string{"dev"}},
		} {
			r.Language, r.Target = "en", notify.Target{Type: notify.Webhook, URL: "http://127.0.0.1/" + r.Name[:4]}
			st.Must(t, l.alarms.SaveReceiver(t.Context(), r))
		}
		for _, m := range l.expect(t, 30*time.Second, "firing draft_waiting d1", "firing draft_waiting d1") {
			st.Equal(t, "receiver and link", m.Title+" "+m.Alarms[0].Link, "http://127.0.0.1/told https://pharos.test/nacos/#/ns/prod/drafts/d1")
		}
		l.expect(t, 10*time.Minute)
		st.Equal(t, "firing after the decision", len(l.alarms.List(false, "en", unrestricted)), 0)
	})
}
