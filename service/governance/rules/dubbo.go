package rules

import (
	"maps"
	"math"
	"regexp"
	"slices"
	"strings"
)

// dubboKind returns a kind of Dubbo rule. A new rule also gets the fields in initialFields. The
// lists in these rules are required, because Dubbo 3.3 may keep its previous rule when it receives
// an empty list.
func dubboKind(id, suffix, target string, root Field, initialFields record) *Kind {
	k := &Kind{ID: "dubbo-" + id, Product: "Dubbo", Group: "dubbo", Suffixes: []string{suffix}, Target: target, Format: formatYAML, Root: root.readBy(dubboParser)}
	if root.Type == Object {
		k.newRule = func(name string) any {
			scope, key := scopeOf(name)
			v := record{"configVersion": "v3.0", "key": key, "enabled": true}
			if target != "application" {
				v["scope"] = scope
			}
			maps.Copy(v, initialFields)
			return v
		}
	}
	return k
}

func dubboKinds() []*Kind {
	script := object("rule",
		configVersionField(), ruleKeyField(), boolean("enabled", false).required(), boolean("force", false), priorityField(),
		text("type").exactType().withLabel("language").withDefault("javascript"), field("script", Code).exactType().required(),
	)
	return []*Kind{
		dubboKind("tag", ".tag-router", "application", tagRule(), nil),
		dubboKind("condition", ".condition-router", "applicationOrInterface", conditionRule(), record{"runtime": true}),
		dubboKind("configurator", ".configurators", "applicationOrInterface", configuratorRule(), nil),
		// A script is code that every consumer runs, so it requires an explicit "enabled: true".
		dubboKind("script", ".script-router", "application", script, record{"enabled": false, "type": "javascript"}),
		dubboKind("mesh", ".MESHAPPRULE", "application", list("rules", meshRule()).required(), nil),
	}
}

// scopeOf returns the scope and key of the Dubbo rule for a data ID without its suffix. The data ID
// names a service as interface:version:group, whereas the key uses group/interface:version.
func scopeOf(target string) (scope, key string) {
	parts := strings.Split(target, ":")
	if len(parts) != 3 {
		return "application", target
	}
	return "service", strings.Trim(parts[2]+"/"+parts[0]+":"+parts[1], "/:")
}

func configVersionField() Field { return text("configVersion").exactType().advanced() }

func priorityField() Field { return integer("priority", math.MinInt32).advanced() }

// labelsField returns a mapping field whose values Dubbo converts to strings.
func labelsField(name string) Field {
	return field(name, Map).withCheck(func(at validator, v any) {
		for _, key := range slices.Sorted(maps.Keys(members(v))) {
			if x := member(v, key); x == nil || !Text.accepts(x) {
				at.addProblem("label", "must have a single value for label", key)
			}
		}
	})
}

func ruleKeyField() Field { return text("key").withLabel("ruleKey").exactType().required().advanced() }

func ruleScopeField() Field {
	return oneOf("scope", "application", "service").advanced().withCheck(func(at validator, v any) {
		if scope, _ := scopeOf(at.target); scope != scalarString(v) {
			at.addProblem("scope", "does not match the data ID; Dubbo expects the data ID of a service rule to start with interface:version:group (with both colons)")
		}
	})
}

func stringMatchField(name string) Field {
	return object(name, text("exact"), text("prefix"), text("regex"), text("wildcard")).withCheck(func(at validator, v any) {
		if len(members(v)) == 0 {
			at.addProblem("empty", "must have at least one entry")
		}
	})
}

// paramMatchesField returns the schema of a list of conditions on call parameters.
func paramMatchesField(name string) Field {
	return list(name, object("condition", text("key").withLabel("parameter").required().withExample("env"), stringMatchField("value").required())).withLabel("paramMatches")
}

func addressesField(name string) Field {
	return list(name, text("address").withExample("10.0.0.1:20880"))
}

// checkMatch reports a match clause that Dubbo would ignore because of the rule's configVersion.
func checkMatch(at validator, v any) {
	if len(items(v))+len(members(v)) > 0 && !strings.HasPrefix(memberString(at.root, "configVersion"), "v3.0") {
		at.addProblem("version", "is ignored unless configVersion is", "v3.0")
	}
}

func tagRule() Field {
	tag := object("tag", text("name").exactType().required().withExample("gray"), paramMatchesField("match").withCheck(checkMatch), addressesField("addresses")).withCheck(func(at validator, v any) {
		if (len(items(member(v, "match"))) == 0) == (len(items(member(v, "addresses"))) == 0) {
			at.addProblem("either", "must have either match or addresses, but not both")
		}
	})
	return object("rule", configVersionField(), ruleKeyField(), boolean("enabled", true), boolean("force", false), priorityField(),
		list("tags", tag).required().withCheck(uniqueBy("name")))
}

