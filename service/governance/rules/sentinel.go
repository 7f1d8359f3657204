package rules

import (
	"math"
	"strings"
)

// sentinelKind returns a kind of Sentinel rule. The schemas follow isValidRule in each rule manager
// of Sentinel 1.8, which drops an invalid rule and reports it only in its own log.
func sentinelKind(id string, root Field, suffixes ...string) *Kind {
	return &Kind{ID: "sentinel-" + id, Product: "Sentinel", Group: "SENTINEL_GROUP", Suffixes: suffixes, Target: "application", Format: formatJSON, Root: root.readBy(sentinelParser)}
}

func sentinelKinds() []*Kind {
	authority := object("rule", resourceField(), intEnum("strategy", "allow", "deny").withLabel("access"), callersField("limitApp"), regexField())
	api := object("rule", text("apiName").required(), list("predicateItems", object("condition",
		text("pattern").required().withExample("/orders/**"), intEnum("matchStrategy", "exact", "prefix", "regex"),
	)).withLabel("conditions").required())
	return []*Kind{
		sentinelKind("flow", list("rules", flowRule()), "-flow-rules"),
		sentinelKind("degrade", list("rules", degradeRule()), "-degrade-rules"),
		sentinelKind("authority", list("rules", authority).withCheck(uniqueBy("resource")), "-authority-rules"),
		sentinelKind("system", list("rules", systemRule()), "-system-rules"),
		sentinelKind("param", list("rules", paramRule()), "-param-rules", "-param-flow-rules"),
		// The suffix -gateway-flow-rules would be ambiguous: it also matches the plain flow rules
		// of an application named api-gateway.
		sentinelKind("gateway", list("rules", gatewayRule()), "-gw-flow-rules", "-gateway-rules"),
		sentinelKind("api", list("rules", api).withCheck(uniqueBy("apiName")), "-gw-api-group-rules", "-api-rules"),
	}
}

func clusterKinds() []*Kind {
	port := integer("port", 1).withRange(1, math.MaxUint16).required().withExample("18730")
	kinds := []*Kind{
		sentinelKind("cluster-map", list("rules", object("tokenServer",
			text("machineId").required().withExample("10.0.0.1@8719"), text("ip").withLabel("address").required(), port,
			list("clientSet", text("machineId").withExample("10.0.0.2@8719")),
		)).withCheck(uniqueBy("machineId")), "-cluster-map"),
		sentinelKind("cluster-client", object("rule", integer("requestTimeout", 1).required().withExample("20")), "-cc-config", "-cluster-client-config"),
		sentinelKind("cluster-transport", object("rule", port, integer("idleSeconds", 1).withDefault(600)), "-cs-transport-config"),
		sentinelKind("cluster-flow", object("rule",
			number("maxAllowedQps", 0).withLabel("qps").withDefault(30000), number("exceedCount", 0).withDefault(1), number("maxOccupyRatio", 0).withDefault(1),
			integer("intervalMs", 1).withLabel("statIntervalMs").withDefault(1000), integer("sampleCount", 1).withDefault(10),
		).withCheck(checkWindow("intervalMs")), "-cs-flow-config"),
		sentinelKind("cluster-namespaces", list("applications", text("application")), "-cs-namespace-set"),
	}
	for _, k := range kinds {
		k.Root.parser = fastjsonParser
	}
	return kinds
}

func resourceField() Field  { return text("resource").required().withExample("/orders") }
func thresholdField() Field { return number("count", 0).required() }
func gradeField() Field     { return intEnum("grade", "threads", "qps").withDefault(1) }
func regexField() Field     { return boolean("regex", false).withLabel("isRegex").advanced() }

func callersField(name string) Field {
	return text(name).withLabel("callers").required().withExample("web,billing").withCheck(func(at validator, v any) {
		for caller := range strings.SplitSeq(scalarString(v), ",") {
			if caller != strings.TrimSpace(caller) {
				at.addProblem("spaces", "must not have spaces around names, because Sentinel compares names exactly")
				return
			}
		}
	})
}

func callerField(name string) Field {
	return text(name).withLabel("caller").withCheck(func(at validator, v any) {
		if s := scalarString(v); strings.Contains(s, ",") || s != strings.TrimSpace(s) {
			at.addProblem("oneCaller", "must be a single name; add a separate rule for each caller")
		}
	})
}

func flowRule() Field {
	return object("rule",
		resourceField(), callerField("limitApp").withDefault("default"), gradeField(), thresholdField(),
		intEnum("controlBehavior", "reject", "warmUp", "queue", "warmUpQueue").when("grade", "1"),
		integer("warmUpPeriodSec", 1).withDefault(10).when("controlBehavior", "1", "3"),
		integer("maxQueueingTimeMs", 1).withDefault(500).when("controlBehavior", "2", "3"),
		intEnum("strategy", "direct", "related", "chain").advanced(),
		text("refResource").required().when("strategy", "1", "2").advanced(),
		regexField(), boolean("clusterMode", false).advanced(), clusterConfig(true),
	).withCheck(checkRegex)
}

