package integrations

import (
	"encoding/json"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/governance/rules"
	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/need"
)

// parserProduct returns the program that parses samples with the Java parsers. Like the examples,
// it has no manifest.
func parserProduct() *product {
	return &product{ID: "parsers", dir: "java/rules", Prepare: "./build parsers", Run: "exec ./run parsers Parsers"}
}

// pharosResult is the result of parsing a sample with Pharos.
type pharosResult struct {
	sample
	problems []string
	differs  func(java any) string // describes the first difference from Pharos's values, or returns ""
	written  bool                  // Pharos generated the sample, so it must be valid
}

// javaResult is the result of parsing a sample with the Java parsers.
type javaResult struct {
	Error  string
	Values []any // one for each parser
}

// TestParsers checks that Pharos reports a problem exactly when a Java client rejects a text or
// reads other values from it than Pharos does.
func TestParsers(t *testing.T) {
	if !slices.ContainsFunc(selectedProducts(t), func(p *product) bool { return p.ID == parserProduct().ID }) {
		need.Target(t, "integrations PRODUCTS=parsers")
	}
	t.Run("rewrites", testRewrites)
	t.Run("yaml", testYAMLTable)
	const seed = 1 // fixed, because every exception must occur
	valid, samples := generateSamples(t, seed)
	parsed := slices.Concat(parseRules(t, samples), parseConfigs(samples), replaceValues(t, valid))
	used, accepted := make([]int, len(exceptions)), 0
	for i, java := range runParsers(t, parsed) {
		r := parsed[i]
		if len(r.problems) == 0 {
			accepted++
		} else if r.written || slices.Contains(valid, r.sample) {
			t.Errorf("%s: a valid text has the problems %q:\n%s", r.Kind, r.problems, r.Text)
		}
		for _, d := range r.disagreements(java) {
			at := slices.IndexFunc(exceptions, func(e exception) bool { return e.pattern.MatchString(d) })
			if at < 0 {
				t.Errorf("%s\n%q", d, r.Text)
				continue
			}
			used[at]++
		}
	}
	t.Logf("%d texts, of which Pharos accepts %d; disagreements for each exception: %v", len(parsed), accepted, used)
	if min(accepted, len(parsed)-accepted) < 200 {
		t.Error("want at least 200 valid and 200 invalid texts")
	}
	for i, e := range exceptions {
		if used[i] == 0 {
			t.Errorf("remove the exception %q, which no text needs (%s)", e.pattern, e.reason)
		}
	}
}

// testYAMLTable verifies with Spring the table that the YAML checks of the server and the editor are tested with.
func testYAMLTable(t *testing.T) {
	var table []struct {
		Name, Text string
		Loads      bool
	}
	file, err := os.ReadFile("../../service/config/keypaths/testdata/spring_yaml.json")
	st.Must(t, err)
	st.Must(t, json.Unmarshal(file, &table))
	texts := make([]pharosResult, len(table))
	for i, row := range table {
		texts[i] = pharosResult{Kind: "yaml", Text: row.Text}
	}
	for i, java := range runParsers(t, texts) {
		if row := table[i]; row.Loads != (java.Error == "") {
			t.Errorf("%s: the table has loads=%v, but Spring's error is %q", row.Name, row.Loads, java.Error)
		}
	}
}

// disagreements describes how the Pharos and Java results differ, in the format that the exception
// patterns match.
func (r pharosResult) disagreements(java javaResult) (all []string) {
	failure := ""
	if java.Error != "" {
		failure = "Java rejects: " + java.Error
	}
	for _, v := range java.Values {
		if d := r.differs(v); d != "" {
			failure = "Java reads: " + d
		}
	}
	if failure != "" && len(r.problems) == 0 {
		return []string{r.Kind + ": " + failure}
	}
	for _, problem := range r.problems {
		if failure == "" {
			all = append(all, r.Kind+": Pharos rejects: "+problem)
		}
	}
	return all
}

func runParsers(t *testing.T, parsed []pharosResult) (results []javaResult) {
	t.Helper()
	work, p := t.TempDir(), parserProduct()
	texts, err := json.Marshal(parsed)
	st.Must(t, err)
	st.Must(t, os.WriteFile(filepath.Join(work, "texts.json"), texts, 0o600))
	if out, err := p.command(t.Context(), p.Run, "WORK="+work).CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", p.Run, err, tail(out))
	}
	out, err := os.ReadFile(filepath.Join(work, "results.json"))
	st.Must(t, err)
	st.Must(t, json.Unmarshal(out, &results))
	st.Equal(t, "results", len(results), len(parsed))
	return results
}

