package config_test

import (
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	st "github.com/pharos-registry/pharos/service/servicetest"
)

// The scripts have the notation of promotionCases, and "!" is a rollback. The last rollback is undone
// twice, and the rollout is then promoted.
func TestUndoneRollbackKeepsLaterPublishes(t *testing.T) {
	const conflict = "conflict"
	for script, want := range map[string]string{
		"a b c, ~a b C, !":                   "a b C",
		"x b c, a b c, ~a b C, !":            "a b C",
		"a b c, ~a b C, A b c, !":            "A b C",
		"a b c, ~a b C, !, A b c":            "A b C",
		"a b c, ~a b C, A b c, !, A B c":     "A B C",
		"a b c, ~a b C, A b c, ~a b X, !":    "A b X",
		"a b c, ~a b C, A b c, ~A b C, !":    "A b C",
		"a b c, ~a b C, A b c, !, a b c":     "a b C",
		"a b c, ~a b C, A b c, !, ~a b C, !": "a b C",
		"a b c, ~a b C, a b X, !":            conflict,
		"a b c, ~a b C, !, a b X":            conflict,
		"~a, !":                              "a",
		"~a, b, !":                           conflict,
	} {
		t.Run(script, func(t *testing.T) {
			s := newServiceOn(t, openEmbeddedDB(t))
			var rollback config.Made
			for step := range strings.SplitSeq(script, ", ") {
				if step == "!" {
					rollback = config.Made{Group: app.Group, DataID: app.DataID, Gray: "beta", Before: s.MD5(app, "beta"), After: config.ExpectAbsent}
					st.Must(t, s.RemoveGray(t.Context(), app, "beta", rollback.Before, config.Author{}))
					continue
				}
				p := config.Publish{Key: app, Content: strings.ReplaceAll(strings.TrimPrefix(step, "~"), " ", "\n")}
				if step[0] == '~' {
					p.BetaIPs = "10.1.0.1"
				}
				publish(t, s, p)
			}
			err := s.Revert(t.Context(), app.Tenant, rollback, s.NewSecretGuard(config.SecretsUndecided), config.Author{})
			if want == conflict {
				st.Equal(t, "conflict and rollout", []any{service.Is(err, service.Conflict), s.MD5(app, "beta")}, []any{true, ""})
				return
			}
			st.Must(t, err)
			st.Must(t, s.Revert(t.Context(), app.Tenant, rollback, s.NewSecretGuard(config.SecretsUndecided), config.Author{}))
			_, err = s.Promote(t.Context(), app, "beta", "", config.ExpectAny, config.Author{})
			st.Must(t, err)
			got, err := s.Detail(t.Context(), app)
			st.Must(t, err)
			st.Equal(t, "content", strings.ReplaceAll(got.Content, "\n", " "), want)
		})
	}
}
