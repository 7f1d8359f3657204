package rules

import (
	"math"
	"strings"
)

// sentinelKind returns a kind of Sentinel rule. The schemas follow isValidRule in each rule manager
// of Sentinel 1.8, which drops an invalid rule and reports it only in its own log.

func sentinel(id string, root Field, suffixes ...string) *Kind {
	return &Kind{ID: "sentinel-" + id, Product: "Sentinel", Group: "SENTINEL_GROUP", Suffixes: suffixes, Target: "application", Format: formatJSON, Root: root.readBy(sentinelParser)}
}

func sentinelKinds() []*Kind {
	authority := object("rule", resource(), numbered("strategy", "allow", "deny").as("access"), callers("limitApp"), regex())
	api := object("rule", text("apiName").required(), list("predicateItems", object("condition",
		text("pattern").required().like("/orders/**"), numbered("matchStrategy", "exact", "prefix", "regex"),
	)).as("conditions").required())
	return []*Kind{
		sentinel("flow", list("rules", flowRule()), "-flow-rules"),
		sentinel("degrade", list("rules", degradeRule()), "-degrade-rules"),
		sentinel("authority", list("rules", authority).checked(unique("resource")), "-authority-rules"),
		sentinel("system", list("rules", systemRule()), "-system-rules"),
		sentinel("param", list("rules", paramRule()), "-param-rules", "-param-flow-rules"),
		// The suffix -gateway-flow-rules would be ambiguous: it also matches the plain flow rules
		// of an application named api-gateway.
		sentinel("gateway", list("rules", gatewayRule()), "-gw-flow-rules", "-gateway-rules"),
		sentinel("api", list("rules", api).checked(unique("apiName")), "-gw-api-group-rules", "-api-rules"),
	}
}

func clusterKinds() []*Kind {
	port := integer("port", 1).within(1, math.MaxUint16).required().like("18730")
	kinds := []*Kind{
		sentinel("cluster-map", list("rules", object("tokenServer",
			text("machineId").required().like("10.0.0.1@8719"), text("ip").as("address").required(), port,
			list("clientSet", text("machineId").like("10.0.0.2@8719")),
		)).checked(unique("machineId")), "-cluster-map"),
		sentinel("cluster-client", object("rule", integer("requestTimeout", 1).required().like("20")), "-cc-config", "-cluster-client-config"),
		sentinel("cluster-transport", object("rule", port, integer("idleSeconds", 1).or(600)), "-cs-transport-config"),
		sentinel("cluster-flow", object("rule",
			number("maxAllowedQps", 0).as("qps").or(30000), number("exceedCount", 0).or(1), number("maxOccupyRatio", 0).or(1),
			integer("intervalMs", 1).as("statIntervalMs").or(1000), integer("sampleCount", 1).or(10),
		).checked(window("intervalMs")), "-cs-flow-config"),
		sentinel("cluster-namespaces", list("applications", text("application")), "-cs-namespace-set"),
	}
	for _, k := range kinds {
		k.Root.parser = fastjsonParser
	}
	return kinds
}

func resource() Field  { return text("resource").required().like("/orders") }
func threshold() Field { return number("count", 0).required() }
func grade() Field     { return numbered("grade", "threads", "qps").or(1) }
func regex() Field     { return flag("regex", false).as("isRegex").advanced() }

func callers(name string) Field {
	return text(name).as("callers").required().like("web,billing").checked(func(at place, v any) {
		for caller := range strings.SplitSeq(str(v), ",") {
			if caller != strings.TrimSpace(caller) {
				at.fail("spaces", "must not have spaces around names, because Sentinel compares names exactly")
				return
			}
		}
	})
}

func caller(name string) Field {
	return text(name).as("caller").checked(func(at place, v any) {
		if s := str(v); strings.Contains(s, ",") || s != strings.TrimSpace(s) {
			at.fail("oneCaller", "must be a single name; add a separate rule for each caller")
		}
	})
}

func flowRule() Field {
	return object("rule",
		resource(), caller("limitApp").or("default"), grade(), threshold(),
		numbered("controlBehavior", "reject", "warmUp", "queue", "warmUpQueue").when("grade", "1"),
		integer("warmUpPeriodSec", 1).or(10).when("controlBehavior", "1", "3"),
		integer("maxQueueingTimeMs", 1).or(500).when("controlBehavior", "2", "3"),
		numbered("strategy", "direct", "related", "chain").advanced(),
		text("refResource").required().when("strategy", "1", "2").advanced(),
		regex(), flag("clusterMode", false).advanced(), clusterConfig(true),
	).checked(checkRegex)
}

