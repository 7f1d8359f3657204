package main

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"sync/atomic"
	"time"
)

// The behavior of a Spring Cloud application on the Java SDK 1.4.8. Pharos compresses lists only for
// versions from 1.4.2.
const (
	legacyImports  = 5 // subscribed services
	legacyPort     = 8080
	legacyUDPPort  = 20001
	legacyMetadata = `{"preserved.register.source":"SPRING_CLOUD","management.port":"8081","version":"1.4.2"}`
	commonConfig   = "common.yaml"

	beatInterval = 5 * time.Second
	listInterval = 10 * time.Second // the SDK follows cacheMillis, but every server must receive the same load
	errorPenalty = 2 * time.Second  // delay after a failed config request

	formHeader    = "Content-Type: " + formType + ";charset=UTF-8\r\n"
	jdkHeaders    = "Accept-Encoding: gzip\r\nUser-Agent: Java/17.0.15\r\n"
	namingHeaders = formHeader + "Accept-Encoding: gzip,deflate,sdch\r\nUser-Agent: Nacos-Java-Client:v1.4.8\r\nRequest-Module: Naming\r\n"
)

// legacyProcess is one process of a legacyFleet. It reports its failures to the fleet.
type legacyProcess struct {
	jdkClient

	fleet                    *legacyFleet
	app, account             int
	configHost               string // config requests stay on one node, unlike naming requests
	namingToken, configToken string // "&accessToken=...", or empty
	lastSeen                 atomic.Pointer[legacyChange]
}

// start logs in and registers. The process then runs until ctx is canceled.
func (p *legacyProcess) start(ctx context.Context) error {
	if err := p.logIn(ctx); err != nil {
		return err
	}
	socket, err := net.ListenUDP("udp4", &net.UDPAddr{IP: p.ip, Port: legacyUDPPort})
	if err != nil {
		return fmt.Errorf("listen for pushes: %w", err)
	}
	context.AfterFunc(ctx, func() { _ = socket.Close() })
	f := p.fleet
	f.running.Go(func() { p.acknowledgePushes(ctx, socket) })
	f.running.Go(func() { p.listen(ctx) })
	f.running.Go(func() {
		for pause(ctx, jdkIdleTimeout) {
			p.closeExpired(f.hosts...)
		}
	})
	p.register(ctx, legacyPort, legacyMetadata)
	f.running.Go(func() { p.sendHeartbeats(ctx) })
	f.running.Go(func() { p.subscribe(ctx, 0, 0) })
	others := rand.New(rand.NewPCG(uint64(p.app), 0)).Perm(f.apps() - 1)
	for _, app := range others[:min(legacyImports-1, len(others))] {
		f.running.Go(func() { p.subscribe(ctx, app+1, rand.N(listInterval)) }) // applications subscribe on their first call
	}
	return nil
}

// call returns the body of a response with the given status that contains want. Any other result is a
// failure.
func (p *legacyProcess) call(ctx context.Context, r jdkRequest, status int, want string) (body []byte, ok bool) {
	response, err := p.do(ctx, r)
	if err == nil && (response.status != status || !bytes.Contains(response.body, []byte(want))) {
		err = fmt.Errorf("%w: status %d: %.200s", errWrongResponse, response.status, response.body)
	}
	if err != nil {
		path, _, _ := strings.Cut(r.path, "?")
		p.fleet.fail(ctx, "%s %s: %v", r.method, path, err)
		return nil, false
	}
	p.observe(response.body)
	return response.body, true
}

// observe reports the fleet's current change the first time that data contains it.
func (p *legacyProcess) observe(data []byte) {
	if c := p.fleet.change.Load(); c != nil && bytes.Contains(data, c.marker) && p.lastSeen.Swap(c) != c {
		c.seen.Add(1)
	}
}

