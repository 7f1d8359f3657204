package alarm

import (
	"context"
	"errors"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/service/monitoring/notify"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

func TestRejectedContentBlocksNothingElse(t *testing.T) {
	var changes []Change
	for _, name := range []string{"a.yml", "b.yml", "c.yml", "d.yml"} {
		changes = append(changes, Change{Count: 1, Note: "why", Link: "/changes", Subjects: []ChangeSubject{{Kind: "config", Name: name}}})
	}
	for _, c := range []struct {
		forbidden, want string
		failure         error
		done, failed    bool
	}{
		{"why", "a.yml http b.yml http c.yml http d.yml http", notify.ErrContent, true, false},
		{"http", "a.yml b.yml c.yml d.yml", notify.ErrContent, true, false},
		{"c.yml", "a.yml b.yml d.yml 1 of 4", notify.ErrContent, true, true},
		{"", "", notify.ErrContent, false, true},
		{"why", "", errors.New("rate limit"), false, true},
	} {
		var got []string
		x := transmission{receiver: &Receiver{}, s: &Service{o: Options{Send: func(_ context.Context, _ *notify.Target, m notify.Message) error {
			if strings.Contains(m.Text, c.forbidden) {
				return c.failure
			}
			got = append(got, regexp.MustCompile(`\w\.yml|http|\d of \d`).FindAllString(m.Text, -1)...)
			return nil
		}}}}
		transmit(t.Context(), &x, composer{zone: time.UTC, console: "http://console", limit: 1900}, changes, composer.changeMessage)
		st.Equal(t, "without "+c.forbidden, []any{strings.Join(got, " "), x.done, x.err != nil, x.requests <= maxRequests+1}, []any{c.want, c.done, c.failed, true})
	}
}
