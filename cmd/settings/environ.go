package settings

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// environ maps environment variable names to values.
type environ map[string]string

func newEnviron(vars []string) environ {
	e := make(environ, len(vars))
	for _, v := range vars {
		if name, val, found := strings.Cut(v, "="); found && !isServiceLink(val) {
			if strings.HasPrefix(name, "MYSQL_") && !strings.HasSuffix(name, "_PASSWORD") {
				val = strings.TrimSpace(val) // Docker keeps the trailing spaces of a line in an env file
			}
			e[name] = val
		}
	}
	if e["MYSQL_SERVICE_HOST"] != "" && e["MYSQL_SERVICE_PORT"] == "" { // the Nacos image's default
		e["MYSQL_SERVICE_PORT"] = "3306"
	}
	return e
}

// clearIneffective empties the image variables whose values select nothing in Nacos, and returns a
// note for each. The image's start script compares most of them with a keyword, and ignores any
// other value.
func (e environ) clearIneffective() (notes []string) {
	isInvalid := func(name string, v value) bool { return v.Set(e[name]) != nil }
	equals := func(name, word string) bool { return strings.EqualFold(strings.TrimSpace(e[name]), word) }
	for _, v := range []struct {
		name, expected string
		isIneffective  bool
	}{
		{"PREFER_HOST_MODE", "hostname or ip", isInvalid("PREFER_HOST_MODE", preferHostValue(new(bool)))},
		{"EMBEDDED_STORAGE", "embedded", isInvalid("EMBEDDED_STORAGE", embeddedValue(new(bool)))},
		// The mode ai disables features in Nacos, and Pharos does not support it.
		{"FUNCTION_MODE", "all, config or naming", isInvalid("FUNCTION_MODE", functionMode(new(string))) && !equals("FUNCTION_MODE", "ai")},
		// The image's README lists "mysql / empty". Any other word may name a database plugin.
		{"SPRING_DATASOURCE_PLATFORM", "mysql, postgresql or no value", equals("SPRING_DATASOURCE_PLATFORM", "empty")},
	} {
		if v.isIneffective && e[v.name] != "" {
			notes = append(notes, e.describeIneffective(v.name, v.expected))
			e[v.name] = ""
		}
	}
	return notes
}

func (e environ) describeIneffective(name, expected string) string {
	return name + "=" + settingDef{}.quoteInvalid(e[name]) + " (environment; expected " + expected + ")"
}

// isServiceLink reports whether a value was injected by Docker links or Kubernetes services. A
// service named pharos would otherwise set PHAROS_PORT.
func isServiceLink(val string) bool {
	return strings.HasPrefix(val, "tcp://") || strings.HasPrefix(val, "udp://") || strings.HasPrefix(val, "sctp://")
}

