package node

import (
	"context"
	"fmt"
	"io"
	"maps"
	"net"
	"slices"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
)

// typeRule is the expected access rule of a gRPC request type, with a sample body. The test repeats
// the rules so that adding a type requires an explicit decision.
type typeRule struct {
	access middleware.Access
	body   string
}

func typeRules() map[string]typeRule {
	public := middleware.Access{Class: middleware.Public}
	to := func(a middleware.Action, resource string) middleware.Access {
		return middleware.Access{Class: middleware.Client, Action: a, Resource: resource}
	}
	reads, writes := to(middleware.Read, middleware.NamingResource), to(middleware.Write, middleware.NamingResource)
	readsConfig, writesConfig := to(middleware.Read, middleware.ConfigResource), to(middleware.Write, middleware.ConfigResource)
	service := func(rest string) string {
		return `{"namespace":"public","groupName":"G","serviceName":"s"` + rest + `}`
	}
	const one, config = `{"ip":"192.0.2.1","port":80}`, `"dataId":"d","group":"G","tenant":""`
	const watch = `{"groupKeyPattern":"public>>G>>*","watchType":"WATCH"}`
	return map[string]typeRule{
		"ServerCheckRequest":        {public, `{}`},
		"HealthCheckRequest":        {public, `{}`},
		"InstanceRequest":           {writes, service(`,"type":"registerInstance","instance":` + one)},
		"BatchInstanceRequest":      {writes, service(`,"type":"batchRegisterInstance","instances":[` + one + `]`)},
		"PersistentInstanceRequest": {writes, strings.Replace(service(`,"type":"registerInstance","instance":`+one), `"s"`, `"p"`, 1)},
		"ServiceQueryRequest":       {reads, service("")},
		"ServiceListRequest":        {reads, `{"namespace":"public","groupName":"G","pageNo":1,"pageSize":1}`},
		"SubscribeServiceRequest":   {reads, service(`,"subscribe":true`)},
		"ConfigQueryRequest":        {readsConfig, `{` + config + `}`},
		"ConfigBatchListenRequest":  {readsConfig, `{"listen":true,"configListenContexts":[{` + config + `,"md5":""}]}`},
		"ConfigPublishRequest":      {writesConfig, `{` + config + `,"content":"x"}`},
		"ConfigFuzzyWatchRequest":   {readsConfig, watch},
		"NamingFuzzyWatchRequest":   {reads, watch},
		"LockOperationRequest":      {to(middleware.Write, auth.Lock), `{"lockOperationEnum":"RELEASE","lockInstance":{"key":"k","lockType":"NACOS_LOCK"}}`},
		"QueryMcpServerRequest":     {to(middleware.Read, auth.AI), `{"mcpName":"m"}`},
		"ReleaseMcpServerRequest":   {to(middleware.Write, auth.AI), `{"mcpName":"m","serverSpecification":{"name":"m","versionDetail":{"version":"1"},"remoteServerConfig":{}}}`},
		"McpServerEndpointRequest":  {to(middleware.Write, auth.AI), `{"mcpName":"m","type":"registerEndpoint","address":"192.0.2.1","port":80}`},
		"ConfigRemoveRequest":       {writesConfig, `{` + config + `}`},
	}
}

// checkRPCAccess sends every gRPC request type as each caller, checks the outcome, and writes one
// table row per type.
func (tn testNode) checkRPCAccess(t *testing.T, table io.Writer, callers []string) {
	t.Helper()
	rules := typeRules()
	address := tn.serveRPC(t)
	naming, config := dialRPC(t, address, "naming"), dialRPC(t, address, "config")
	config.call("ReleaseMcpServerRequest", rules["ReleaseMcpServerRequest"].body, tn.tokens["admin"]) // for the other MCP requests
	names := map[string]middleware.Module{}
	for _, x := range tn.rpc.server.Types() {
		names[x.Name] = x.Module
		if _, ok := rules[x.Name]; !ok {
			t.Errorf("%s: nothing says here who may send it", x.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(rules)) {
		module, ok := names[name]
		if !ok {
			t.Errorf("%s: there is no such type", name)
			continue
		}
		client := naming
		if module == middleware.Config {
			client = config
		}
		cells := []string{"gRPC " + name}
		for _, c := range callers {
			resp := client.call(name, rules[name].body, tn.tokens[c])
			passed := !strings.Contains(resp, `"errorCode":403`)
			if passed != wantAllowed(rules[name].access, c) || (passed && !strings.Contains(resp, `"resultCode":200`) && !strings.Contains(resp, `"errorCode":300`)) {
				t.Errorf("%s by %s: %s", name, c, resp)
			}
			cells = append(cells, map[bool]string{true: "yes", false: "-"}[passed])
		}
		_, _ = fmt.Fprintln(table, strings.Join(cells, "\t"))
	}
}

// serveRPC serves gRPC until the test ends and returns the listen address.
func (tn testNode) serveRPC(t *testing.T) string {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	done := make(chan error, 1)
	go func() { done <- tn.rpc.server.Serve(ctx, l) }()
	t.Cleanup(func() {
		stop()
		if err := <-done; err != nil {
			t.Error(err)
		}
	})
	return l.Addr().String()
}

// rpcClient is a gRPC connection that behaves like a Nacos SDK.
type rpcClient struct {
	t  *testing.T
	cc *grpcclient.Client
}

// dialRPC opens a connection for a module, "naming" or "config", and waits until the server
// acknowledges the setup.
func dialRPC(t *testing.T, address, module string) rpcClient {
	t.Helper()
	cc, _ := grpcclient.Connect(t, address, grpcclient.Options{}, grpcclient.Setup{Module: module})
	return rpcClient{t, cc}
}

// call sends a unary request and returns the response body.
func (c rpcClient) call(kind, body, token string) string {
	c.t.Helper()
	headers := map[string]string{}
	if token != "" {
		headers["accessToken"] = token
	}
	resp, err := c.cc.Call(c.t.Context(), kind, body, headers)
	if err != nil {
		c.t.Fatalf("%s: %v", kind, err)
	}
	return string(resp.Body)
}
