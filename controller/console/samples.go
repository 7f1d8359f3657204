package console

import (
	"net/url"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// sample is a code snippet that shows how to use a config or a service.
type sample struct {
	Language string `json:"language"`
	Title    string `json:"title"`
	Code     string `json:"code"`
}

// sampleParams holds the values substituted into code samples.
type sampleParams struct {
	server    string // server address, as host:port
	baseURL   string // base URL, such as http://host:port/nacos
	namespace string // empty for the public namespace
	group     string
	name      string
}

// serverParams returns the server address for code samples. The host and scheme come from the
// request or its X-Forwarded headers.
func (h *pageHandlers) serverParams(q *middleware.Request) sampleParams {
	r := q.HTTP()
	host := r.Host
	if forwarded, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Host"), ","); forwarded != "" {
		host = strings.TrimSpace(forwarded)
	}
	scheme := "http"
	if r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https" {
		scheme = "https"
	}
	name := (&url.URL{Host: host}).Hostname()
	if strings.Contains(name, ":") {
		name = "[" + name + "]"
	}
	server := name + ":" + strconv.Itoa(h.About.Port) // SDKs use the API port, not the console port
	return sampleParams{server: server, baseURL: scheme + "://" + server + h.About.ContextPath}
}

func (h *pageHandlers) samples(q *middleware.Request) (any, error) {
	f := form.Of(q)
	p := h.serverParams(q)
	p.group = f.Optional("groupName", naming.DefaultGroup)
	p.namespace = form.Tenant(q)
	dataID, svc := f.Text("dataId"), f.Text("serviceName")
	switch {
	case dataID != "":
		p.name = dataID
		return h.renderSamples(q, p, configSamples), nil
	case svc != "":
		p.name = svc
		return h.renderSamples(q, p, serviceSamples), nil
	}
	return nil, service.Errorf(service.ParamMissing, "Required parameter 'dataId' or 'serviceName' is not present")
}

// loginSnippets holds the code added to a sample when authentication is enabled, by language.
//
//nolint:gochecknoglobals // read-only table
var loginSnippets = map[string]string{
	"bash": `# this server requires authentication: set your password and run this first
PASSWORD='your password'
TOKEN=$(curl -s '{base}/v1/auth/login' -d 'username={User}' --data-urlencode "password=$PASSWORD" | sed 's/.*"accessToken":"\([^"]*\)".*/\1/')
`,
	"java": `properties.put("username", "{user}");
properties.put("password", "your password");
`,
	"yaml": `        username: "{user}"
        password: "your password"
`,
	"go":         `, Username: "{user}", Password: "your password"`,
	"python":     `, username="{user}", password="your password"`,
	"javascript": `, username: "{user}", password: "your password"`,
	"csharp": `    o.UserName = "{user}";
    o.Password = "your password";
`,
}

// renderSamples fills in the placeholders of the samples, and adds credentials if authentication is
// enabled.
func (h *pageHandlers) renderSamples(q *middleware.Request, p sampleParams, samples []sample) []sample {
	out := make([]sample, 0, len(samples))
	for _, s := range samples {
		login, token := "", ""
		if h.About.Enforced {
			login, token = loginSnippets[s.Language], ` -H "accessToken: $TOKEN"` //nolint:gosec // a shell variable, not a credential
		}
		s.Code = strings.NewReplacer("{login}", login, "{token}", token).Replace(s.Code)
		out = append(out, s)
	}
	return p.fill(out, q.User)
}

// fill substitutes p into the samples. Names are escaped for string literals in lowercase
// placeholders, and for URLs in capitalized ones.
func (p sampleParams) fill(samples []sample, user string) []sample {
	r := strings.NewReplacer(
		"{user}", escapeLiteral(user), "{User}", url.QueryEscape(user),
		"{server}", p.server, "{base}", p.baseURL,
		"{namespace}", escapeLiteral(p.namespace), "{group}", escapeLiteral(p.group), "{name}", escapeLiteral(p.name),
		"{Namespace}", url.QueryEscape(p.namespace), "{Group}", url.QueryEscape(p.group), "{Name}", url.QueryEscape(p.name),
	)
	out := make([]sample, 0, len(samples))
	for _, s := range samples {
		out = append(out, sample{s.Language, s.Title, r.Replace(s.Code)})
	}
	return out
}

// escapeLiteral escapes s for use inside a double-quoted string literal in the sample languages.
func escapeLiteral(s string) string {
	return strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", "", "$", `\u0024`).Replace(s)
}