func conditionRule() Field {
	const atom = `\s*[^&!=,\s]+\s*`
	const term = atom + `(!?=` + atom + `(,` + atom + `)*)+`
	grammar := regexp.MustCompile(`^\s*(|true|false|` + term + `(&` + term + `)*)\s*$`)
	expression := func(name, example string) Field {
		sides := strings.Count(example, "=>") + 1
		return text(name).withLabel("condition").withExample(example).withCheck(func(at validator, v any) {
			parts := strings.Split(scalarString(v), "=>")
			if len(parts) > sides || slices.ContainsFunc(parts, func(s string) bool { return !grammar.MatchString(s) }) {
				at.addProblem("syntax", "must look like", example)
			}
		})
	}
	weighted := object("route",
		object("from", expression("match", "method=get,list & zone=a")),
		list("to", object("destination", expression("match", "env=gray"), integer("weight", 0).withDefault(100))).withCheck(checkWeights),
	)
	return object("rule",
		oneOf("configVersion", "v2.7", "v3.0", "v3.1").withDefault("v2.7"), ruleScopeField(), ruleKeyField(), boolean("enabled", true), boolean("force", false), priorityField(), boolean("runtime", true).advanced(),
		list("conditions", expression("condition", "method=get,list & zone=a => env!=gray")).required().when("configVersion", "v2.7", "v3.0"),
		list("conditions", weighted).withLabel("routes").required().when("configVersion", "v3.1"),
	)
}

func hasZeroWeight(destination any) bool { return numberOr(destination, "weight", 1) == 0 }

// checkWeights records a problem for each destination with a weight of 0, unless it is the only
// destination. Such a destination would still get calls, because Dubbo replaces a weight of 0 with
// 100 in a condition, and with 1 in a mesh rule.
func checkWeights(at validator, v any) {
	for i, destination := range items(v) {
		if len(items(v)) > 1 && hasZeroWeight(destination) {
			at.item(i).child("weight").addProblem("zeroWeight", "must not be 0, because Dubbo still sends calls to such a destination; remove the destination instead")
		}
	}
}

// dropZeroWeights removes the destinations with a weight of 0 from a condition rule, so that
// presets and intentions can edit a rule that has them. If all destinations of a condition have a
// weight of 0, it keeps the destinations and removes their weight fields.
func dropZeroWeights(rule any) {
	for _, condition := range items(member(rule, "conditions")) {
		to := items(member(condition, "to"))
		if rest := slices.DeleteFunc(slices.Clone(to), hasZeroWeight); len(rest) > 0 {
			members(condition)["to"] = rest
			continue
		}
		for _, destination := range to {
			delete(members(destination), "weight")
		}
	}
}

func configuratorRule() Field {
	address := func(name string) Field { return object(name, text("exact"), text("wildcard"), text("cird")) } // "cird" is Dubbo's spelling
	anyOf := func(name string) Field { return object(name, list("oneof", stringMatchField("condition"))) }
	override := object("override",
		oneOf("side", "consumer", "provider").required().withDefault("consumer"), field("parameters", Map).required().withCheck(checkParameters),
		object("match", address("address"), address("providerAddress"), anyOf("service").withLabel("interface"), anyOf("app").withLabel("application"), paramMatchesField("param")).
			advanced().withCheck(checkMatch),
		addressesField("addresses").advanced(), addressesField("providerAddresses").advanced(),
		list("applications", text("application")).advanced(), list("services", text("interface")).advanced(),
	)
	key := ruleKeyField().withCheck(func(at validator, v any) {
		if _, want := scopeOf(at.target); scalarString(v) != want {
			at.addProblem("key", "must match the data ID; expected", want)
		}
	})
	return object("rule", configVersionField(), ruleScopeField().required(), key, boolean("enabled", true), list("configs", override).required())
}

// checkParameters reports parameters that would corrupt the URL into which Dubbo joins them without
// escaping.
func checkParameters(at validator, v any) {
	for _, name := range slices.Sorted(maps.Keys(members(v))) {
		if value := memberString(v, name); value == "" || strings.Contains(name+value, "&") {
			at.addProblem("parameter", "must have a non-empty scalar value without & for parameter", name)
		}
	}
}

func meshRule() Field {
	const version = "service.dubbo.apache.org/v1alpha1"
	detail := object("route", text("name"),
		list("match", object("condition", labelsField("sourceLabels"), object("method", stringMatchField("name_match").withLabel("name")))),
		list("route", object("destination", object("destination", text("host"), text("subset").required()).required(), integer("weight", 0).exactType())).withLabel("to").required().withCheck(checkWeights),
	)
	return object("rule",
		text("apiVersion").withLabel("configVersion").required().withDefault(version).advanced(),
		oneOf("kind", "DestinationRule", "VirtualService").required().withDefault("DestinationRule"), field("metadata", Map).advanced(),
		object("spec", text("host"), list("subsets", object("subset", text("name").required(), labelsField("labels"))).required().withCheck(uniqueBy("name"))).
			withLabel("instances").required().when("kind", "DestinationRule"),
		object("spec", list("hosts", text("host")), list("dubbo", object("rule",
			text("name"), list("services", stringMatchField("interface")), list("routedetail", detail).withLabel("routes").required(),
		)).withLabel("rules").required()).withLabel("routing").required().when("kind", "VirtualService"),
	)
}
