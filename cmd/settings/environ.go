package settings

import (
	"regexp"
	"slices"
	"strings"
)

// environ is the environment of the process.
type environ map[string]string

func newEnviron(vars []string) environ {
	e := make(environ, len(vars))
	for _, v := range vars {
		if name, val, found := strings.Cut(v, "="); found && !linked(val) {
			e[name] = val
		}
	}
	if e["MYSQL_SERVICE_HOST"] != "" && e["MYSQL_SERVICE_PORT"] == "" { // as in the image's properties
		e["MYSQL_SERVICE_PORT"] = "3306"
	}
	return e
}

// linked reports whether a value comes from Docker links or Kubernetes services: a
// service named pharos would set PHAROS_PORT.
func linked(val string) bool {
	return strings.HasPrefix(val, "tcp://") || strings.HasPrefix(val, "udp://") || strings.HasPrefix(val, "sctp://")
}

// serviceVariable matches the further variables that the kubelet sets for each
// service of a namespace, such as PHAROS_SERVICE_HOST and PHAROS_PORT_8848_TCP_ADDR.
var serviceVariable = regexp.MustCompile(`_(SERVICE_HOST|SERVICE_PORT(_.+)?|PORT_[0-9]+_(TCP|UDP|SCTP)(_.+)?)$`)

// image returns the value of a key in the variables of the Nacos container image.
func (e environ) image(k key) (entry, bool) {
	for _, name := range k.env {
		if v := e[name]; v != "" {
			return entry{value: v, source: "environment " + name}, true
		}
	}
	switch k.name {
	case "db.url.0", "db.user.0", "db.password.0":
		return e.mysql(k)
	case "pharos.cluster.dns":
		return e.headless()
	default:
		return entry{}, false
	}
}

// mysql returns the value of a key in the variables of the image that describe the first
// database. Kubernetes sets MYSQL_SERVICE_HOST and _PORT as well, for a service named
// mysql; they count only together with a database's name.
func (e environ) mysql(k key) (entry, bool) {
	if e["MYSQL_SERVICE_HOST"] == "" || e["MYSQL_SERVICE_DB_NAME"] == "" {
		return entry{}, false
	}
	const source = "environment MYSQL_SERVICE_"
	switch k.name {
	case "db.url.0":
		return entry{value: e.mysqlURL(), source: source + "HOST"}, true
	case "db.user.0":
		return entry{value: e["MYSQL_SERVICE_USER"], source: source + "USER"}, e["MYSQL_SERVICE_USER"] != ""
	default:
		return entry{value: e["MYSQL_SERVICE_PASSWORD"], source: source + "PASSWORD"}, e["MYSQL_SERVICE_PASSWORD"] != ""
	}
}

// headless returns the name of the headless service whose pods are the members. The Helm
// chart of Nacos sets it in three variables, without MODE; each of them alone may have
// another meaning.
func (e environ) headless() (entry, bool) {
	service, namespace, domain := e["SERVICE_NAME"], e["POD_NAMESPACE"], e["DOMAIN_NAME"]
	if service == "" || namespace == "" || domain == "" {
		return entry{}, false
	}
	return entry{value: service + "." + namespace + ".svc." + domain, source: sourcePods}, true
}

// sourcePods is the source of members that come from the variables of the Helm chart.
const sourcePods = "environment SERVICE_NAME"

// mysqlURL composes the JDBC URL as the image's own properties do.
func (e environ) mysqlURL() string {
	param := e["MYSQL_SERVICE_DB_PARAM"]
	if param == "" {
		param = "characterEncoding=utf8&connectTimeout=1000&socketTimeout=3000&autoReconnect=true&useSSL=false"
	}
	return "jdbc:mysql://" + e["MYSQL_SERVICE_HOST"] + ":" + e["MYSQL_SERVICE_PORT"] + "/" + e["MYSQL_SERVICE_DB_NAME"] + "?" + param
}

// relaxed returns the value of a key that Spring's rule finds.
func (e environ) relaxed(k key) (entry, bool) {
	for _, name := range k.variables() {
		if strings.HasPrefix(name, pharosPrefix) {
			continue // belongs to a later layer
		}
		if v, found := e[name]; found && (v != "" || k.value.TakesEmpty()) {
			return entry{value: v, source: "environment " + name}, true
		}
	}
	return entry{}, false
}

const pharosPrefix = "PHAROS_"

// own returns the value of a key in the PHAROS_ variables.
func (e environ) own(k key) (entry, bool) {
	for _, name := range k.ownVariables() {
		if v, found := e[name]; found && (v != "" || k.value.TakesEmpty()) {
			return entry{value: v, source: "environment " + name}, true
		}
	}
	return entry{}, false
}

// ownVariables returns the PHAROS_ variables of a key: the one for its flag, and the one
// for its name.
func (k key) ownVariables() []string {
	var all []string
	if k.flag != "" {
		all = append(all, pharosPrefix+variable(k.flag, "_"))
	}
	for _, v := range k.variables() {
		if !strings.HasPrefix(v, pharosPrefix) {
			v = pharosPrefix + v
		}
		all = append(all, v)
	}
	return all
}

// unknown lists PHAROS_ variables without a meaning, sorted. It leaves out those that
// Kubernetes sets for a service named pharos.
func (e environ) unknown(keys []key) []string {
	known := map[string]bool{pharosPrefix + "CONFIG": true}
	for _, name := range []string{"SERVER", "USER", "PASSWORD", "NAMESPACE", "PROFILE", "CA"} { // of the command line and the agent
		known[pharosPrefix+name] = true
	}
	for _, k := range keys {
		for _, v := range k.ownVariables() {
			known[v] = true
		}
	}
	var all []string
	for name := range e {
		if strings.HasPrefix(name, pharosPrefix) && !known[name] && !serviceVariable.MatchString(name) {
			all = append(all, name)
		}
	}
	slices.Sort(all)
	return all
}
