package config_test

import (
	"errors"
	"fmt"
	"testing"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/servicetest"
)

// The digests of "a" and "b".
const md5A, md5B = "0cc175b9c0f1b6a831c399e269772661", "92eb5ffee6ae2fec3ad71c777531578f"

// writeOutcome returns "ok" for a nil error, or the current content that a conflict error reports.
func writeOutcome(t *testing.T, err error) string {
	t.Helper()
	if e, ok := errors.AsType[*config.OvertakenError](err); ok {
		return "found " + e.Now.Content
	}
	servicetest.Must(t, err)
	return "ok"
}

func TestPublishExpecting(t *testing.T) {
	s := newService(t)
	for _, tag := range []string{"", "blue"} {
		for _, x := range []struct{ content, expect, want string }{
			{"x", md5A, "found "},
			{"a", config.ExpectAbsent, "ok"},
			{"x", config.ExpectAbsent, "found a"},
			{"x", md5B, "found a"},
			{"b", md5A, "ok"},
			{"x", md5A, "found b"},
			{"a", config.ExpectAny, "ok"},
		} {
			_, err := s.PublishExpecting(t.Context(), config.Publish{Key: app, Content: x.content, Tag: tag}, x.expect)
			servicetest.Equal(t, fmt.Sprint(tag, x), writeOutcome(t, err), x.want)
		}
	}
	servicetest.Equal(t, "stale removal", writeOutcome(t, s.RemoveExpecting(t.Context(), app, md5B, config.Author{})), "found a")
	servicetest.Must(t, s.RemoveExpecting(t.Context(), app, md5A, config.Author{}))
	servicetest.Equal(t, "removed", s.MD5(app, ""), "")
}

func TestPromote(t *testing.T) {
	s := newService(t)
	publish(t, s, config.Publish{Key: app, Content: "a"})
	publish(t, s, config.Publish{Key: app, Content: "b", BetaIPs: "10.1.0.1"})
	for _, x := range []struct{ seen, expect, want, formal, gray string }{
		{md5A, md5A, "found b", md5A, md5B},
		{md5B, md5B, "found a", md5A, md5B},
		{md5B, md5A, "ok", md5B, ""},
	} {
		_, err := s.Promote(t.Context(), app, "beta", x.seen, x.expect, config.Author{})
		servicetest.Equal(t, "promotion", []string{writeOutcome(t, err), s.MD5(app, ""), s.MD5(app, "beta")}, []string{x.want, x.formal, x.gray})
	}
	_, err := s.Promote(t.Context(), app, "beta", "", config.ExpectAny, config.Author{})
	servicetest.Refused(t, "a second promotion", err, service.NotFound)
}

func TestReleases(t *testing.T) {
	s, ctx := newService(t), t.Context()
	publish(t, s, config.Publish{Key: app, Content: "a", Type: new("yaml")})
	publish(t, s, config.Publish{Key: app, Content: "b"})
	publish(t, s, config.Publish{Key: app, Content: "a"})
	publish(t, s, config.Publish{Key: app, Content: "b", Tag: "blue"})
	letters := map[string]string{md5A: "a", md5B: "b"}
	for page, want := range map[int]string{1: "h4 gray >b true, h3 publish b>a true", 2: "h2 publish a>b false, h1 create >a false"} {
		_, rows, err := s.Releases(ctx, app, page, 2)
		servicetest.Must(t, err)
		servicetest.Equal(t, "releases", servicetest.Join(rows, func(r config.Release) string {
			return fmt.Sprintf("%s %s %s>%s %t", r.Version, r.Kind, letters[r.Previous], letters[r.MD5], r.Current)
		}), want)
	}
	names, err := s.ReleaseNames(ctx, app)
	servicetest.Must(t, err)
	servicetest.Equal(t, "names", []any{len(names), names[md5A].Name, names[md5B].Name}, []any{2, "h3", "h4"})
	newest, err := s.NewestRelease(ctx, app)
	servicetest.Must(t, err)
	servicetest.Equal(t, "newest formal release", newest, "h3")

	r, err := s.Release(ctx, app, 2)
	servicetest.Must(t, err)
	servicetest.Equal(t, "texts", []*string{r.Replaced, &r.Content}, []*string{new("a"), new("b")})
	_, err = s.Release(ctx, app, 99)
	servicetest.Refused(t, "unknown release", err, service.NotFound)

	for before, want := range map[int64]string{0: "4, 2 next=2", 2: "1 next="} {
		p, err := s.FindReleases(ctx, config.HistoryFilter{Before: before}, 2, func(h *config.HistoryRow) bool { return h.NID != 3 })
		servicetest.Must(t, err)
		servicetest.Equal(t, "found", servicetest.Join(p.Items, func(r config.Release) string { return r.NID })+" next="+p.Next, want)
	}

	servicetest.Must(t, s.RemoveExpecting(ctx, app, config.ExpectAny, config.Author{}))
	restored, err := s.Restore(ctx, app, 2, config.ExpectAbsent, config.SecretsUndecided, config.Author{})
	servicetest.Must(t, err)
	servicetest.Equal(t, "restored", []string{restored.MD5, s.Copy(app, "").Type}, []string{md5B, "yaml"})
}

func TestReleasesAfterAGrayRow(t *testing.T) {
	s := newService(t)
	for _, p := range []config.Publish{{Content: "a"}, {Content: "b"}, {Content: "gray", Tag: "blue"}, {Content: "c"}} {
		p.Key = app
		publish(t, s, p)
	}
	_, rows, err := s.Releases(t.Context(), app, 2, 2)
	servicetest.Must(t, err)
	servicetest.Equal(t, "the second release", []any{rows[0].MD5, rows[0].Current}, []any{md5B, false})
}

func TestRolloutReleasesReferToTheMainVersionOfTheirTime(t *testing.T) {
	s, ctx := newService(t), t.Context()
	canary := config.Publish{Key: app, Content: "b", BetaIPs: "10.1.0.1"}
	publish(t, s, config.Publish{Key: app, Content: "a"})
	publish(t, s, canary)
	servicetest.Must(t, s.RemoveGray(ctx, app, "beta", "", config.Author{}))
	publish(t, s, canary)
	_, err := s.Promote(ctx, app, "beta", "", config.ExpectAny, config.Author{})
	servicetest.Must(t, err)
	publish(t, s, config.Publish{Key: app, Content: "c"})

	const releases = 7
	for _, x := range []struct {
		step     string
		nid      int
		stable   string
		promoted bool
	}{{"start", 2, "a", false}, {"abort", 3, "a", false}, {"promotion", 6, "b", true}} {
		r, err := s.Release(ctx, app, int64(x.nid))
		servicetest.Must(t, err)
		_, page, err := s.Releases(ctx, app, releases-x.nid+1, 1)
		servicetest.Must(t, err)
		servicetest.Equal(t, x.step, []any{*r.Stable, r.Promoted, page[0].Promoted}, []any{x.stable, x.promoted, x.promoted})
	}
}
