package push_test

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/pharos-registry/pharos/controller/rpc/message"
	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/grpctap"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	java3      = `"clientVersion":"Nacos-Java-Client:v3.1.1","abilityTable":{}`
	listPush   = "NotifySubscriberRequest"
	configPush = "ConfigChangeNotifyRequest"
)

// grpcClient is a connection whose messages are recorded. It acknowledges only the server's probes.
type grpcClient struct {
	t      *testing.T
	tap    *grpctap.Tap
	conn   *grpcclient.Client
	stream *grpcclient.Stream
	pushes chan message.Payload
}

func connect(t *testing.T, srv *server.Server, setup grpcclient.Setup, acceptEncoding string) *grpcClient {
	t.Helper()
	c := &grpcClient{t: t, tap: grpctap.Start(t, srv), pushes: make(chan message.Payload, 100)}
	c.conn, c.stream = grpcclient.Connect(t, c.tap.GRPCAddr(), grpcclient.Options{IP: "127.0.0.1", AcceptEncoding: acceptEncoding}, setup)
	go func() {
		for p := range c.stream.Pushes {
			if p.Type == listPush || p.Type == configPush {
				c.pushes <- p
			} else {
				c.stream.Ack(p)
			}
		}
	}()
	return c
}

func (c *grpcClient) call(kind, body string) message.Payload {
	c.t.Helper()
	p, err := c.conn.Call(c.t.Context(), kind, body, nil)
	if err != nil || !strings.Contains(string(p.Body), `"resultCode":200`) {
		c.t.Fatalf("%s returned %s, %v", kind, p.Body, err)
	}
	return p
}

func (c *grpcClient) subscribe(service string) {
	c.t.Helper()
	c.call("SubscribeServiceRequest", fmt.Sprintf(`{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":%q,"clusters":"","subscribe":true}`, service))
}

func (c *grpcClient) query(service string) message.Payload {
	c.t.Helper()
	return c.call("ServiceQueryRequest", fmt.Sprintf(`{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":%q,"cluster":""}`, service))
}

// next returns the next push, which must contain want.
func (c *grpcClient) next(want string) message.Payload {
	c.t.Helper()
	p := wait.Receive(c.t, "a push with "+want, c.pushes)
	if !strings.Contains(string(p.Body), want) {
		c.t.Fatalf("the next push lacks %s: %s", want, p.Body)
	}
	return p
}

// ackUntil acknowledges pushes up to the first that contains want.
func (c *grpcClient) ackUntil(want string) {
	c.t.Helper()
	for found := false; !found; {
		p := c.next("")
		c.stream.Ack(p)
		found = strings.Contains(string(p.Body), want)
	}
}

// startWithoutRetries starts a server that waits a minute for the acknowledgment of a list.
func startWithoutRetries(t *testing.T, disableGzip bool) *server.Server {
	t.Helper()
	settings := map[string]string{"nacos.naming.push.pushTaskTimeout": "60000"}
	if disableGzip {
		settings["pharos.grpc.gzip"] = "false"
	}
	return server.Start(t, server.Options{Settings: settings})
}

// setLabel registers the first instance of a service, with a value for the metadata key "label".
func setLabel(t *testing.T, srv *server.Server, service, value string) {
	t.Helper()
	call(t, srv, http.MethodPost, "/v1/ns/instance", instance(service, "127.0.0.1", "metadata", longTTLMetadata+",label="+value), javaUserAgent)
}

// createList creates a service whose hosts are exactly size bytes of JSON.
func createList(t *testing.T, srv *server.Server, service string, size int) {
	t.Helper()
	c := connect(t, srv, grpcclient.Setup{Module: "naming"}, "")
	hostsSize := func() int {
		var response struct {
			ServiceInfo struct{ Hosts json.RawMessage }
		}
		if err := json.Unmarshal(c.query(service).Body, &response); err != nil {
			t.Fatal(err)
		}
		return len(response.ServiceInfo.Hosts)
	}
	setLabel(t, srv, service, "x")
	for i := 2; size-hostsSize() > 800; i++ { // metadata is limited to 1,024 characters
		call(t, srv, http.MethodPost, "/v1/ns/instance", instance(service, fmt.Sprint("127.0.0.", i)), javaUserAgent)
	}
	setLabel(t, srv, service, strings.Repeat("x", 1+size-hostsSize()))
	wait.Equal(t, "the size of the hosts", size, hostsSize)
}

