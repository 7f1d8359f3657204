// Package rewrites runs every tool that rewrites config content on generated content. A parser other
// than Pharos's then decides whether a result changed only the intended values.
package rewrites

import (
	"bytes"
	_ "embed"
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/config/merge"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
)

// Result is the output of a tool. It must have the values of Current, with the changes from Base to
// Other applied.
type Result struct {
	Seed                         uint64
	Tool, Format                 string
	Base, Current, Other, Output string
}

// Texts returns the texts that Verify reads.
func (r Result) Texts() []string { return []string{r.Base, r.Current, r.Other, r.Output} }

// Verify checks a result. The read function returns the values of each document in a text.
func (r Result) Verify(t *testing.T, read func(format, text string) []map[string]string) {
	t.Helper()
	var all []map[[2]string]string
	for _, text := range r.Texts() {
		all = append(all, byProfile(read(r.Format, text)))
	}
	base, want, other, got := all[0], all[1], all[2], all[3]
	maps.DeleteFunc(want, func(k [2]string, v string) bool { return other[k] == "" && base[k] == v })
	for k, v := range other {
		if v != base[k] && want[k] != base[k] && want[k] != v {
			want[k] = "a conflict"
		} else if v != base[k] {
			want[k] = v
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("%s, seed %d:\n got %v\nwant %v\nbase, current, other and output:\n%s", r.Tool, r.Seed, got, want, strings.Join(r.Texts(), "=====\n"))
	}
}

// byProfile merges documents. In generated content, only the first document has no profile.
func byProfile(documents []map[string]string) map[[2]string]string {
	all := map[[2]string]string{}
	for _, values := range documents {
		for profile := range strings.SplitSeq(values[profileKey], ",") {
			for key, value := range values {
				if key != profileKey {
					all[[2]string{profile, key}] = value
				}
			}
		}
	}
	return all
}

// generate returns valid content and two different edits of it.
func generate(seed uint64) (generator, []entry, Result) {
	g := generator{rand.New(rand.NewPCG(seed, 0)), []string{"yaml", "properties", "yaml", "json"}[seed%4]}
	for {
		content := g.content()
		r := Result{Seed: seed, Format: g.format, Base: g.render(content), Current: g.render(g.edit(content)), Other: g.render(g.edit(content))}
		invalid := func(text string) bool { return len(keypaths.Check(g.format, "", text)) > 0 }
		if r.Base != r.Current && r.Base != r.Other && !slices.ContainsFunc(r.Texts()[:3], invalid) {
			return g, content, r
		}
	}
}

// OnServer runs undo, replace and copy for each seed, and returns the results that the tools accept.
func OnServer(t *testing.T, seeds uint64) (all []Result) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cluster := st.New(t, 1)
		cluster.Start()
		for seed := range seeds {
			g, content, r := generate(seed)
			all = append(append(all, undo(t, cluster.Nodes[0].Config, r)...), setValue(g, content, r)...)
		}
	})
	return all
}

// undo publishes Other, Base and Current, and undoes the second publish.
func undo(t *testing.T, configs *config.Service, r Result) []Result {
	t.Helper()
	ctx, k := t.Context(), st.Config("", fmt.Sprintf("%d.%s", r.Seed, r.Format))
	for _, text := range []string{r.Other, r.Base, r.Current} {
		st.Must(t, configs.Publish(ctx, config.Publish{Key: k, Content: text}))
	}
	history, err := configs.History(ctx, k, 1, 2)
	st.Must(t, err)
	_, change, err := configs.MadeBy(ctx, history.Items[1].NID)
	st.Must(t, err)
	set := configs.NewSet("undo", k.Tenant, config.Author{})
	if err = configs.Revert(set.Plan(ctx), k.Tenant, change, configs.NewSecretGuard(config.SecretsRestore), config.Author{}); service.Is(err, service.Conflict) {
		return nil
	}
	st.Must(t, err)
	_, err = set.Apply(ctx)
	st.Must(t, err)
	stored, err := configs.Text(ctx, k, "")
	st.Must(t, err)
	r.Tool, r.Output = "undo", string(stored.Content)
	return []Result{r}
}

// setValue changes one value, once by replacing it and once by copying it.
func setValue(g generator, content []entry, r Result) (all []Result) {
	e, value := &content[g.IntN(len(content))], g.pick("0089", "010", "1234567890123456789012", "1.10", "on", "a: b #c")
	e.value = map[string]string{"json": `"former"`, "yaml": "former", "properties": "former"}[g.format]
	r.Base, r.Current = g.render(content), g.render(content)
	e.value = value
	if g.format != "properties" {
		e.value = `"` + value + `"`
	}
	r.Other = g.render(content)
	var err error
	if r.Output, _, err = keypaths.Replace(g.format, "", r.Base, keypaths.Query{Value: "former"}, []int{0}, value); err == nil {
		r.Tool = "replace"
		all = append(all, r)
	}
	if keys, _ := keypaths.Differences(g.format, r.Other, r.Base); len(keys) > 0 {
		if r.Output, err = keypaths.Copy(g.format, r.Other, r.Base, []string{keys[0].Path}); err == nil {
			r.Tool = "copy"
			all = append(all, r)
		}
	}
	return all
}

//go:embed console.mjs
var consoleScript string

// InConsole runs the editor's format and merge functions for each seed. Like the editor, it accepts
// only the results in which the server finds no conflict.
func InConsole(t *testing.T, seeds uint64) (all []Result) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), need.Program(t, "node"), "--input-type=module", "-e", consoleScript)
	cmd.Dir = "../../ui"
	if _, err := exec.LookPath(cmd.Dir + "/node_modules/.bin/vite"); err != nil {
		need.Missing(t, "the console's dependencies (make ui)")
	}
	var merged []Result // the server merges for the editor
	for seed := range seeds {
		_, _, r := generate(seed)
		r.Tool = "merge"
		if text, conflicts := merge.Resolve(r.Base, r.Current, r.Other, nil); len(conflicts) == 0 {
			r.Output = text
			merged = append(merged, r)
		}
		all = append(all, Result{Seed: seed, Tool: "format", Format: r.Format, Base: r.Base, Current: r.Base, Other: r.Base})
	}
	in, err := json.Marshal(all)
	st.Must(t, err)
	cmd.Stdin, cmd.Stderr = bytes.NewReader(in), t.Output()
	out, err := cmd.Output()
	st.Must(t, err)
	st.Must(t, json.Unmarshal(out, &all))
	return slices.DeleteFunc(append(all, merged...), func(r Result) bool {
		conflicts, err := keypaths.MergeConflicts(r.Format, r.Base, r.Current, r.Other, r.Output)
		return err != nil || len(conflicts)+len(keypaths.Check(r.Format, "", r.Output)) > 0
	})
}
