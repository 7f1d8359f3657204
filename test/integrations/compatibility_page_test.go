package integrations

import (
	"cmp"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const pagePath = "../../docs/reference/compatibility.md"

// intro is the introduction of the compatibility page. It uses ' for the backquote, which a raw
// string cannot contain.
const intro = `# Compatibility

This page lists the SDKs, frameworks, gateways and tools that are tested against Pharos. 'make integrations' generates it from the test results; do not edit it.
For responses that differ from Nacos, see [Differences from Nacos](differences.md).

Each test runs an unmodified, published release of the product from a [small driver application](../../test/integrations/README.md), with authentication enforced.
Rows marked *replay* are weaker evidence, because the product itself did not run. Instead, a driver sends the requests found in the source code of the product and validates the responses as the product would.

| Term | Meaning |
|---|---|
| register | Every node lists the registered instance as healthy. This is checked again 30 seconds after the failure, when an instance without a live client would have expired. |
| discover | The product sees instances being added and removed. |
| config | The product receives each new version of a config. |
| One node | All checks run before and after the server is killed with 'kill -9' and restarted. |
| Three nodes | All checks run before and after a random node is killed with 'kill -9'. The node stays down. |
| balancer | The product connects through a TCP load balancer instead of listing all nodes. |

Products are not restarted after the failure. Unless noted, they log in as a user with read and write permission on the default namespace.
`

// manualResults ends the page. Like intro, it uses ' for the backquote.
const manualResults = `
## Tested manually

[nacos-controller](https://github.com/nacos-group/nacos-controller) at commit 7c9af96 was run once against three nodes on Kubernetes 1.34, with 'pharos.auth.mode=off'.
It synchronized a ConfigMap in both directions, and registered the pods of a Service, including a replaced pod. Its service sync sends no password or token, so it is denied in the other modes once an administrator exists.

## Open-source Nacos setups

Pharos replaced the Nacos server in each of these setups once, outside the automated tests. Every setup started, as 'pharos preflight' had predicted.
Every node served each config byte for byte over HTTP and gRPC, and reported no change to a listener that had the current content. A newly published config and a newly registered instance appeared on every node.

Docker, Kubernetes and Ansible did not run. Each node ran in a network namespace, with the user and directories of the Pharos image, and with the variables and mounted files of the setup.
The unmodified SQL file of the setup was loaded into MariaDB or PostgreSQL, which was reachable at the address and with the account in the settings. A setup without an SQL file used the Nacos schema that its row names.
The storage is MySQL unless the row says otherwise.

| Repository | Revision | Setup | Configs served | Changes and extra steps |
|---|---|---|---|---|
| [yangzongzhuan/RuoYi-Cloud](https://github.com/yangzongzhuan/RuoYi-Cloud) | v3.6.8 | Compose, Nacos 3.0 | 9 of 9 | None |
| [yangzongzhuan/RuoYi-Cloud](https://github.com/yangzongzhuan/RuoYi-Cloud) | v3.6.6 | Compose, untagged image | 9 of 9 | None |
| [dromara/RuoYi-Cloud-Plus](https://github.com/dromara/RuoYi-Cloud-Plus) | a703385 | Compose, custom JAR of Nacos 2.3 | 28 of 28 | The settings file was mounted from the JAR source. Its config files were published to the 'dev' namespace. |
| [pig-mesh/pig](https://github.com/pig-mesh/pig) | v4.1.0 | Compose, custom JAR of Nacos 3 | 7 of 7 | The settings file was mounted from the JAR source. |
| [jeecgboot/JeecgBoot](https://github.com/jeecgboot/JeecgBoot) | cb4d606 | Compose, custom JAR of Nacos 3 | 6 of 6 | The settings file was mounted from the JAR source. |
| [gz-yami/mall4cloud](https://github.com/gz-yami/mall4cloud) | 331bd8c | Compose, Nacos 3.1 | 13 of 13 | The dump has no administrator, so the setup code was used to promote the user 'nacos'. |
| [youlaitech/youlai-mall](https://github.com/youlaitech/youlai-mall) | 9f62de8 | Compose, Nacos 2.2 | 9 of 9 | Its ZIP export was imported. |
| [dromara/lamp-cloud](https://github.com/dromara/lamp-cloud) | fb7a5ff | 'docker run', Nacos 1.3 | 11 of 11 | Schema of Nacos 1.3.1. Its ZIP export was imported. |
| [macrozheng/mall-swarm](https://github.com/macrozheng/mall-swarm) | 56ed162 | Compose, Nacos 2.1, embedded storage | 10 of 10 | Its config files were published. |
| [chillzhuang/SpringBlade](https://github.com/chillzhuang/SpringBlade) | 0c180b9 | Compose, Nacos 3.2, embedded storage | 5 of 5 | The first administrator was created with the setup code. Its config files were published. |
| [zlt2000/microservices-platform](https://github.com/zlt2000/microservices-platform) | d53d7b0 | Release archive, Nacos 2, embedded storage | none shipped | 'pharos --mode standalone' replaced 'startup.sh -m standalone'. |
| [nacos-group/nacos-docker](https://github.com/nacos-group/nacos-docker) | b47f96f | Compose, Nacos 3.2, embedded storage | none shipped | None |
| [nacos-group/nacos-docker](https://github.com/nacos-group/nacos-docker) | b47f96f | Compose, Nacos 3.2 | none shipped | Schema of Nacos 3.0.3. |
| [moxi624/mogu_blog_v2](https://github.com/moxi624/mogu_blog_v2) | 0cf3f69 | Compose, untagged image | 30 of 30 | None |
| [wuyouzhuguli/FEBS-Cloud](https://github.com/wuyouzhuguli/FEBS-Cloud) | b132f71 | Compose, Nacos 1.1 | 8 of 8 | None |
| [lyw2015/micro](https://github.com/lyw2015/micro) | 6b3a48e | Release archive, Nacos 2 | 18 of 18 | 'pharos --mode standalone' replaced 'startup.sh -m standalone'. |
| [KouShenhai/KCloud-Platform-IoT](https://github.com/KouShenhai/KCloud-Platform-IoT) | bf3d281 | Compose, custom JAR of Nacos 3, Spring profile, PostgreSQL | 12 of 12 | Both settings files were mounted from the JAR source, with the default Maven profile, 'dev', filled in. |
| [fuhouyu/nacos-multiple-datasource](https://github.com/fuhouyu/nacos-multiple-datasource) | 54476c6 | 'docker run', PostgreSQL plugin image, Nacos 2.4 | none shipped | None |
| [yangxj96/nacos-server-pgsql-docker](https://github.com/yangxj96/nacos-server-pgsql-docker) | e283c10 | Compose, PostgreSQL plugin image, Nacos 2.5 | none shipped | None |
| [nacos-group/nacos-k8s](https://github.com/nacos-group/nacos-k8s) | 6fe83e3 | Helm chart, default values, Nacos 3.0, embedded storage | none shipped | The variables were rendered by hand. |
| [jiangliheng/Ansible-roles](https://github.com/jiangliheng/Ansible-roles) | 6219bb1 | Ansible role, one-node cluster, Nacos 1.1 | none shipped | Schema of Nacos 1.1.4. 'pharos' replaced 'startup.sh'. |
| [nacos-group/nacos-docker](https://github.com/nacos-group/nacos-docker) | 19e50fb | Compose, three nodes, Nacos 1.1 | none shipped | Schema of Nacos 1.1.4. The primary and the replica were one database server. |
| [zhengqingya/docker-compose](https://github.com/zhengqingya/docker-compose) | 44e0897 | Compose, three nodes, Nacos 2.0 | none shipped | None |
| [xiaop1ng/play-with-nacos](https://github.com/xiaop1ng/play-with-nacos) | b028c74 | Release archive, three nodes on one host, Nacos 2.2 | none shipped | 'pharos' replaced 'startup.sh', with '--port' on the second and third node. |
| [ingot-cloud/quick-deploy](https://github.com/ingot-cloud/quick-deploy) | b1240ac | Compose, three nodes, Nacos 3.1 | none shipped | Schema of Nacos 3.0.3. The first administrator was created with the setup code. |
| [nacos-group/nacos-k8s](https://github.com/nacos-group/nacos-k8s) | 6fe83e3 | StatefulSet, three nodes, Nacos 3 | none shipped | Schema of Nacos 3.0.3. |

The gateway, auth and system services of RuoYi-Cloud v3.6.6 were also built from source and run against Pharos with their unmodified settings and dumps. They completed a login through the gateway, and their config listeners stayed quiet.
`

// renderPage renders the compatibility page from the one-node and three-node results.
func renderPage(all []*product, one, three map[string]result) string {
	all = slices.SortedStableFunc(slices.Values(all), func(a, b *product) int {
		return cmp.Compare(strings.ToLower(a.Product), strings.ToLower(b.Product))
	})
	var b strings.Builder
	b.WriteString(strings.ReplaceAll(intro, "'", "`"))
	for _, kind := range kinds() {
		fmt.Fprintf(&b, "\n## %ss\n\n| Product | Versions tried | API | Checked | One node | Three nodes | Notes |\n|---|---|---|---|---|---|---|\n", kind)
		for _, p := range all {
			if p.Kind == kind {
				b.WriteString(renderRow(p, one[p.ID], three[p.ID]))
			}
		}
	}
	b.WriteString(strings.ReplaceAll(manualResults, "'", "`"))
	return b.String()
}

func renderRow(p *product, one, three result) string {
	verdict := map[bool]string{true: cmp.Or(p.Verdict, "works"), false: "**fails**"}
	name, cluster, note := fmt.Sprintf("[%s](../../test/integrations/%s %q)", p.Product, p.dir, p.ID), verdict[three.passed], p.Note
	if p.Replay {
		name += " (*replay*)"
	}
	if p.Single {
		cluster += " (balancer)"
	}
	if p.Admin {
		note = strings.TrimSpace(note + " Runs as an administrator.")
	}
	cells := []string{name, cmp.Or(one.version, three.version), p.Speaks, strings.Join(slices.Concat(p.Does, p.Checks), ", "), verdict[one.passed], cluster, note}
	for i, c := range cells {
		cells[i] = strings.ReplaceAll(c, "|", `\|`)
	}
	return "| " + strings.Join(cells, " | ") + " |\n"
}

// The committed page must match a successful run of the current manifests. Only the version column
// requires an actual run.
func TestCompatibilityPage(t *testing.T) {
	text, err := os.ReadFile(pagePath)
	if err != nil {
		t.Fatalf("%v: make integrations writes it", err)
	}
	green := map[string]result{}
	for _, m := range regexp.MustCompile(`(?m)^\| \[.*? "([a-z0-9-]+)"\).*? \| (.*?) \| `).FindAllStringSubmatch(string(text), -1) {
		green[m[1]] = result{m[2], true}
	}
	all := loadProducts(t)
	for _, p := range all {
		if r := green[p.ID]; !strings.Contains(string(text), renderRow(p, r, r)) {
			t.Errorf("the row of %s is missing, out of date or from a failed run", p.ID)
		}
	}
	if string(text) != renderPage(all, green, green) {
		t.Error("docs/reference/compatibility.md does not match the manifests: make integrations writes it")
	}
}