// A list is compressed only from 4 KiB, and only for a client that announces gzip. All clients get the
// same content, except for a field that Nacos 3 renamed, and each push has its own request ID.
func TestListCompression(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "reads the metrics of one node")
	kinds := []struct {
		sdk, field, acceptEncoding string
		gzip                       bool
	}{
		{grpcclient.Java2, "allIPs", "", false},
		{grpcclient.Java2, "allIPs", "identity,deflate", false},
		{grpcclient.Java2, "allIPs", "gzip", true},
		{grpcclient.Java2, "allIPs", "identity, deflate, gzip", true},
		{java3, "allIps", "", false},
		{java3, "allIps", "gzip", true},
	}
	for _, tc := range []struct {
		name                 string
		size                 int
		disabled, compressed bool
	}{
		{name: "below 4 KiB", size: 4095},
		{name: "4 KiB", size: 4096, compressed: true},
		{name: "disabled", size: 4096, disabled: true},
	} {
		t.Run(tc.name, func(t *testing.T) {
			t.Parallel()
			srv := startWithoutRetries(t, tc.disabled)
			createList(t, srv, "orders", tc.size)
			var clients []*grpcClient
			for _, k := range kinds {
				c := connect(t, srv, grpcclient.Setup{Module: "naming", SDK: k.sdk}, k.acceptEncoding)
				c.query("orders")
				c.subscribe("orders")
				clients = append(clients, c)
			}
			contents, varying := map[string]string{}, regexp.MustCompile(`"lastRefTime":\d+|"requestId":"\d+"`)
			for i, c := range clients {
				k := kinds[i]
				c.next("orders")
				messages := c.tap.Messages("QueryServiceResponse", "SubscribeServiceResponse", listPush)
				if len(messages) != 3 {
					t.Fatalf("%v: got %d lists, want two responses and a push", k, len(messages))
				}
				for _, m := range messages {
					if want := tc.compressed && k.gzip; m.Compressed != want || (m.WireSize < tc.size) != want {
						t.Errorf("%v: %s has %d bytes and compressed=%t, want compressed=%t", k, m.Type, m.WireSize, m.Compressed, want)
					}
					content := strings.Replace(varying.ReplaceAllString(string(m.Body), ""), k.field, "RENAMED", 1)
					if i == 0 {
						contents[m.Type] = content
					} else if content != contents[m.Type] {
						t.Errorf("%v: %s is\n%s\nwant\n%s", k, m.Type, content, contents[m.Type])
					}
				}
			}
			checkNextPush(t, srv, clients)
		})
	}
}

// checkNextPush changes the service "orders", whose subscribers have not acknowledged their first push.
// It checks the request IDs on each connection, and that the metric counts the bytes on the wire.
func checkNextPush(t *testing.T, srv *server.Server, clients []*grpcClient) {
	t.Helper()
	setLabel(t, srv, "orders", strings.Repeat("changed", 120))
	for _, c := range clients {
		c.stream.Ack(c.tap.Messages(listPush)[0].Payload)
		c.ackUntil("changed")
		seen := map[string]bool{"": true}
		for _, m := range c.tap.Messages(listPush) {
			if seen[m.RequestID] {
				t.Errorf("the request ID %q is empty or repeated", m.RequestID)
			}
			seen[m.RequestID] = true
		}
	}
	wait.Eventually(t, func() error {
		sent := 0
		for _, c := range clients {
			for _, m := range c.tap.Messages(listPush) {
				sent += m.WireSize
			}
		}
		_, rest, _ := strings.Cut(call(t, srv, http.MethodGet, "/actuator/prometheus", nil, javaUserAgent), "\npharos_push_bytes_total ")
		if got, _, _ := strings.Cut(rest, "\n"); got != strconv.Itoa(sent) {
			return fmt.Errorf("pharos_push_bytes_total is %q, want %d", got, sent)
		}
		return nil
	})
}

