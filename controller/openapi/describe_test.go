package openapi

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/pharos-registry/pharos/controller"
	"github.com/pharos-registry/pharos/controller/dialect"
)

// api holds the descriptions, and the routes and handlers that they are checked against.
type api struct {
	docs     *descriptions
	handlers Handlers
	access   map[string]string // access column of routes.txt, by method and path
}

// loadAPI reads the route table from its golden file, which TestRoutes in cmd/node keeps current.
func loadAPI(t *testing.T) *api {
	t.Helper()
	a := &api{access: map[string]string{}}
	table, readErr := os.ReadFile("../../cmd/node/testdata/routes.txt")
	docs, parseErr := parseDescriptions(controller.Descriptions())
	if err := errors.Join(readErr, parseErr, json.Unmarshal(handlersJSON, &a.handlers)); err != nil {
		t.Fatal(err)
	}
	a.docs = docs
	for _, row := range regexp.MustCompile(`(?m)^(/[^\s*?]*) +(\w+) +\w+ +(.+?)(?:  .*)?$`).FindAllStringSubmatch(string(table), -1) {
		if isStub(row[1]) {
			continue
		}
		a.access[row[2]+" "+row[1]] = row[3]
	}
	for endpoint := range a.handlers.Routes { // a setting enables these, so the table lacks them
		if strings.HasPrefix(endpoint, "GET /prometheus") {
			a.access[endpoint] = "client: read naming, each one"
		}
	}
	return a
}

// inputs returns the inferred parameters, headers and files of an endpoint, and whether each is required.
func (a *api) inputs(endpoint string) map[string]bool {
	method, path, _ := strings.Cut(endpoint, " ")
	all := map[string]bool{}
	_, variables := pathTemplate(path)
	for _, name := range variables {
		all[name] = true
	}
	if strings.HasPrefix(path, dialect.ExtPath) && method != "GET" {
		all["X-Console"] = true
	}
	h := a.handlers.Of(method, path)
	if h == nil {
		return all
	}
	for _, name := range slices.Concat(slices.Collect(maps.Keys(h.Params)), h.Headers, h.Files) {
		all[name] = slices.Contains(h.Required, name)
	}
	if h.Body != nil {
		all[bodyParam] = false
	}
	return all
}

// usage is one name in a parameter description.
type usage struct {
	*param
	name string
}

// missing returns the endpoints and parameters that have no description, and the descriptions in use.
func (a *api) missing() (problems []string, used map[usage]bool) {
	used = map[usage]bool{}
	for endpoint := range a.access {
		method, path, _ := strings.Cut(endpoint, " ")
		op := a.docs.operation(method, path)
		if op == nil {
			problems = append(problems, endpoint+" has no summary")
			continue
		}
		for name := range a.inputs(endpoint) {
			p := op.lookup(name)
			used[usage{p, name}] = true
			if p == nil {
				problems = append(problems, fmt.Sprintf("%s: parameter %s has no description", endpoint, name))
			}
		}
	}
	return problems, used
}

// stale returns the descriptions in s and under it that name something that does not exist.
func (a *api) stale(s *section, used map[usage]bool) (problems []string) {
	for _, p := range s.params {
		for _, name := range p.names {
			switch extra := slices.Contains(p.extra, name); {
			case extra && used[usage{p, name}]:
				problems = append(problems, fmt.Sprintf("%q: parameter %s is inferred, so remove its +", s.title, name))
			case !extra && !used[usage{p, name}]:
				problems = append(problems, fmt.Sprintf("%q: no endpoint uses the description of %s", s.title, name))
			}
		}
	}
	for _, endpoint := range s.endpoints {
		if a.access[endpoint] == "" && endpoint != "* "+proposeSuffix && endpoint != "* "+dryRunSuffix {
			problems = append(problems, endpoint+" does not exist")
		}
	}
	for _, op := range s.children {
		if len(op.endpoints) == 0 {
			problems = append(problems, fmt.Sprintf("%q has no endpoint", op.title))
		}
		problems = append(problems, a.stale(op, used)...)
	}
	return problems
}

func (a *api) problems() []string {
	problems, used := a.missing()
	for _, s := range append([]*section{&a.docs.common}, a.docs.subjects...) {
		problems = append(problems, a.stale(s, used)...)
	}
	slices.Sort(problems)
	return problems
}

func TestDescriptionsMatchRoutes(t *testing.T) {
	for _, problem := range loadAPI(t).problems() {
		t.Errorf("%s: update the api*.txt file beside the route", problem)
	}
}

func parse(content string) (*descriptions, error) {
	return parseDescriptions(fstest.MapFS{rootFile: {Data: []byte("@common: Text.\n# Things\n")}, "things/api.txt": {Data: []byte(content)}})
}

func TestMismatchesAreFound(t *testing.T) {
	docs, err := parse("# Things\n@shared: Text.\n## Get\nGET /a /gone\n@own, old, +extra, +seen: Text.\n## Empty\n")
	if err != nil {
		t.Fatal(err)
	}
	a := &api{docs: docs, access: map[string]string{"GET /a": "everybody", "GET /b": "everybody"}}
	a.handlers.Routes = map[string]*Handler{"GET /a": {Params: map[string]Schema{"own": nil, "common": nil, "seen": nil}, Headers: []string{"New"}}}
	want := []string{
		`"Empty" has no endpoint`,
		`"Get": no endpoint uses the description of old`,
		`"Get": parameter seen is inferred, so remove its +`,
		`"Things": no endpoint uses the description of shared`,
		"GET /a: parameter New has no description",
		"GET /b has no summary",
		"GET /gone does not exist",
	}
	if got := a.problems(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestSyntaxErrors(t *testing.T) {
	for content, want := range map[string]string{
		"## Get":                            `things/api.txt:1: "## Get" precedes the first subject`,
		"# Other":                           `subject "Other" is not listed`,
		"# Things\nGET /a":                  "GET /a is outside an operation",
		"# Things\n## Get\nGET /a /a":       "GET /a is described twice",
		"# Things\n@a":                      `parameter "a" has no description`,
		"# Things\n@a: Text.\n@b, a: Text.": `things/api.txt:3: parameter "a" is described twice`,
	} {
		if _, err := parse(content); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", content, err, want)
		}
	}
}
