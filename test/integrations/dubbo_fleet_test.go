package integrations

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/grpctap"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// dubboFleetProduct selects and builds the program of TestDubboFleet. It is not a driver.
func dubboFleetProduct() *product {
	return &product{ID: "dubbo-fleet", dir: "dubbo", Prepare: `cp -R pom.xml src "$OUT"; mvn -q -B -f "$OUT" package`}
}

// Dubbo consumers follow 300 providers through a rolling deployment, with interface-level and with
// application-level discovery, and no call fails. One provider is real. The others are copies of its
// registrations, each with its own connection and a loopback address that reaches the real provider.
func TestDubboFleet(t *testing.T) {
	const copies, batch = 299, 50
	p := dubboFleetProduct()
	if !slices.ContainsFunc(selectedProducts(t), func(selected *product) bool { return selected.ID == p.ID }) {
		need.Target(t, "integrations PRODUCTS="+p.ID)
	}
	node, target, port := server.Start(t, server.Options{}), filepath.Join(p.outputDir(), "target"), strconv.Itoa(server.FreePort(t))
	awaitDubbo(t, spawnDubbo(t, target, "check.Main", "nacos://"+node.Addr(), port), "@ready")
	originals := map[string]map[string]any{}
	for _, name := range []string{"provider", "providers:check.Greeter::"} {
		originals[name] = awaitOnlyInstance(t, node, name)
	}
	addresses := []string{fmt.Sprint(originals["provider"]["ip"], ":", port)}
	var clients []*grpcclient.Client
	startCopy := func(release, i int) {
		ip := fmt.Sprintf("127.%d.%d.%d", release, i/250, i%250+1)
		addresses, clients = append(addresses, ip+":"+port), append(clients, registerCopy(t, node, originals, ip))
	}
	for i := range copies {
		startCopy(1, i)
	}

	consumers, taps := map[string]*server.Program{}, map[string]*grpctap.Tap{}
	for _, mode := range []string{"FORCE_INTERFACE", "FORCE_APPLICATION"} {
		taps[mode] = grpctap.Start(t, node)
		consumers[mode] = spawnDubbo(t, target, "-Ddubbo.application.service-discovery.migration="+mode,
			"check.Main", "nacos://"+loopback(taps[mode].Port))
	}
	for _, consumer := range consumers {
		awaitDubbo(t, consumer, "@list")
	}
	for i := range copies {
		if i%batch == 0 {
			awaitProviders(t, consumers, addresses)
		}
		startCopy(2, i)
		st.Must(t, clients[i].Close())
		addresses = slices.Delete(addresses, 1, 2)
	}
	awaitProviders(t, consumers, addresses)
	for mode, tap := range taps {
		t.Run(mode, func(t *testing.T) {
			st.Equal(t, "the first failed call", regexp.MustCompile(`@failed.*`).FindString(consumers[mode].Output()), "")
			awaitAcknowledgments(t, tap, listPush)
			checkCompression(t, tap, listPush)
			checkCompression(t, tap, subscribeResponse, queryResponse)
		})
	}
}

func awaitOnlyInstance(t *testing.T, node *server.Server, name string) map[string]any {
	t.Helper()
	var list struct{ Hosts []map[string]any }
	wait.Equal(t, "instances of "+name, 1, func() int {
		body, err := new(deployment).call(t.Context(), node, http.MethodGet, "/v1/ns/instance/list", "serviceName", name)
		st.Must(t, err)
		st.Must(t, json.Unmarshal(body, &list))
		return len(list.Hosts)
	})
	return list.Hosts[0]
}

// registerCopy registers the instance of each service in originals under another IP address.
func registerCopy(t *testing.T, node *server.Server, originals map[string]map[string]any, ip string) *grpcclient.Client {
	t.Helper()
	c, _ := grpcclient.Connect(t, loopback(node.Port+grpcOffset), grpcclient.Options{IP: ip}, grpcclient.Setup{Module: "naming"})
	for name, original := range originals {
		instance := maps.Clone(original)
		instance["ip"] = ip
		delete(instance, "instanceId")
		body, err := json.Marshal(map[string]any{
			"type": "registerInstance", "namespace": "public", "groupName": "DEFAULT_GROUP", "serviceName": name, "instance": instance,
		})
		st.Must(t, err)
		response, err := c.Call(t.Context(), "InstanceRequest", string(body), nil)
		st.Must(t, err)
		st.Equal(t, "the type of "+string(response.Body), response.Type, "InstanceResponse")
	}
	return c
}

// awaitProviders waits until each consumer has made a call with exactly these providers.
func awaitProviders(t *testing.T, consumers map[string]*server.Program, addresses []string) {
	t.Helper()
	want := strings.Join(slices.Sorted(slices.Values(addresses)), " ")
	for mode, consumer := range consumers {
		wait.Equal(t, "the providers of the consumer with "+mode, want, func() string {
			output := consumer.Output()
			line, _, _ := strings.Cut(output[strings.LastIndex(output, "@list")+len("@list"):], "\n")
			return strings.TrimSpace(line)
		})
	}
}
