package node

import (
	"bytes"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"reflect"
	"runtime"
	"slices"
	"strings"
	"testing"
	"text/tabwriter"

	"github.com/pharos-registry/pharos/controller/openapi"
	"github.com/pharos-registry/pharos/middleware"
)

var update = flag.Bool("update", false, "regenerate the files in testdata and docs/reference/metrics.md")

// TestRoutes compares the route table with a golden file, so that every new route or changed
// permission shows up in a diff.
func TestRoutes(t *testing.T) {
	t.Parallel()
	rows := []string{}
	for _, r := range newEnforcingNode(t).api.Routes() {
		rows = append(rows, strings.Join([]string{r.Path, r.Method, dialectName(r), describeAccess(&r.Access), routeFlags(r)}, "\t"))
		if a := r.Access; a.Class == middleware.Client && a.Resource == middleware.NamingResource && a.Action == middleware.Read && !a.Wide && !a.Each && r.Lookup == nil {
			t.Errorf("%s %s shows a client a service, but has no Lookup: intentions would not apply", r.Method, r.Path)
		}
		for i := range r.Variants {
			v := &r.Variants[i]
			rows = append(rows, strings.Join([]string{r.Path + "?" + v.Param + "=" + v.Value, r.Method, dialectName(r), describeAccess(&v.Access), routeFlags(r)}, "\t"))
		}
	}
	checkGolden(t, "routes.txt", "PATH\tMETHOD\tDIALECT\tWHO MAY CALL IT\tMARKS", rows)
}

// TestUnloggedParams lists the parameters that each route reads but does not declare safe to log.
// The golden file's diff shows when a value starts or stops being logged. A test in test/security
// reads the file.
func TestUnloggedParams(t *testing.T) {
	t.Parallel()
	var handlers openapi.Handlers
	text, err := os.ReadFile("../../controller/openapi/handlers.json")
	if err := errors.Join(err, json.Unmarshal(text, &handlers)); err != nil {
		t.Fatal(err)
	}
	var rows []string
	for _, r := range newEnforcingNode(t).api.Routes() {
		h := handlers.Of(r.Method, r.Path)
		if h == nil {
			t.Fatalf("%s %s is not in handlers.json; run go test ./test/openapi -run TestHandlers -update", r.Method, r.Path)
		}
		unlogged := slices.DeleteFunc(slices.Sorted(maps.Keys(h.Params)), func(name string) bool { return slices.Contains(r.Safe, name) })
		if len(unlogged) > 0 {
			rows = append(rows, r.Path+"\t"+r.Method+"\t"+strings.Join(unlogged, " "))
		}
	}
	checkGolden(t, "unlogged.txt", "PATH\tMETHOD\tPARAMETERS", rows)
}

// checkGolden formats the rows as a sorted table and compares it with a golden file in testdata.
// With -update, it rewrites the file first.
func checkGolden(t *testing.T, name, head string, rows []string) {
	t.Helper()
	var page bytes.Buffer
	table := tabwriter.NewWriter(&page, 0, 0, 2, ' ', 0)
	slices.Sort(rows)
	for _, row := range slices.Insert(rows, 0, head) {
		_, _ = fmt.Fprintln(table, row)
	}
	_ = table.Flush()
	lines := bytes.Split(page.Bytes(), []byte("\n"))
	for i := range lines {
		lines[i] = bytes.TrimRight(lines[i], " ")
	}
	got := bytes.Join(lines, []byte("\n"))
	golden := filepath.Join("testdata", name)
	if *update {
		if err := os.WriteFile(golden, got, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(want, got) {
		t.Errorf("the routes are not those of %s; go test ./cmd/node -run %s -update writes it, and its diff shows what changes:\n%s", golden, t.Name(), firstDifference(want, got))
	}
}

func firstDifference(want, got []byte) string {
	w, g := strings.Split(string(want), "\n"), strings.Split(string(got), "\n")
	for i := range min(len(w), len(g)) {
		if w[i] != g[i] {
			return "- " + w[i] + "\n+ " + g[i]
		}
	}
	return fmt.Sprintf("%d lines, not %d", len(g), len(w))
}

// dialectName returns the lowercase name of the function that writes the route's responses.
func dialectName(r *middleware.Route) string {
	name := runtime.FuncForPC(reflect.ValueOf(r.Dialect).Pointer()).Name()
	return strings.ToLower(strings.TrimSuffix(name[strings.LastIndex(name, ".")+1:], "Dialect"))
}

func describeAccess(a *middleware.Access) string {
	if a.Class == middleware.Public {
		return "everybody"
	}
	class := map[middleware.Class]string{middleware.Client: "client", middleware.Management: "management"}[a.Class]
	action := map[middleware.Action]string{middleware.Read: "read", middleware.Write: "write"}[a.Action]
	desc := class + ": " + action + " " + a.Resource
	if a.Discovery {
		desc += " or discovery"
	}
	switch {
	case a.Owners:
		desc += ", or an owner"
	case a.Self:
		desc += ", their own"
	case a.Each:
		desc += ", each one"
	case a.Wide:
		desc += ", all of them"
	}
	return desc
}

// routeFlags lists the route's non-default properties.
func routeFlags(r *middleware.Route) string {
	marks := []string{}
	for _, m := range []struct {
		name string
		set  bool
	}{
		{"forwarded to the owner", r.Tag != nil},
		{"or answered from the replica", r.Copy != nil},
		{"relayed to the holder", r.Holder != nil},
		{"always needs a login", r.Access.NeedsLogin},
		{"credentials", r.Access.Credentials},
		{"obeys intentions", r.Lookup != nil},
		{"can be proposed", r.Proposes},
		{"has a dry run", r.Action != "" && !r.DryRun},
		{"audited", r.Audited},
		{"login", r.Login},
		{"console only", r.Ours},
		{"session", r.Session == middleware.Alone},
	} {
		if m.set {
			marks = append(marks, m.name)
		}
	}
	return strings.Join(marks, ", ")
}