// configSamples show how to read a config and listen for changes.
//
//nolint:gochecknoglobals // read-only table
var configSamples = []sample{
	{"bash", "curl", `{login}# read
curl{token} '{base}/v1/cs/configs?tenant={Namespace}&group={Group}&dataId={Name}'
# publish
curl{token} -X POST '{base}/v1/cs/configs' -d 'tenant={Namespace}&group={Group}&dataId={Name}' --data-urlencode 'content=key: value' -d type=yaml
`},
	{"java", "Java SDK", `Properties properties = new Properties();
properties.put("serverAddr", "{server}");
properties.put("namespace", "{namespace}");
{login}ConfigService configs = NacosFactory.createConfigService(properties);
String content = configs.getConfig("{name}", "{group}", 5000);
configs.addListener("{name}", "{group}", new Listener() {
    public void receiveConfigInfo(String changed) { System.out.println(changed); }
    public Executor getExecutor() { return null; }
});
`},
	{"yaml", "Spring Cloud Alibaba", `spring:
  config:
    import:
      - "nacos:{name}?group={group}&refreshEnabled=true"
  cloud:
    nacos:
      config:
        server-addr: "{server}"
        namespace: "{namespace}"
{login}`},
	{"go", "Go SDK", `client, err := clients.NewConfigClient(vo.NacosClientParam{
	ClientConfig:  &constant.ClientConfig{NamespaceId: "{namespace}"{login}},
	ServerConfigs: []constant.ServerConfig{*constant.NewServerConfig(host, port)}, // {server}
})
if err != nil {
	return err
}
content, err := client.GetConfig(vo.ConfigParam{DataId: "{name}", Group: "{group}"})
`},
	{"python", "Python SDK", `import nacos

client = nacos.NacosClient("{server}", namespace="{namespace}"{login})
content = client.get_config("{name}", "{group}")
client.add_config_watcher("{name}", "{group}", lambda change: print(change["content"]))
`},
	{"javascript", "Node.js SDK", `const { NacosConfigClient } = require("nacos");
const client = new NacosConfigClient({ serverAddr: "{server}", namespace: "{namespace}"{login} });
const content = await client.getConfig("{name}", "{group}");
client.subscribe({ dataId: "{name}", group: "{group}" }, (changed) => console.log(changed));
`},
	{"csharp", "C# SDK", `services.AddNacosV2Config(o =>
{
    o.ServerAddresses = new List<string> { "http://{server}/" };
    o.Namespace = "{namespace}";
{login}    o.ConfigUseRpc = false;
});
var content = await configs.GetConfig("{name}", "{group}", 5000);
`},
}

// serviceSamples show how to register an instance and discover others.
//
//nolint:gochecknoglobals // read-only table
var serviceSamples = []sample{
	{"bash", "curl", `{login}# register, then send a heartbeat every 5 seconds
curl{token} -X POST '{base}/v1/ns/instance?namespaceId={Namespace}&groupName={Group}&serviceName={Name}&ip=127.0.0.1&port=8080'
curl{token} -X PUT '{base}/v1/ns/instance/beat?namespaceId={Namespace}&groupName={Group}&serviceName={Name}&ip=127.0.0.1&port=8080'
# list instances
curl{token} '{base}/v1/ns/instance/list?namespaceId={Namespace}&groupName={Group}&serviceName={Name}&healthyOnly=true'
`},
	{"java", "Java SDK", `Properties properties = new Properties();
properties.put("serverAddr", "{server}");
properties.put("namespace", "{namespace}");
{login}NamingService naming = NacosFactory.createNamingService(properties);
naming.registerInstance("{name}", "{group}", "127.0.0.1", 8080);
List<Instance> instances = naming.selectInstances("{name}", "{group}", true);
naming.subscribe("{name}", "{group}", event -> System.out.println(event));
`},
	{"yaml", "Spring Cloud Alibaba", `spring:
  application:
    name: "{name}"
  cloud:
    nacos:
      discovery:
        server-addr: "{server}"
        namespace: "{namespace}"
{login}        group: "{group}"
`},
	{"go", "Go SDK", `client, err := clients.NewNamingClient(vo.NacosClientParam{
	ClientConfig:  &constant.ClientConfig{NamespaceId: "{namespace}"{login}},
	ServerConfigs: []constant.ServerConfig{*constant.NewServerConfig(host, port)}, // {server}
})
if err != nil {
	return err
}
_, err = client.RegisterInstance(vo.RegisterInstanceParam{
	Ip: "127.0.0.1", Port: 8080, ServiceName: "{name}", GroupName: "{group}", Weight: 1, Enable: true, Healthy: true, Ephemeral: true,
})
instances, err := client.SelectInstances(vo.SelectInstancesParam{ServiceName: "{name}", GroupName: "{group}", HealthyOnly: true})
`},
	{"python", "Python SDK", `import nacos

client = nacos.NacosClient("{server}", namespace="{namespace}"{login})
client.add_naming_instance("{name}", "127.0.0.1", 8080, group_name="{group}", heartbeat_interval=5)
print(client.list_naming_instance("{name}", group_name="{group}", healthy_only=True))
`},
	{"javascript", "Node.js SDK", `const { NacosNamingClient } = require("nacos");
const client = new NacosNamingClient({ serverList: "{server}", namespace: "{namespace}"{login}, logger: console });
await client.ready();
await client.registerInstance("{name}", { ip: "127.0.0.1", port: 8080 }, "{group}");
client.subscribe({ serviceName: "{name}", groupName: "{group}" }, (hosts) => console.log(hosts));
`},
	{"csharp", "C# SDK", `services.AddNacosV2Naming(o =>
{
    o.ServerAddresses = new List<string> { "http://{server}/" };
    o.Namespace = "{namespace}";
{login}    o.NamingUseRpc = false;
});
await naming.RegisterInstance("{name}", "{group}", "127.0.0.1", 8080);
var instances = await naming.SelectInstances("{name}", "{group}", true);
`},
}
