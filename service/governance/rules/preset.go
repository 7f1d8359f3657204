package rules

import (
	"reflect"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// Preset is a template for a common rule change, filled in from a few inputs. Applying it again
// replaces its earlier result.
type Preset struct {
	ID     string `json:"id"`
	Kind   string `json:"kind"`
	Target string `json:"target" enum:"application,applicationOrInterface,interface"` // what the data ID names: application, applicationOrInterface or interface
	Inputs Field  `json:"inputs"`

	apply func(rules, in any) (any, error) // may modify rules in place
}

func presets() []*Preset {
	inputs := func(fields ...Field) Field { return object("rule", fields...).required() }
	token := func(name, example string) Field {
		return text(name).required().withExample(example).withCheck(func(at validator, v any) {
			if strings.ContainsAny(scalarString(v), "&!=, \t\n") {
				at.addProblem("syntax", "must look like", example)
			}
		})
	}
	callerInput := callerField("caller").required().withExample("billing")
	return []*Preset{
		{"allow-callers", "sentinel-authority", "application", inputs(resourceField(), callersField("callers")), allowCallers},
		{"block-caller", "sentinel-authority", "application", inputs(resourceField(), callerInput), blockCaller},
		{"limit-caller", "sentinel-flow", "application", inputs(resourceField(), callerInput, number("qps", 0).required()), limitCaller},
		{"shift", "dubbo-condition", "applicationOrInterface", inputs(
			token("parameter", "env"), token("stable", "prod"), token("canary", "gray"), integer("percent", 0).withRange(0, 100).required().withDefault(10),
		), shiftTraffic},
		{"keep-zone", "dubbo-condition", "applicationOrInterface", inputs(token("parameter", "zone").withDefault("zone")), keepZone},
		{"mock", "dubbo-configurator", "interface", inputs(text("result").required().withDefault("null"), boolean("always", false)), mockResult},
	}
}

// upsert returns the items of list and the first record among them that matches. If no record
// matches, it appends an empty record and returns that.
func upsert(list any, match func(any) bool) ([]any, record) {
	for _, item := range items(list) {
		if members(item) != nil && match(item) {
			return items(list), members(item)
		}
	}
	added := record{}
	return append(items(list), added), added
}

// upsertAuthorityRule returns the rules, and the authority rule among them for the resource that
// the preset input in names. It appends that rule if it does not exist.
func upsertAuthorityRule(rules, in any) ([]any, record) {
	out, r := upsert(rules, func(r any) bool { return memberString(r, "resource") == memberString(in, "resource") })
	r["resource"] = memberString(in, "resource")
	return out, r
}

func allowCallers(rules, in any) (any, error) {
	out, r := upsertAuthorityRule(rules, in)
	r["strategy"] = 0.0 // Sentinel uses 0 for an allow list, and 1 for a deny list
	r["limitApp"] = memberString(in, "callers")
	return out, nil
}

// blockCaller removes a caller from the resource's allow list if it has one, and otherwise adds the
// caller to its deny list. It edits the existing authority rule, because Sentinel would ignore a
// second rule for the resource.
func blockCaller(rules, in any) (any, error) {
	out, r := upsertAuthorityRule(rules, in)
	callerName, listed := memberString(in, "caller"), service.Items(memberString(r, "limitApp"))
	if len(listed) > 0 && numberOr(r, "strategy", 0) == 0 {
		listed = slices.DeleteFunc(listed, func(name string) bool { return name == callerName })
	} else {
		r["strategy"] = 1.0
		if !slices.Contains(listed, callerName) {
			listed = append(listed, callerName)
		}
	}
	if len(listed) == 0 {
		return nil, service.Errorf(service.BadParam, "cannot block the only allowed caller, because an empty allow list allows all callers; allow another caller first").Keyed("last_caller")
	}
	r["limitApp"] = strings.Join(listed, ",")
	return out, nil
}

// limitCaller sets the threshold of the Sentinel flow rule for one resource and caller, and adds the rule if
// it does not exist. The rule limits the QPS (grade 1) of the resource itself (strategy 0).
func limitCaller(rules, in any) (any, error) {
	out, r := upsert(rules, func(r any) bool {
		return memberString(r, "resource") == memberString(in, "resource") && memberString(r, "limitApp") == memberString(in, "caller") && numberOr(r, "grade", 1) == 1 && numberOr(r, "strategy", 0) == 0
	})
	r["resource"] = memberString(in, "resource")
	r["limitApp"] = memberString(in, "caller")
	r["grade"] = 1.0
	r["count"] = numberOr(in, "qps", 0)
	return out, nil
}

// weightedCondition converts a Dubbo v3.0 condition to the v3.1 form.
func weightedCondition(condition string) record {
	from, to, ok := strings.Cut(strings.NewReplacer("consumer.", "", "provider.", "").Replace(condition), "=>")
	if !ok {
		from, to = "", from
	}
	destinations := []any{}
	to = strings.TrimSpace(to)
	if to != "" && to != "false" {
		destinations = append(destinations, record{"match": to})
	}
	return record{"from": record{"match": strings.TrimSpace(from)}, "to": destinations}
}

// weightPerPercent is the Dubbo weight for one percent of the calls. Dubbo gives the first
// destination one extra unit of weight, and a large value makes that error negligible.
const weightPerPercent = 100

// shiftTraffic divides calls between a stable and a canary version. It names both versions
// explicitly, because in Dubbo a provider without the parameter does not match env!=gray either.
func shiftTraffic(rules, in any) (any, error) {
	rule := members(rules)
	prefix := memberString(in, "parameter") + "="
	percent := numberOr(in, "percent", 0)
	conditions := items(rule["conditions"])
	for i, c := range conditions {
		if s, ok := c.(string); ok {
			conditions[i] = weightedCondition(s)
		}
	}
	// Find the result of an earlier shift: a condition for all calls, with two destinations or one that has
	// the full weight, all selected by the same parameter.
	conditions, c := upsert(conditions, func(c any) bool {
		to := items(member(c, "to"))
		shifted := len(to) == 2 || (len(to) == 1 && numberOr(to[0], "weight", 0) == 100*weightPerPercent)
		return shifted && memberString(member(c, "from"), "match") == "" &&
			!slices.ContainsFunc(to, func(d any) bool { return !strings.HasPrefix(memberString(d, "match"), prefix) })
	})
	to := slices.DeleteFunc([]any{
		record{"match": prefix + memberString(in, "stable"), "weight": weightPerPercent * (100 - percent)},
		record{"match": prefix + memberString(in, "canary"), "weight": weightPerPercent * percent},
	}, hasZeroWeight)
	c["from"], c["to"] = record{"match": ""}, to
	rule["configVersion"], rule["conditions"] = "v3.1", conditions
	return rule, nil
}

// keepZone adds a Dubbo condition that routes each call to the providers that have the same value
// of a parameter, such as zone, as the consumer. It does nothing if the rule already has that
// condition.
func keepZone(rules, in any) (any, error) {
	rule, name := members(rules), memberString(in, "parameter")
	var c any = "=> " + name + "=$" + name
	if memberString(rule, "configVersion") == "v3.1" {
		c = weightedCondition(scalarString(c))
	}
	if all := items(rule["conditions"]); !slices.ContainsFunc(all, func(other any) bool { return reflect.DeepEqual(c, other) }) {
		rule["conditions"] = append(all, c)
	}
	return rule, nil
}

func mockResult(rules, in any) (any, error) {
	rule, mode := members(rules), "fail"
	if memberString(rule, "scope") != "service" {
		return nil, service.Errorf(service.BadParam, "the mock preset applies to a single service, so dataId must have the form interface:version:group.configurators").
			Because("format", "example", "interface:version:group.configurators").At("dataId")
	}
	if memberString(in, "always") == "true" {
		mode = "force"
	}
	configs, c := upsert(rule["configs"], func(c any) bool { // the override that applies to all consumers
		return len(members(c)) == 2 && memberString(c, "side") == "consumer" && members(member(c, "parameters")) != nil
	})
	if len(c) == 0 {
		c["side"], c["parameters"] = "consumer", record{}
	}
	members(c["parameters"])["mock"] = mode + ":return " + memberString(in, "result")
	rule["configs"] = configs
	return rule, nil
}