// logIn obtains a token for each of the SDK's two clients, if the servers require authentication.
func (p *legacyProcess) logIn(ctx context.Context) error {
	if p.fleet.servers.token == "" {
		return nil
	}
	login := p.fleet.logins[p.account]
	r := jdkRequest{
		p.fleet.hosts[0], http.MethodPost, "/auth/users/login?username=" + login.Get("username"), formHeader + jdkHeaders,
		"password=" + url.QueryEscape(login.Get("password")) + "&",
	}
	for _, token := range []*string{&p.namingToken, &p.configToken} {
		var response struct{ AccessToken string }
		if err := retry(ctx, func() error {
			if body, ok := p.call(ctx, r, http.StatusOK, "accessToken"); ok {
				return json.Unmarshal(body, &response)
			}
			return errRejected
		}); err != nil {
			return fmt.Errorf("log in: %w", err)
		}
		*token = "&accessToken=" + url.QueryEscape(response.AccessToken)
	}
	return nil
}

func sdkHeaders() string {
	return fmt.Sprintf("Client-Version: 1.4.8\r\nRequestId: %08x-0000-4000-8000-%012x\r\n", rand.Uint32(), rand.Uint64()>>16)
}

// naming calls an endpoint under /ns/instance on a random node.
func (p *legacyProcess) naming(ctx context.Context, method, path, params, body, want string) ([]byte, bool) {
	host := p.fleet.hosts[rand.N(len(p.fleet.hosts))]
	path = "/ns/instance" + path + "?app=unknown&namespaceId=public&" + params + p.namingToken
	return p.call(ctx, jdkRequest{host, method, path, namingHeaders + sdkHeaders(), body}, http.StatusOK, want)
}

func (p *legacyProcess) instanceParams(port int) string {
	return fmt.Sprintf("serviceName=DEFAULT_GROUP%%40%%40app-%d&clusterName=DEFAULT&ip=%s&port=%d", p.app, p.ip, port)
}

func (p *legacyProcess) register(ctx context.Context, port int, metadata string) {
	const rest = "&groupName=DEFAULT_GROUP&weight=1.0&ephemeral=true&enable=true&healthy=true&metadata="
	p.naming(ctx, http.MethodPost, "", p.instanceParams(port)+rest+url.QueryEscape(metadata), "", "ok")
}

func (p *legacyProcess) sendHeartbeats(ctx context.Context) {
	full := "beat=" + url.QueryEscape(fmt.Sprintf(`{"port":%d,"ip":"%s","weight":1.0,"serviceName":"DEFAULT_GROUP@@app-%d",`+
		`"cluster":"DEFAULT","metadata":%s,"scheduled":false,"period":5000,"stopped":false}`, legacyPort, p.ip, p.app, legacyMetadata)) + "&"
	for body := full; pause(ctx, beatInterval); {
		response, ok := p.naming(ctx, http.MethodPut, "/beat", p.instanceParams(legacyPort), body, "10200")
		body = full
		if bytes.Contains(response, []byte(`"lightBeatEnabled":true`)) {
			body = ""
		}
		if !ok { // the server may have lost the instance
			p.register(ctx, legacyPort, legacyMetadata)
		}
	}
}

// subscribe polls the instances of an application, which also subscribes to UDP pushes.
func (p *legacyProcess) subscribe(ctx context.Context, app int, delay time.Duration) {
	params := fmt.Sprintf("serviceName=DEFAULT_GROUP%%40%%40app-%d&clusters=&healthyOnly=false&clientIP=%s&udpPort=%d", app, p.ip, legacyUDPPort)
	want := instancesPerService
	if app == 0 {
		want = popularProcesses
	}
	for ; pause(ctx, delay); delay = listInterval {
		complete := p.fleet.complete.Load()
		list, ok := p.naming(ctx, http.MethodGet, "/list", params, "", `"hosts"`)
		if n := bytes.Count(list, []byte(`"healthy":true`)); ok && complete && n < want {
			p.fleet.fail(ctx, "app-%d has %d of %d healthy instances", app, n, want)
		}
	}
}

