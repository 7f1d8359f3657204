package settings

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
)

// options returns the properties that Nacos gets from the environment in other forms than
// upper-case variables: variables that are named like a property, JVM options, the JSON in
// SPRING_APPLICATION_JSON, and program arguments. Later forms override earlier ones, as in Spring.
// Options cannot set the settings that only Pharos has.
func (e environ) options(keys []settingDef) *propertiesFile {
	var all, arguments []property
	for _, name := range slices.Sorted(maps.Keys(e)) {
		dotted := strings.ReplaceAll(name, "_", ".")
		if strings.Contains(name, ".") {
			all = append(all, property{key: name, value: e[name], file: "environment " + name})
		} else if dotted != name && name == strings.ToLower(name) { // such as server_port
			if _, isKey := findKey(dotted, keys); isKey {
				all = append(all, property{key: dotted, value: e[name], file: "environment " + name})
			}
		}
	}
	for _, name := range optionsVariables() {
		for word := range strings.FieldsSeq(e[name]) {
			option, value, _ := strings.Cut(strings.Trim(word, `"'`), "=")
			key := option[min(2, len(option)):] // without the leading "-D" or "--"
			p := property{key: key, value: strings.Trim(value, `"'`), file: "environment " + name}
			if strings.HasPrefix(option, "-D") {
				all = append(all, p)
			} else if strings.HasPrefix(option, "--") {
				arguments = append(arguments, p)
			}
		}
	}
	var tree map[string]any
	d := json.NewDecoder(strings.NewReader(e["SPRING_APPLICATION_JSON"]))
	d.UseNumber()
	if d.Decode(&tree) == nil { // Nacos would not start with invalid JSON
		all = flattenJSON(all, "", tree)
	}
	all = slices.DeleteFunc(append(all, arguments...), func(p property) bool {
		return p.value == "" || strings.HasPrefix(p.key, "pharos.")
	})
	return mergeDocuments("", [][]property{all})
}

// optionsVariables returns the variables that hold JVM options, from lowest to highest precedence.
func optionsVariables() []string {
	return []string{"JAVA_TOOL_OPTIONS", "JDK_JAVA_OPTIONS", "JAVA_OPT", "CUSTOM_NACOS_MEMORY", "_JAVA_OPTIONS", "JAVA_OPT_EXT"}
}

// flattenJSON appends the values in a JSON tree to all, under their property names.
func flattenJSON(all []property, name string, tree any) []property {
	switch v := tree.(type) {
	case map[string]any:
		for _, child := range slices.Sorted(maps.Keys(v)) {
			all = flattenJSON(all, joinKey(name, child), v[child])
		}
	case []any:
		for i, element := range v {
			all = flattenJSON(all, name+"["+strconv.Itoa(i)+"]", element)
		}
	case nil: // a JSON null sets no property
	default:
		all = append(all, property{key: name, value: fmt.Sprint(v), file: "environment SPRING_APPLICATION_JSON"})
	}
	return all
}

// joinKey appends a child's name to a property name.
func joinKey(parent, child string) string {
	if parent == "" || strings.HasPrefix(child, "[") {
		return parent + child
	}
	return parent + "." + child
}

// isScriptVariable reports whether source is a variable that the image's start script passes as the
// last JVM option, so that it overrides all other sources of Nacos.
func isScriptVariable(source string) bool {
	return slices.Contains([]string{"NACOS_AUTH_ENABLE", "NACOS_AUTH_ADMIN_ENABLE", "NACOS_AUTH_CONSOLE_ENABLE", "NACOS_SERVER_IP"}, strings.TrimPrefix(source, "environment "))
}

// lookupImageFile looks up a key in the variables that the settings files of the Nacos images refer
// to. The variables of Nacos 1.1 name a primary database and a replica.
func (e environ) lookupImageFile(k settingDef) (entry, bool) {
	variable := func(name string) (entry, bool) { return entry{e[name], "environment " + name}, e[name] != "" }
	const primary, replica = "MYSQL_MASTER_SERVICE_", "MYSQL_SLAVE_SERVICE_"
	switch {
	case k.name == "nacos.console.contextPath":
		return variable("NACOS_CONSOLE_CONTEXT_PATH")
	case e.hasMySQL("MYSQL_SERVICE_"):
		if k.name == "db.url.1" && e["MYSQL_DATABASE_NUM"] == "2" { // up to 2.0.3, the image repeats the URL
			k.name = "db.url.0"
		}
		return e.mysqlVariable(k.name, "MYSQL_SERVICE_", "useSSL="+cmp.Or(e["MYSQL_SSL_ENABLE"], "false"))
	case e.hasMySQL(primary) && k.name == "server.port":
		return variable("NACOS_SERVER_PORT")
	case e.hasMySQL(primary) && k.name == "db.url.1" && e[replica+"HOST"] != "":
		return entry{e.mysqlURL(replica, e[primary+"DB_NAME"], "useSSL=false"), "environment " + replica + "HOST"}, true
	case e.hasMySQL(primary):
		return e.mysqlVariable(k.name, primary, "useSSL=false")
	}
	pgsqlVariables := map[string]string{"db.url.0": "PGSQL_URL", "db.user.0": "PGSQL_USERNAME", "db.password.0": "PGSQL_PASSWORD"}
	return variable(pgsqlVariables[k.name]) // any other key yields an empty name, which is not found
}
