//go:build linux

package cluster

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// fleetApp is an application that reads its own and a shared config, registers itself, and looks up its
// neighbor. Like an SDK, it repeats a request while a node is unavailable.
type fleetApp struct {
	site                        *fleetSite
	name, neighbor, host, agent string
	port                        int
	usesGRPC, reportsName       bool
	client                      *http.Client

	mu              sync.Mutex
	password, token string
	conn            *grpcclient.Client
	isRegistered    bool // since the last deployment or connection
}

func newFleetApp(s *fleetSite, i int) *fleetApp {
	a := &fleetApp{
		site: s, name: fmt.Sprintf("svc-%03d", i), neighbor: fmt.Sprintf("svc-%03d", (i+1)%fleetSize), host: fmt.Sprint("127.0.1.", i/appsPerHost+1),
		agent: "Nacos-Java-Client:v1.4.6", port: 8000 + i, usesGRPC: i%2 == 0, reportsName: i%4 < 2,
	}
	dialer := &net.Dialer{LocalAddr: &net.TCPAddr{IP: net.ParseIP(a.host)}}
	a.client = &http.Client{Timeout: wait.Limit, Transport: &http.Transport{DialContext: dialer.DialContext}}
	return a
}

// deploy restarts the application with a password.
func (a *fleetApp) deploy(password string) {
	if password == "" {
		a.site.t.Errorf("%s has no password", a.name)
	}
	a.disconnect()
	a.password = password
}

func (a *fleetApp) disconnect() {
	if a.conn != nil {
		_ = a.conn.Close()
	}
	a.client.CloseIdleConnections()
	a.conn, a.isRegistered = nil, false
}

func (a *fleetApp) logIn(ctx context.Context) {
	if a.password != "" && a.token == "" {
		var login struct{ AccessToken string }
		_ = json.Unmarshal(a.mustSend(ctx, http.MethodPost, "/v1/auth/login", "username", a.name, "password", a.password), &login) // a failure has been reported
		a.token = login.AccessToken
	}
}

func (a *fleetApp) work(ctx context.Context) {
	a.logIn(ctx)
	if a.usesGRPC {
		a.workOverGRPC(ctx)
		return
	}
	service := "DEFAULT_GROUP@@" + a.name
	instance := []string{"serviceName", service, "ip", a.host, "port", strconv.Itoa(a.port)}
	if !a.isRegistered {
		a.mustSend(ctx, http.MethodGet, "/v1/cs/configs", "group", "DEFAULT_GROUP", "dataId", a.name)
		a.mustSend(ctx, http.MethodPost, "/v1/ns/instance", instance...)
		a.isRegistered = true
	}
	a.mustSend(ctx, http.MethodPut, "/v1/ns/instance/beat", instance...)
	a.mustSend(ctx, http.MethodGet, "/v1/ns/instance/list", "serviceName", a.neighbor)
	a.mustSend(ctx, http.MethodPost, "/v1/cs/configs/listener", "Listening-Configs", a.name+"\x02DEFAULT_GROUP\x02old\x01shared\x02DEFAULT_GROUP\x02old\x01")
}

// workOverGRPC sends its requests only once for each connection, and is otherwise idle.
func (a *fleetApp) workOverGRPC(ctx context.Context) {
	a.mustCall(ctx, "HealthCheckRequest", "{}")
	for !a.isRegistered && ctx.Err() == nil {
		a.isRegistered = true
		const naming = `{"namespace":"public","groupName":"DEFAULT_GROUP","serviceName":%q,%s}`
		a.mustCall(ctx, "ConfigQueryRequest", fmt.Sprintf(`{"group":"DEFAULT_GROUP","dataId":%q}`, a.name))
		a.mustCall(ctx, "ConfigBatchListenRequest", fmt.Sprintf(
			`{"listen":true,"configListenContexts":[{"group":"DEFAULT_GROUP","dataId":%q},{"group":"DEFAULT_GROUP","dataId":"shared"}]}`, a.name))
		a.mustCall(ctx, "InstanceRequest", fmt.Sprintf(naming, a.name, fmt.Sprintf(
			`"type":"registerInstance","instance":{"ip":%q,"port":%d,"weight":1,"healthy":true,"enabled":true,"ephemeral":true}`, a.host, a.port)))
		a.mustCall(ctx, "SubscribeServiceRequest", fmt.Sprintf(naming, a.neighbor, `"subscribe":true`))
	}
}

