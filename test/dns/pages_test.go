package dns

import (
	"testing"

	"github.com/pharos-registry/pharos/test/support/manual"
	"github.com/pharos-registry/pharos/test/support/server"
)

// afterQuickStart starts a server on the default port, which the pages show in their output.
func afterQuickStart(t *testing.T) *manual.Shell {
	t.Helper()
	return manual.AfterQuickStart(t, server.Start(t, server.Options{Port: 8848, DefaultAuth: true}))
}

func TestServicesPage(t *testing.T) {
	if enterNamespaces(t, "curl") {
		afterQuickStart(t).Await(manual.Code(t, "services.md", "console") + manual.Code(t, "catalog.md", "console"))
	}
}

func TestTrafficPage(t *testing.T) {
	if enterNamespaces(t, "curl") {
		afterQuickStart(t).Await(manual.Code(t, "traffic.md", "console"))
	}
}

// A DNS query is recorded as a dependency, with the caller identified only by its address.
func TestDNSQueriesAreDependencies(t *testing.T) {
	if enterNamespaces(t, "dig", "curl") {
		manual.NewShell(t, nil).Await(`
$ pharos --set nacos.naming.dns.enabled=true &
$ curl -s localhost:8848/nacos/v1/ns/instance -d 'serviceName=orders&ip=10.0.0.7&port=80'
ok
$ dig +short orders.nacos @127.0.0.1 -p 5353
10.0.0.7
$ curl -s 'localhost:8848/nacos/v3/admin/governance/dependency/export?format=dot' | grep -o '".* -> .*'
"client:127.0.0.1" -> "service:public/DEFAULT_GROUP@@orders" [label="dns", style=solid];`)
	}
}