// A subscription has one unacknowledged push, and then gets the newest list. It delays neither other
// subscribers nor the client's other subscriptions.
func TestListWaitsForAcknowledgment(t *testing.T) {
	t.Parallel()
	srv, setup := startWithoutRetries(t, false), grpcclient.Setup{Module: "naming"}
	slow, fast := connect(t, srv, setup, ""), connect(t, srv, setup, "")
	setLabel(t, srv, "orders", "version-0")
	slow.subscribe("orders")
	fast.subscribe("orders")
	first := slow.next("version-0")
	for _, version := range []string{"version-1", "version-2", "version-3"} {
		setLabel(t, srv, "orders", version)
		fast.ackUntil(version)
	}
	slow.subscribe("billing")
	slow.next("billing")
	slow.stream.Ack(first)
	slow.next("version-3")
}

// A config listener has one unacknowledged notification, and then gets one for all later changes.
func TestConfigNotificationWaitsForAcknowledgment(t *testing.T) {
	t.Parallel()
	const ackTimeout = 3 * time.Second
	srv, setup := server.Start(t, server.Options{}), grpcclient.Setup{Module: "config"}
	slow, fast := connect(t, srv, setup, ""), connect(t, srv, setup, "")
	for _, c := range []*grpcClient{slow, fast} {
		c.call("ConfigBatchListenRequest",
			`{"listen":true,"configListenContexts":[{"group":"G","dataId":"orders","md5":""},{"group":"G","dataId":"billing","md5":""}]}`)
	}
	publish := func(dataID, content string) {
		call(t, srv, http.MethodPost, "/v1/cs/configs", url.Values{"group": {"G"}, "dataId": {dataID}, "content": {content}}, javaUserAgent)
		fast.ackUntil(dataID)
	}
	began := time.Now()
	expectAtMost := func(n int) {
		t.Helper()
		n += 2 * int(time.Since(began)/ackTimeout) // on a busy machine, the notification of each config may time out
		if got := len(slow.tap.Messages(configPush)); got > n {
			t.Fatalf("the slow listener got %d notifications, want at most %d", got, n)
		}
	}
	publish("orders", "0")
	first := slow.next("orders")
	for _, content := range []string{"1", "2", "3", "4"} {
		publish("orders", content)
	}
	expectAtMost(1)
	slow.stream.Ack(first)
	slow.ackUntil("orders")
	publish("billing", "0")
	slow.ackUntil("billing")
	expectAtMost(4) // the last change may have overlapped the second notification
}

// An unacknowledged list is pushed again, and the subscription continues afterward.
func TestUnacknowledgedListIsRetried(t *testing.T) {
	t.Parallel()
	srv := server.Start(t, server.Options{Settings: map[string]string{"nacos.naming.push.pushTaskTimeout": "100"}})
	c := connect(t, srv, grpcclient.Setup{Module: "naming"}, "")
	setLabel(t, srv, "orders", "version-0")
	c.subscribe("orders")
	c.next("version-0")
	c.stream.Ack(c.next("version-0"))
	setLabel(t, srv, "orders", "version-1")
	c.ackUntil("version-1")
}

func TestClientWithoutPushStreamMustReconnect(t *testing.T) {
	t.Parallel()
	srv := server.Start(t, server.Options{})
	observer := connect(t, srv, grpcclient.Setup{Module: "naming"}, "")
	conn, err := grpcclient.New(observer.tap.GRPCAddr(), grpcclient.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	ctx, cancelStream := context.WithCancel(t.Context())
	defer cancelStream()
	if _, err := conn.SetUp(ctx, grpcclient.Setup{Module: "naming"}); err != nil {
		t.Fatal(err)
	}
	c := &grpcClient{t: t, conn: conn}
	c.call("InstanceRequest", `{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":"web","type":"registerInstance","instance":{"ip":"127.0.0.9","port":80}}`)
	cancelStream()
	c.subscribe("orders")
	wait.Equal(t, "the connection is unregistered", true, func() bool {
		p, _ := conn.Call(t.Context(), "HealthCheckRequest", "{}", nil)
		return strings.Contains(string(p.Body), "unregistered")
	})
	if list := observer.query("web").Body; !strings.Contains(string(list), "127.0.0.9") {
		t.Errorf("the client's instance is gone before it could reconnect: %s", list)
	}
}
