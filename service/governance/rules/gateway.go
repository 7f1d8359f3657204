package rules

import (
	"math"
	"net/url"
	"strings"
)

func gatewayKinds() []*Kind {
	route := object("route",
		text("id").withExample("orders"), text("uri").required().withExample("lb://orders").withCheck(checkURI), integer("order", math.MinInt32).withDefault(0),
		list("predicates", factoryField("predicate", "Path=/orders/**", true)).required(),
		list("filters", factoryField("filter", "StripPrefix=1", false)), field("metadata", Map).advanced(),
	)
	route.expand = expandRoute
	routes := list("routes", route).readBy(springBinder)
	kind := func(id, path string) *Kind {
		return &Kind{
			ID: id, Product: "Spring Cloud Gateway", Group: "DEFAULT_GROUP", Suffixes: []string{".yaml", ".yml"}, Target: "application",
			Format: formatYAML, Path: path, Root: routes,
		}
	}
	return []*Kind{
		kind("gateway-webflux", "spring.cloud.gateway.server.webflux.routes"),
		kind("gateway-webmvc", "spring.cloud.gateway.server.webmvc.routes"),
		kind("gateway-classic", "spring.cloud.gateway.routes"),
		kind("gateway-mvc", "spring.cloud.gateway.mvc.routes"),
	}
}

// factoryField returns the schema of a route predicate or filter, in expanded or shortcut form. It
// accepts any factory name, because applications can add their own.
func factoryField(name, example string, needsArgs bool) Field {
	short := text(name).required().withExample(example).withCheck(func(at validator, v any) {
		factory, _, hasArgs := strings.Cut(scalarString(v), "=")
		if strings.HasPrefix(factory, "${") { // Spring resolves the placeholder at run time
			return
		}
		isName := factory != "" && !javaNonString.MatchString(factory) && !strings.ContainsAny(factory, " /:,")
		if !isName || (needsArgs && !hasArgs) {
			at.addProblem("syntax", "must look like", example)
		}
	})
	f := object(name, text("name").required(), field("args", Map).withLabel("parameters"))
	f.Short = &short
	return f
}

func checkURI(at validator, v any) {
	if hasPlaceholder(v) {
		return
	}
	// Java does not accept a name with an underscore as a host, and parses host:port as having the
	// scheme "host". The last test below detects that case, in which only digits follow the scheme.
	u, err := url.Parse(scalarString(v))
	if err != nil || u.Scheme == "" || strings.Contains(u.Host, "_") || u.Host+u.Path+strings.Trim(u.Opaque, "0123456789") == "" {
		at.addProblem("uri", "must have a scheme and a host name without underscores, such as", "lb://orders", "http://10.0.0.1:8080")
	}
}