func (p *legacyProcess) acknowledgePushes(ctx context.Context, socket *net.UDPConn) {
	buf := make([]byte, 16<<10) // larger lists are compressed
	for {
		n, from, err := socket.ReadFromUDPAddrPort(buf)
		if err != nil {
			p.fleet.fail(ctx, "receive a push: %v", err)
			return
		}
		p.fleet.pushes.Add(1)
		push := decompress(buf[:n])
		if !bytes.Contains(push, []byte("hosts")) {
			p.fleet.fail(ctx, "malformed push: %.200q", push)
			continue
		}
		p.observe(push)
		id := []byte("0")                                       // if the push has no lastRefTime
		_, rest, _ := bytes.Cut(push, []byte(`"lastRefTime":`)) // the same key in the nested list has escaped quotes
		if end := bytes.IndexAny(rest, ",}"); end >= 0 {
			id = rest[:end]
		}
		_, _ = socket.WriteToUDPAddrPort(fmt.Appendf(nil, `{"type": "push-ack", "lastRefTime":"%s", "data":""}`, id), from) // the server retries
	}
}

// configRequest returns a request to an endpoint under /cs/configs.
func (p *legacyProcess) configRequest(method, path, headers, body string) jdkRequest {
	now := strconv.FormatInt(time.Now().UnixMilli(), 10)
	headers += "Client-AppName: unknown\r\nClient-RequestTS: " + now + "\r\nClient-RequestToken: " + digest(now) + "\r\nexConfigInfo: true\r\n"
	return jdkRequest{p.configHost, method, "/cs/configs" + path, headers + jdkHeaders + sdkHeaders(), body}
}

// publish publishes a config of about 1 KB.
func (p *legacyProcess) publish(ctx context.Context, id, version string) {
	content := []byte("version: " + version + "\n")
	for i := range 50 {
		content = fmt.Appendf(content, "setting-%02d: value-%02d\n", i, i)
	}
	body := "group=DEFAULT_GROUP&dataId=" + id + "&content=" + url.QueryEscape(string(content)) + p.configToken
	p.call(ctx, p.configRequest(http.MethodPost, "", formHeader, body), http.StatusOK, "true")
}

// read returns the MD5 of a config, or an empty string if the config is missing or the request fails.
func (p *legacyProcess) read(ctx context.Context, id string) string {
	r := p.configRequest(http.MethodGet, "?group=DEFAULT_GROUP&dataId="+id+p.configToken, "Content-Type: application/json;charset=UTF-8\r\n", "")
	if strings.HasSuffix(id, "-prod.yaml") { // as is usual with Spring Cloud, the profile has no config
		p.call(ctx, r, http.StatusNotFound, "")
		return ""
	}
	content, ok := p.call(ctx, r, http.StatusOK, "value-49\n")
	if !ok {
		pause(ctx, errorPenalty)
	}
	return digest(string(content))
}

// listen reads three configs, and long-polls them.
func (p *legacyProcess) listen(ctx context.Context) {
	ids := []string{commonConfig, fmt.Sprintf("app-%d.yaml", p.app), fmt.Sprintf("app-%d-prod.yaml", p.app)}
	keys := make([]string, len(ids))
	var changed []byte
	for first := "Long-Pulling-Timeout-No-Hangup: true\r\n"; ctx.Err() == nil; first = "" {
		for i, id := range ids {
			if first != "" || bytes.Contains(changed, []byte(id)) {
				keys[i] = id + "%02DEFAULT_GROUP%02" + p.read(ctx, id) + "%01"
			}
		}
		r := p.configRequest(http.MethodPost, "/listener", formHeader+first+"Long-Pulling-Timeout: 30000\r\n", "Listening-Configs="+strings.Join(keys, "")+p.configToken+"&")
		var ok bool
		if changed, ok = p.call(ctx, r, http.StatusOK, ""); !ok {
			pause(ctx, errorPenalty)
		}
	}
}