// isDenied reports whether the application is denied a config.
func (a *fleetApp) isDenied(ctx context.Context, dataID string) bool {
	if a.usesGRPC {
		return a.call(ctx, "ConfigQueryRequest", fmt.Sprintf(`{"group":"DEFAULT_GROUP","dataId":%q}`, dataID)).ErrorCode == http.StatusForbidden
	}
	status, _ := a.send(ctx, http.MethodGet, "/v1/cs/configs", "group", "DEFAULT_GROUP", "dataId", dataID)
	return status == http.StatusForbidden
}

func (a *fleetApp) mustSend(ctx context.Context, method, path string, params ...string) []byte {
	status, body := a.send(ctx, method, path, params...)
	if status != http.StatusOK && ctx.Err() == nil {
		a.site.t.Errorf("%s: %s %s: %d %s", a.name, method, path, status, body)
	}
	return body
}

func (a *fleetApp) send(ctx context.Context, method, path string, params ...string) (status int, body []byte) {
	query := values(params...)
	if a.token != "" {
		query.Set("accessToken", a.token)
	}
	for ; ctx.Err() == nil; sleep(50 * time.Millisecond) {
		req, _ := http.NewRequestWithContext(ctx, method, a.site.nginx.base+"/nacos"+path+"?"+query.Encode(), nil)
		req.Header.Set("User-Agent", a.agent)
		if query.Has("Listening-Configs") {
			req.Header.Set("Long-Pulling-Timeout", "30000")
		}
		if a.reportsName {
			req.Header.Set("Client-AppName", a.name)
		}
		resp, err := a.client.Do(req)
		if err != nil {
			continue
		}
		body, err = io.ReadAll(resp.Body)
		_ = resp.Body.Close()
		if err == nil && resp.StatusCode < http.StatusInternalServerError {
			return resp.StatusCode, body
		}
	}
	return 0, nil
}

type callResult struct {
	ResultCode, ErrorCode int
	Message               string
}

func (a *fleetApp) mustCall(ctx context.Context, kind, body string) {
	if result := a.call(ctx, kind, body); result.ResultCode != http.StatusOK && ctx.Err() == nil {
		a.site.t.Errorf("%s: %s: %+v", a.name, kind, result)
	}
}

// call reconnects until the request succeeds or is denied.
func (a *fleetApp) call(ctx context.Context, kind, body string) (result callResult) {
	for ; ctx.Err() == nil; sleep(50 * time.Millisecond) {
		if a.conn != nil || a.connect(ctx) == nil {
			response, err := a.conn.Call(ctx, kind, body, map[string]string{"accessToken": a.token})
			if err == nil && json.Unmarshal(response.Body, &result) == nil && (result.ResultCode == http.StatusOK || result.ErrorCode == http.StatusForbidden) {
				return result
			}
		}
		a.disconnect()
	}
	return result
}

func (a *fleetApp) connect(ctx context.Context) error {
	conn, err := grpcclient.New(fmt.Sprint("127.0.0.1:", a.site.nginx.port+1000), grpcclient.Options{IP: a.host})
	if err != nil {
		return err
	}
	a.conn = conn
	setup := grpcclient.Setup{Module: "naming", Labels: map[string]string{"AppName": "unknown"}}
	if a.reportsName {
		setup.Labels["AppName"] = a.name
	}
	stream, err := conn.SetUp(ctx, setup)
	if err != nil {
		return err
	}
	go func() {
		for push := range stream.Pushes {
			stream.Ack(push)
			if push.Type == "ConnectResetRequest" {
				_ = conn.Close()
			}
		}
	}()
	return nil
}