// parseRules parses each rule sample. If the rule API can rewrite a sample, parseRules also parses
// the rewritten rule.
func parseRules(t *testing.T, samples []sample) (all []pharosResult) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		cluster := st.New(t, 1)
		cluster.Start()
		node := cluster.Nodes[0]
		service := rules.New(node.Config)
		read := func(s sample) (pharosResult, rules.Change) {
			ref := rules.Ref{Key: st.Config("", s.dataID), Kind: s.Kind}
			node.Publish(ref.Key, s.Text)
			rule, err := service.Get(t.Context(), ref)
			st.Must(t, err)
			kinds := service.Catalog().Kinds
			kind := kinds[slices.IndexFunc(kinds, func(k *rules.Kind) bool { return k.ID == s.Kind })]
			r := pharosResult{sample: s, differs: func(java any) string { return compare(kind.Root, "", rule.Value, java) }}
			for _, f := range service.Check(ref.Key, s.Text, keypaths.Check(kind.Format, s.dataID, s.Text)) {
				r.problems = append(r.problems, f.Cause)
			}
			return r, rules.Change{Ref: ref, Value: rule.Value}
		}
		for _, s := range samples {
			if !s.isRule() {
				continue
			}
			r, change := read(s)
			all = append(all, r)
			if draft, err := service.Preview(t.Context(), change); err == nil && len(draft.Problems) == 0 && draft.Content != s.Text {
				r, _ = read(s.with(draft.Content))
				r.written = true
				all = append(all, r)
			}
		}
	})
	return all
}

// compare describes the first difference between Pharos's value of a field and a Java object's.
func compare(f rules.Field, path string, pharosValue, java any) string {
	if pharosValue == nil && !f.Required && java != nil {
		pharosValue = f.Default
	}
	switch v := pharosValue.(type) {
	case nil:
		return ""
	case []any:
		list, _ := java.([]any)
		if len(list) != len(v) {
			break
		}
		for i := 0; f.Item != nil && i < len(v); i++ {
			if d := compare(*f.Item, path+"/"+strconv.Itoa(i), v[i], list[i]); d != "" {
				return d
			}
		}
		return ""
	case map[string]any:
		if object, ok := java.(map[string]any); ok {
			return compareMembers(f, path, v, object)
		}
	default:
		if sameScalar(f, pharosValue, java) {
			return ""
		}
	}
	return fmt.Sprintf("%s is %v, not %v", path, java, pharosValue)
}

func compareMembers(f rules.Field, path string, pharosValue, java map[string]any) string {
	fields, effective := f.Fields, map[string]any{}
	if f.Type == rules.Map && f.Name != "args" { // Spring flattens nested arguments
		for _, name := range slices.Sorted(maps.Keys(pharosValue)) {
			fields = append(fields, rules.Field{Name: name, Type: rules.Text})
		}
	}
	for _, c := range fields {
		if c.When != nil && !slices.Contains(c.When.In, fmt.Sprint(effective[c.When.Field])) {
			continue
		}
		effective[c.Name] = pharosValue[c.Name]
		if pharosValue[c.Name] == nil {
			effective[c.Name] = c.Default
		}
		if javaValue, ok := java[c.Name]; ok {
			if d := compare(c, path+"/"+c.Name, pharosValue[c.Name], javaValue); d != "" {
				return d
			}
		}
	}
	return ""
}

func sameScalar(f rules.Field, pharosValue, java any) bool {
	a, b := scalarText(pharosValue), scalarText(java)
	if object, ok := java.(map[string]any); ok && f.Short != nil { // a predicate or filter in one line
		a, _, _ = strings.Cut(a, "=")
		b = scalarText(object["name"])
	}
	x, errA := strconv.ParseFloat(a, 64)
	y, errB := strconv.ParseFloat(b, 64)
	isText := f.Type == rules.Text || f.Type == rules.Code
	return a == b || strings.Contains(a, "${") || (!isText && errA == nil && errB == nil && x == y)
}

func scalarText(v any) string {
	if n, ok := v.(float64); ok {
		return strconv.FormatFloat(n, 'f', -1, 64)
	}
	return fmt.Sprint(v)
}

// parseConfigs validates each config sample. Java is expected to find the same keys as Pharos.
func parseConfigs(samples []sample) (all []pharosResult) {
	for _, s := range samples {
		if s.isRule() {
			continue
		}
		changes, err := keypaths.Compare(s.Kind, map[string]string{"json": "{}"}[s.Kind], s.Text)
		all = append(all, pharosResult{sample: s, problems: configProblems(s), differs: func(java any) string {
			properties, _ := java.(map[string]any)
			switch keys := slices.Sorted(maps.Keys(properties)); {
			case err != nil || slices.Equal(keys, changes.Added):
				return ""
			case len(keys) < len(changes.Added) && len(keys)+strings.Count(s.Text, "{}")+strings.Count(s.Text, "[]") == len(changes.Added):
				return "no property for an empty mapping or list"
			default:
				return fmt.Sprintf("the keys are %q, not %q", keys, changes.Added)
			}
		}})
	}
	return all
}

