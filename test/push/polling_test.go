package push_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	listRequest = "GET /nacos" + listPath + "?serviceName=orders HTTP/1.1\r\n"
	beatRequest = "PUT /nacos/v1/ns/instance/beat?serviceName=DEFAULT_GROUP@@orders&ip=127.0.1.0&port=8080 HTTP/1.1\r\n"
	pollRequest = "POST /nacos/v1/cs/configs/listener?Listening-Configs=a%02G%02%01 HTTP/1.1\r\nLong-Pulling-Timeout: 120000\r\n"
	javaHeaders = "User-Agent: Nacos-Java-Client:v1.4.2\r\nClient-Version: 1.4.2\r\nAccept-Encoding: gzip,deflate,sdch\r\nConnection: keep-alive\r\n"
)

type rawResponse struct {
	header   http.Header
	closes   bool
	body     string // decoded
	wireSize int    // with the header
}

// startRequest sends a request exactly as written, and returns a function that reads the response.
func startRequest(t *testing.T, srv *server.Server, request string) func() rawResponse {
	t.Helper()
	c, err := net.Dial("tcp", srv.Addr())
	st.Must(t, err)
	t.Cleanup(func() { _ = c.Close() })
	st.Must(t, c.SetDeadline(time.Now().Add(wait.Limit)))
	_, err = io.WriteString(c, request+"Host: localhost\r\n\r\n")
	st.Must(t, err)
	return func() rawResponse {
		var wire bytes.Buffer
		r, err := http.ReadResponse(bufio.NewReader(io.TeeReader(c, &wire)), nil)
		st.Must(t, err)
		defer func() { _ = r.Body.Close() }()
		var decoded io.Reader = r.Body
		if r.Header.Get("Content-Encoding") == "gzip" {
			decoded, err = gzip.NewReader(decoded)
			st.Must(t, err)
		}
		body, err := io.ReadAll(decoded)
		st.Must(t, err)
		return rawResponse{r.Header, r.Close, string(body), wire.Len()}
	}
}

func startWithTenInstances(t *testing.T, settings map[string]string) *server.Server {
	t.Helper()
	srv := server.Start(t, server.Options{Settings: settings})
	for i := range 10 {
		call(t, srv, http.MethodPost, "/v1/ns/instance", instance("orders", fmt.Sprint("127.0.1.", i)), javaUserAgent)
	}
	return srv
}

func TestListIsCompressedOnlyForClientsThatDecodeIt(t *testing.T) {
	t.Parallel()
	srv := startWithTenInstances(t, nil)
	_, plain, _ := strings.Cut(startRequest(t, srv, listRequest)().body, ",") // without lastRefTime
	for name, c := range map[string]struct {
		edits []string
		want  string
	}{
		"Java 1.4.2":                {nil, "gzip"},
		"behind a bare nginx":       {[]string{"HTTP/1.1", "HTTP/1.0", "keep-alive", "close"}, "gzip"},
		"Java 1.4.8 behind a proxy": {[]string{"1.4.2", "1.4.8", "Connection: keep-alive", "X-Forwarded-Proto: http"}, "gzip"},
		"Java 1.4.1":                {[]string{"1.4.2", "1.4.1"}, ""},
		"Java 1.4.1 behind nginx":   {[]string{"1.4.2", "1.4.1", "HTTP/1.1", "HTTP/1.0", "keep-alive", "close"}, ""},
		"Java 1.3.2":                {[]string{"1.4.2", "1.3.2"}, ""},
		"Node.js":                   {[]string{"v1.4.2", "v1.0.0", "1.4.2", "Nacos-Java-Client:v1.0.0"}, ""},
		"Go":                        {[]string{"Java", "Go"}, ""},
		"a copied user agent":       {[]string{"Client-Version: 1.4.2\r\n", ""}, ""},
		"gzip is not announced":     {[]string{"gzip,", ""}, ""},
		"gzip is declined":          {[]string{"gzip", "gzip;q=0.0"}, ""},
		"gzip has a weight":         {[]string{"gzip", "br, GZIP ; q=0.5"}, "gzip"},
	} {
		r := startRequest(t, srv, strings.NewReplacer(c.edits...).Replace(listRequest+javaHeaders))()
		_, list, _ := strings.Cut(r.body, ",")
		st.Equal(t, name+": encoding", r.header.Get("Content-Encoding"), c.want)
		st.Equal(t, name+": has Vary", r.header.Get("Vary") != "", c.want != "")
		st.Equal(t, name+": list", list, plain)
	}

	// In 10 seconds, an application with five subscriptions sends five list requests and two heartbeats.
	const budget = 600
	list, beat := startRequest(t, srv, listRequest+javaHeaders)(), startRequest(t, srv, beatRequest+javaHeaders)()
	if mean := (5*list.wireSize + 2*beat.wireSize) / 7; mean > budget {
		t.Errorf("a response has %d bytes on average, want at most %d", mean, budget)
	}
}

func TestCompressionAndKeepAliveFollowTheSettings(t *testing.T) {
	t.Parallel()
	srv := startWithTenInstances(t, map[string]string{"pharos.grpc.gzip": "false", "pharos.limits.idle-timeout": "30"})
	r := startRequest(t, srv, listRequest+javaHeaders)()
	st.Equal(t, "encoding", r.header.Get("Content-Encoding"), "")
	st.Equal(t, "Keep-Alive", r.header.Get("Keep-Alive"), "timeout=15")
}

func TestKeepAliveIsAnnounced(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "stops the server")
	srv := server.Start(t, server.Options{Settings: map[string]string{"nacos.core.auth.enabled": "false"}}) // HTTP/1.0 is a sign of a proxy
	const announced, silent, closed = "[keep-alive] [timeout=60] false", "[] [] false", "[] [] true"
	check := func(what string, read func() rawResponse, want string) {
		r := read()
		st.Equal(t, what, fmt.Sprint(r.header["Connection"], r.header["Keep-Alive"], r.closes), want)
	}
	park := func(dataID string) func() rawResponse {
		read := startRequest(t, srv, strings.Replace(pollRequest, "=a", "="+dataID, 1)+javaHeaders)
		wait.True(t, "the poll is parked", func() bool {
			return strings.Contains(startRequest(t, srv, "GET /nacos/v1/cs/configs/listener?group=G&dataId="+dataID+" HTTP/1.0\r\n")().body, "127.0.0.1")
		})
		return read
	}
	check("a list", startRequest(t, srv, listRequest+javaHeaders), announced)
	check("an error", startRequest(t, srv, "GET /nacos/v1/missing HTTP/1.1\r\n"+javaHeaders), announced)
	check("curl", startRequest(t, srv, listRequest), silent)
	check("nginx", startRequest(t, srv, strings.Replace(listRequest, "1.1", "1.0", 1)+"Connection: close\r\n"), closed)

	changed, unchanged := park("a"), park("b")
	startRequest(t, srv, "POST /nacos/v1/cs/configs?dataId=a&group=G&content=1 HTTP/1.1\r\n")()
	check("a long poll", changed, announced)
	startRequest(t, srv, "PUT /nacos/v3/admin/core/drain?force=true HTTP/1.1\r\n")()
	check("a drained node", startRequest(t, srv, listRequest+javaHeaders), silent)
	srv.Stop()
	check("a long poll on a node that leaves", unchanged, closed)
}