func checkRegex(at validator, v any) {
	if memberString(v, "regex") == "true" && (memberString(v, "clusterMode") == "true" || numberOr(v, "controlBehavior", 0) != 0) {
		at.child("regex").addProblem("regex", "cannot be combined with cluster mode, warm-up or queueing")
	}
}

func clusterConfig(fallsBack bool) Field {
	return object("clusterConfig",
		long("flowId", 1).required(), intEnum("thresholdType", "perInstance", "total"),
		boolean("fallbackToLocalWhenFail", fallsBack), integer("windowIntervalMs", 1).withLabel("statIntervalMs").withDefault(1000), integer("sampleCount", 1).withDefault(10),
	).required().when("clusterMode", "true").advanced().withCheck(checkWindow("windowIntervalMs"))
}

func checkWindow(name string) func(validator, any) {
	return func(at validator, v any) {
		if buckets := numberOr(v, "sampleCount", 10); buckets > 0 && math.Mod(numberOr(v, name, 1000), buckets) != 0 {
			at.child(name).addProblem("multiple", "must be a multiple of", scalarString(buckets))
		}
	}
}

func degradeRule() Field {
	return object("rule",
		resourceField(), intEnum("grade", "slowCalls", "errorRatio", "errorCount").withLabel("breakOn"),
		thresholdField().withLabel("slowMs").when("grade", "0"),
		thresholdField().withLabel("errorRatio").withRange(0, 1).when("grade", "1"),
		thresholdField().withLabel("errorCount").when("grade", "2"),
		number("slowRatioThreshold", 0).withRange(0, 1).withDefault(1).when("grade", "0"),
		integer("timeWindow", 1).required().withDefault(10), integer("minRequestAmount", 1).withDefault(5), integer("statIntervalMs", 1).withDefault(1000), regexField(),
	)
}

func systemRule() Field {
	limits := []Field{ // -1 means no limit
		number("qps", -1).withDefault(-1), long("maxThread", -1).withLabel("threads").withDefault(-1), long("avgRt", -1).withDefault(-1),
		number("highestCpuUsage", -1).withRange(-1, 1).withDefault(-1), number("highestSystemLoad", -1).withDefault(-1),
	}
	return object("rule", limits...).withCheck(func(at validator, v any) {
		for _, f := range limits {
			if numberOr(v, f.Name, -1) >= 0 {
				return
			}
		}
		at.addProblem("noLimit", "must set at least one limit")
	})
}

func controlBehaviorField() Field {
	return intEnum("controlBehavior", "reject", "", "queue").when("grade", "1")
}

func paramRule() Field {
	return object("rule",
		resourceField(), integer("paramIdx", math.MinInt32).required().withDefault(0), gradeField(), thresholdField(), long("durationInSec", 1).withDefault(1).when("grade", "1"), controlBehaviorField(),
		integer("burstCount", 0).withLabel("burst").withDefault(0).when("controlBehavior", "0"), integer("maxQueueingTimeMs", 0).withDefault(0).when("controlBehavior", "2"),
		list("paramFlowItemList", object("exception",
			text("object").withLabel("value").required(), text("classType").withDefault("java.lang.String"), integer("count", 0).required(),
		)),
		regexField(), boolean("clusterMode", false).advanced(), clusterConfig(false),
	).withCheck(checkRegex)
}

func gatewayRule() Field {
	return object("rule",
		resourceField().withExample("orders"), intEnum("resourceMode", "route", "apiName"), gradeField(), thresholdField(), long("intervalSec", 1).withLabel("durationInSec").withDefault(1), controlBehaviorField(),
		integer("burst", 0).withDefault(0).when("controlBehavior", "0"),
		integer("maxQueueingTimeoutMs", 0).withLabel("maxQueueingTimeMs").withDefault(500).when("controlBehavior", "2"),
		object("paramItem",
			intEnum("parseStrategy", "clientIP", "host", "header", "query", "cookie"), text("fieldName").withLabel("name").required().when("parseStrategy", "2", "3", "4"),
			text("pattern"), intEnum("matchStrategy", "exact", "", "regex", "contains"),
		),
	).withCheck(checkInterval)
}

// checkInterval reports a rule that sets its interval only in the Sentinel dashboard's fields,
// interval and intervalUnit. The client ignores them and uses one second.
func checkInterval(at validator, v any) {
	unit := map[float64]float64{0: 1, 1: 60, 2: 3600, 3: 86400}[numberOr(v, "intervalUnit", 0)]
	if seconds := numberOr(v, "interval", 1) * unit; member(v, "intervalSec") == nil && seconds != 1 {
		at.child("intervalSec").addProblem("interval", "is missing, and Sentinel clients ignore interval and intervalUnit; set intervalSec to", scalarString(seconds))
	}
}