func configProblems(s sample) (problems []string) {
	for _, f := range keypaths.Check(s.Kind, s.dataID, s.Text) {
		problems = append(problems, f.Cause)
	}
	return problems
}

// replaceValues replaces a string in each config, and expects Java to read exactly the replacement.
func replaceValues(t *testing.T, valid []sample) (all []pharosResult) {
	t.Helper()
	values := strings.Fields(`010 0x1F 0b11 1_000 1.10 1. .5 1e3 +1 10:30 .inf 2030-01-01 12345678901234567890 on No null ~ ${a:1} @a *a [a] {a} "a" it's C:\users\u 密码`)
	values = append(values, "a: b", "a #b", " a", "a ", "a\tb")
	for _, s := range slices.DeleteFunc(slices.Clone(valid), sample.isRule) {
		for _, value := range values {
			text, _, err := keypaths.Replace(s.Kind, s.dataID, s.Text, keypaths.Query{Value: "target"}, []int{0}, value)
			st.Must(t, err)
			all = append(all, pharosResult{sample: s.with(text), problems: configProblems(s.with(text)), written: true, differs: func(java any) string {
				if properties, _ := java.(map[string]any); properties["server.name"] != value {
					return fmt.Sprintf("the replacement is %q, not %q", properties["server.name"], value)
				}
				return ""
			}})
		}
	}
	return all
}

// exception is a deliberate disagreement. docs/reference/traffic-behavior.md summarizes them.
type exception struct {
	pattern *regexp.Regexp
	reason  string
}

func except(pattern, reason string) exception {
	return exception{regexp.MustCompile(`(?s)^` + pattern), reason}
}

const (
	stricter = `: Pharos rejects: invalid rules: `
	anyRule  = `\w+-\w+` + stricter
)

var exceptions = []exception{
	// Java parses these texts, but Pharos reports a problem.
	except(`sentinel-\w+`+stricter+`\S+/count is required`, "a missing threshold is 0, which blocks all calls"),
	except(`sentinel-\w+`+stricter+`\S+/(controlBehavior|strategy|thresholdType|resourceMode|parseStrategy) must be one of`,
		"Sentinel loads a rule with an undefined constant, and then ignores the constant or the rule"),
	except(`sentinel-system`+stricter+`/0/\w+ must be at (least -1|most 1)$`, "Sentinel ignores such a limit"),
	except(`sentinel-param`+stricter+`/0/paramFlowItemList/0/(object is required|count must be at least 0)`, "Sentinel skips such an item"),
	except(`sentinel-\w+`+stricter+`a key has two values`, "fastjson uses the first or the last value, depending on the field"),
	except(`dubbo-\w+: Pharos rejects: invalid YAML: this key is already defined`, "Dubbo silently drops the first value"),
	except(`dubbo-\w+`+stricter+`(/key|/scope|/configVersion|/\d/apiVersion|/configs/0/side) (is required|must be one of|must match|does not match)`,
		"Dubbo's rule format defines these fields, although its parser does not check them"),
	except(`dubbo-\w+`+stricter+`\S+/(name|key|subset|script) is required|dubbo-script`+stricter+`/script is required`, "without this field, the entry selects nothing"),
	except(`dubbo-script`+stricter+`/enabled is required`, "a script runs in every consumer, so it must be enabled explicitly"),
	except(`dubbo-\w+`+stricter+`/\w+ must be true or false`, "Dubbo reads every other value as false"),
	except(`dubbo-condition`+stricter+`/conditions/\S+ (must look like|is required)`, "Dubbo skips the parts of a condition that it does not understand"),
	except(`dubbo-configurator`+stricter+`/configs/0/parameters must have a non-empty`, "an empty value or a list is not a usable URL parameter"),
	except(`dubbo-mesh`+stricter+`\S+/weight must be at least 0`, "Dubbo replaces a negative weight with 1"),
	except(anyRule+`\S+ must (be|have) a single value`, "Java turns an empty list into a meaningless string"),
	except(`(dubbo|gateway)-\w+`+stricter+`\S+ must be written as plain digits`, "YAML 1.1 and 1.2 disagree on spellings such as 010 and 1_000"),
	except(`gateway-webflux`+stricter+`\S+/(uri|name|filters/0) (is required|must have a scheme|must look like)`, "the gateway binds such a route, but cannot build or call it"),

	// Pharos accepts these texts, but Java rejects them or reads other values.
	except(`gateway-webflux: Java rejects: .*Unable to parse \w+ text '1'`, "the value of a placeholder is known only at run time"),
	except(`gateway-webflux: Java reads: \S+/(id|name) is `, "a route works under any ID, and applications define their own filter names"),
	except(`(yaml|json): Java reads: no property for an empty`, "Pharos compares an empty mapping or list as a key, but Spring omits it"),
	except(`properties: Java rejects: .*Malformed \\uxxxx`, `Spring Boot rejects a malformed \u in a comment, which java.util.Properties accepts`),
}