// serviceVariable matches the host and port variables that the kubelet sets for each service in a
// namespace, such as PHAROS_SERVICE_HOST and PHAROS_PORT_8848_TCP_ADDR.
var serviceVariable = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT_[0-9]+_(TCP|UDP|SCTP)(_.+)?)$`)

// lookupImage looks up a key in the environment variables of the Nacos container image.
func (e environ) lookupImage(k settingDef) (entry, bool) {
	for _, name := range k.env {
		if v := e[name]; v != "" {
			return entry{value: v, source: "environment " + name}, true
		}
	}
	if k.name == "pharos.cluster.dns" {
		return e.headlessService()
	}
	return entry{}, false
}

// hasMySQL reports whether the variables with the given prefix describe a database. Kubernetes also
// sets the host and the port for a service named mysql, so the database name is required.
func (e environ) hasMySQL(prefix string) bool {
	return e[prefix+"HOST"] != "" && e[prefix+"DB_NAME"] != ""
}

// mysqlVariable returns a setting of the first database from the variables with the given prefix.
func (e environ) mysqlVariable(name, prefix, tls string) (entry, bool) {
	source := "environment " + prefix
	switch name {
	case "db.url.0":
		return entry{value: e.mysqlURL(prefix, e[prefix+"DB_NAME"], tls), source: source + "HOST"}, true
	case "db.user.0":
		return entry{value: e[prefix+"USER"], source: source + "USER"}, e[prefix+"USER"] != ""
	case "db.password.0":
		return entry{value: e[prefix+"PASSWORD"], source: source + "PASSWORD"}, e[prefix+"PASSWORD"] != ""
	default:
		return entry{}, false
	}
}

// headlessService returns the DNS name of the headless service whose pods are the members. The
// Nacos Helm chart passes the name in SERVICE_NAME, POD_NAMESPACE and DOMAIN_NAME, and does not set
// MODE. All three variables are required, because each alone may mean something else.
func (e environ) headlessService() (entry, bool) {
	service, namespace, domain := e["SERVICE_NAME"], e["POD_NAMESPACE"], e["DOMAIN_NAME"]
	if service == "" || namespace == "" || domain == "" {
		return entry{}, false
	}
	return entry{value: service + "." + namespace + ".svc." + domain, source: sourcePods}, true
}

// sourcePods is the source label for members configured by the Helm chart's variables.
const sourcePods = "environment SERVICE_NAME"

// mysqlURL builds the JDBC URL the way the Nacos image's application.properties does.
func (e environ) mysqlURL(prefix, database, tls string) string {
	param := cmp.Or(e[prefix+"DB_PARAM"], "characterEncoding=utf8&connectTimeout=1000&socketTimeout=3000&autoReconnect=true&"+tls)
	return "jdbc:mysql://" + e[prefix+"HOST"] + ":" + cmp.Or(e[prefix+"PORT"], "3306") + "/" + database + "?" + param
}

// lookupSpring looks up a key in the environment using Spring's relaxed binding.
func (e environ) lookupSpring(k settingDef) (entry, bool) {
	for _, name := range k.springVariables() {
		if strings.HasPrefix(name, pharosPrefix) {
			continue // handled by lookupPharos, which has higher precedence
		}
		if v, found := e[name]; found && (v != "" || k.value.TakesEmpty()) {
			return entry{value: v, source: "environment " + name}, true
		}
	}
	return entry{}, false
}

const pharosPrefix = "PHAROS_"

// lookupPharos looks up a key in the PHAROS_ variables.
func (e environ) lookupPharos(k settingDef) (entry, bool) {
	for _, name := range k.pharosVariables() {
		if v, found := e[name]; found && (v != "" || k.value.TakesEmpty()) {
			return entry{value: v, source: "environment " + name}, true
		}
	}
	return entry{}, false
}

// pharosVariables returns a key's PHAROS_ variable names, derived from its flag and from its name.
func (k settingDef) pharosVariables() []string {
	var all []string
	if k.flag != "" {
		all = append(all, pharosPrefix+envName(k.flag, "_"))
	}
	for _, v := range k.springVariables() {
		if !strings.HasPrefix(v, pharosPrefix) {
			v = pharosPrefix + v
		}
		all = append(all, v)
	}
	return all
}

// unknownVariables returns the unrecognized PHAROS_ and NACOS_AUTH_ variables, sorted. It omits the
// variables that Kubernetes sets for a service named pharos.
func (e environ) unknownVariables(keys []settingDef) []string {
	known := map[string]bool{pharosPrefix + "CONFIG": true, "NACOS_AUTH_ALLOW_ANONYMOUS_AI_ENABLED": true} // the second is reported separately
	for _, name := range []string{"SERVER", "USER", "PASSWORD", "NAMESPACE", "PROFILE", "CA"} {            // used by the command line and the agent
		known[pharosPrefix+name] = true
	}
	for _, k := range keys {
		for _, v := range slices.Concat(k.pharosVariables(), k.env) {
			known[v] = true
		}
	}
	var all []string
	for name := range e {
		if hasAnyPrefix(name, pharosPrefix, "NACOS_AUTH_") && !known[name] && !serviceVariable.MatchString(name) {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return all
}