func checkRegex(at place, v any) {
	if word(v, "regex") == "true" && (word(v, "clusterMode") == "true" || numberOr(v, "controlBehavior", 0) != 0) {
		at.in("regex").fail("regex", "cannot be combined with cluster mode, warm-up or queueing")
	}
}

func clusterConfig(fallsBack bool) Field {
	return object("clusterConfig",
		long("flowId", 1).required(), numbered("thresholdType", "perInstance", "total"),
		flag("fallbackToLocalWhenFail", fallsBack), integer("windowIntervalMs", 1).as("statIntervalMs").or(1000), integer("sampleCount", 1).or(10),
	).required().when("clusterMode", "true").advanced().checked(window("windowIntervalMs"))
}

func window(name string) func(place, any) {
	return func(at place, v any) {
		if buckets := numberOr(v, "sampleCount", 10); buckets > 0 && math.Mod(numberOr(v, name, 1000), buckets) != 0 {
			at.in(name).fail("multiple", "must be a multiple of", str(buckets))
		}
	}
}

func degradeRule() Field {
	return object("rule",
		resource(), numbered("grade", "slowCalls", "errorRatio", "errorCount").as("breakOn"),
		threshold().as("slowMs").when("grade", "0"),
		threshold().as("errorRatio").within(0, 1).when("grade", "1"),
		threshold().as("errorCount").when("grade", "2"),
		number("slowRatioThreshold", 0).within(0, 1).or(1).when("grade", "0"),
		integer("timeWindow", 1).required().or(10), integer("minRequestAmount", 1).or(5), integer("statIntervalMs", 1).or(1000), regex(),
	)
}

func systemRule() Field {
	limits := []Field{ // -1 means no limit
		number("qps", -1).or(-1), long("maxThread", -1).as("threads").or(-1), long("avgRt", -1).or(-1),
		number("highestCpuUsage", -1).within(-1, 1).or(-1), number("highestSystemLoad", -1).or(-1),
	}
	return object("rule", limits...).checked(func(at place, v any) {
		for _, f := range limits {
			if numberOr(v, f.Name, -1) >= 0 {
				return
			}
		}
		at.fail("noLimit", "must set at least one limit")
	})
}

func pacing() Field { return numbered("controlBehavior", "reject", "", "queue").when("grade", "1") }

func paramRule() Field {
	return object("rule",
		resource(), integer("paramIdx", math.MinInt32).required().or(0), grade(), threshold(), long("durationInSec", 1).or(1).when("grade", "1"), pacing(),
		integer("burstCount", 0).as("burst").or(0).when("controlBehavior", "0"), integer("maxQueueingTimeMs", 0).or(0).when("controlBehavior", "2"),
		list("paramFlowItemList", object("exception",
			text("object").as("value").required(), text("classType").or("java.lang.String"), integer("count", 0).required(),
		)),
		regex(), flag("clusterMode", false).advanced(), clusterConfig(false),
	).checked(checkRegex)
}

func gatewayRule() Field {
	return object("rule",
		resource().like("orders"), numbered("resourceMode", "route", "apiName"), grade(), threshold(), long("intervalSec", 1).as("durationInSec").or(1), pacing(),
		integer("burst", 0).or(0).when("controlBehavior", "0"),
		integer("maxQueueingTimeoutMs", 0).as("maxQueueingTimeMs").or(500).when("controlBehavior", "2"),
		object("paramItem",
			numbered("parseStrategy", "clientIP", "host", "header", "query", "cookie"), text("fieldName").as("name").required().when("parseStrategy", "2", "3", "4"),
			text("pattern"), numbered("matchStrategy", "exact", "", "regex", "contains"),
		),
	).checked(checkInterval)
}

// checkInterval reports a rule that sets its interval only in the Sentinel dashboard's fields,
// interval and intervalUnit. The client ignores them and uses one second.
func checkInterval(at place, v any) {
	unit := map[float64]float64{0: 1, 1: 60, 2: 3600, 3: 86400}[numberOr(v, "intervalUnit", 0)]
	if seconds := numberOr(v, "interval", 1) * unit; member(v, "intervalSec") == nil && seconds != 1 {
		at.in("intervalSec").fail("interval", "is missing, and Sentinel clients ignore interval and intervalUnit; set intervalSec to", str(seconds))
	}
}
