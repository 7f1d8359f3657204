package node

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/apply"
)

const mergePath, publishPath = "/v3/console/ext/config/merge", "/v3/console/ext/config/publish"

// withMasks replaces each "*" with a mask.
func withMasks(text string) string { return strings.ReplaceAll(text, "*", "___MASKED___") }

func (tn testNode) publishVersions(t *testing.T, contents ...string) {
	t.Helper()
	for _, content := range contents {
		if w := tn.callAs("admin", http.MethodPost, publishPath, configForm("content", content, "expect", "any")); w.Code != http.StatusOK {
			t.Fatal(w)
		}
	}
}

func decodeMergedEdit(t *testing.T, w response) apply.MergedEdit {
	t.Helper()
	var body struct{ Data apply.MergedEdit }
	if err := json.Unmarshal([]byte(w.Body), &body); err != nil || w.Code != http.StatusOK {
		t.Fatal(w, err)
	}
	return body.Data
}

func TestMergeOfMaskedEdit(t *testing.T) {
	t.Parallel()
	g := newMaskingNode(t)
	const base, shown = "password: oneHunter\npool: 1\n", "password: *\npool: 1\n"
	const rotated = "password: twoHunter\npool: 1\n"
	profiles := func(a, b string) string {
		return "password: " + a + "\n---\nspring.config.activate.on-profile: b\npassword: " + b + "\n"
	}
	for _, c := range []struct {
		name, base, shown, theirs, mine, choices string
		conflicts                                int
		want                                     string // the published result
	}{
		{"a rotation is kept", base, shown, rotated, "password: *\npool: 2\n", "", 0, "password: twoHunter\npool: 2\n"},
		{"a typed secret is kept", base, shown, "password: oneHunter\npool: 3\n", "password: typed\npool: 1\n", "", 0, "password: typed\npool: 3\n"},
		{"two new secrets conflict", base, shown, rotated, "password: typed\npool: 1\n", "", 1, ""},
		{"their secret is chosen", base, shown, rotated, "password: typed\npool: 2\n", "theirs", 1, "password: twoHunter\npool: 2\n"},
		{"my secret is chosen", base, shown, rotated, "password: typed\npool: 1\n", "mine", 1, "password: typed\npool: 1\n"},
		{"another profile's secret is a change", profiles("oneHunter", "twoHunter"), profiles("*", "*"), profiles("twoHunter", "twoHunter"), profiles("typed", "*"), "", 1, ""},
		{
			"my line gets their secret", "url: redis://u:oneHunter@a/0\n", "url: redis://u:*@a/0\n", "url: redis://u:twoHunter@a/0\n",
			"url: redis://u:*@a/1\n", "mine", 1, "url: redis://u:twoHunter@a/1\n",
		},
	} {
		g.publishVersions(t, c.base, c.theirs)
		expect := config.Digest(c.theirs)
		w := g.callAs("reader", http.MethodPost, mergePath, configForm(
			"baseMd5", config.Digest(c.base), "baseContent", withMasks(c.shown), "content", withMasks(c.mine), "expect", expect, "choices", c.choices))
		out := decodeMergedEdit(t, w)
		if strings.Contains(w.Body, "Hunter") || len(out.Conflicts) != c.conflicts || (out.Content == nil) != (c.want == "") {
			t.Fatalf("%s: %s", c.name, w.Body)
		}
		if out.Content == nil {
			continue
		}
		if w := g.callAs("reader", http.MethodPost, publishPath, configForm("content", *out.Content, "expect", expect)); !strings.Contains(w.Body, config.Digest(c.want)) {
			t.Errorf("%s: published %q: %v", c.name, *out.Content, w)
		}
	}
}

func TestMergeConfirmsNoGuess(t *testing.T) {
	t.Parallel()
	g := newMaskingNode(t)
	const base, current = "password: oneHunter\npool: 1\n", "password: twoHunter\npool: 1\n"
	g.publishVersions(t, base, current)
	for _, baseMD5 := range []string{config.Digest(base), config.Digest(current), "unknown"} {
		for _, texts := range [][2]string{{"password: *\n", "password: GUESS\n"}, {"password: GUESS\n", "password: *\n"}, {"password: GUESS\n", "password: x\n"}, {"password: *\n", "open: *\n"}} {
			responses := map[string]bool{}
			for _, guess := range []string{"oneHunter", "twoHunter", "badHunter"} {
				text := func(i int) string { return withMasks(strings.ReplaceAll(texts[i], "GUESS", guess)) + "pool: 1\n" }
				w := g.callAs("reader", http.MethodPost, mergePath, configForm("baseMd5", baseMD5, "baseContent", text(0), "content", text(1), "expect", config.Digest(current)))
				decodeMergedEdit(t, w)
				responses[strings.ReplaceAll(w.Body, guess, "GUESS")] = true
			}
			if len(responses) != 1 {
				t.Errorf("the response to %q depends on the guess: %v", texts, responses)
			}
		}
	}
}

func TestMergeFillsMasksForRevealer(t *testing.T) {
	t.Parallel()
	g := newMaskingNode(t)
	md5 := config.Digest(secretContent)
	edit := configForm("baseMd5", md5, "expect", md5, "baseContent", withMasks("db:\n  password: *\n  user: app\n"), "content", withMasks("db:\n  password: *\n  user: me\n"))
	if out := decodeMergedEdit(t, g.callAs("revealer", http.MethodPost, mergePath, edit)); *out.Content != "db:\n  password: newHunter\n  user: me\n" {
		t.Errorf("got %q", *out.Content)
	}
	edit.Set("masked", "true")
	if w := g.callAs("revealer", http.MethodPost, mergePath, edit); w.Code != http.StatusOK || strings.Contains(w.Body, "Hunter") {
		t.Error(w)
	}
	if w := g.callAs("blind", http.MethodPost, mergePath, edit); w.Code != http.StatusForbidden {
		t.Error(w)
	}
}

// A mask that the current version cannot fill must not hide the conflict, which the editor can merge.
func TestOutdatedMaskedEditConflicts(t *testing.T) {
	t.Parallel()
	g := newMaskingNode(t)
	g.publishVersions(t, "token: otherHunter\n")
	edit := configForm("expect", config.Digest(secretContent), "content", withMasks("db:\n  password: *\n"))
	for _, path := range []string{publishPath, mergePath} {
		if w := g.callAs("reader", http.MethodPost, path, edit); w.Code != http.StatusConflict || strings.Contains(w.Body, "Hunter") {
			t.Error(path, w)
		}
	}
}
