package dns

import "testing"

func TestServicesPage(t *testing.T) {
	if enterNamespaces(t, "curl") {
		runPage(t, "services.md")
	}
}

func TestTrafficPage(t *testing.T) {
	if enterNamespaces(t, "curl") {
		runPage(t, "traffic.md")
	}
}

// A DNS query is recorded as a dependency, with the caller identified only by its address.
func TestDNSQueriesAreDependencies(t *testing.T) {
	if enterNamespaces(t, "dig", "curl") {
		runCommands(t, t.TempDir(), []string{
			"pharos --set nacos.naming.dns.enabled=true &",
			"curl -s localhost:8848/nacos/v1/ns/instance -d 'serviceName=orders&ip=10.0.0.7&port=80'\nok",
			"dig +short orders.nacos @127.0.0.1 -p 5353\n10.0.0.7",
			`curl -s 'localhost:8848/nacos/v3/admin/governance/dependency/export?format=dot' | grep -o '".* -> .*'
"client:127.0.0.1" -> "service:public/DEFAULT_GROUP@@orders" [label="dns", style=solid];`,
		})
	}
}
