package badinput_test

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/pharos-registry/pharos/test/support/grpcclient"
	"github.com/pharos-registry/pharos/test/support/need"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const adminPassword = "a-long-password-1"

func startWithLogin(t *testing.T, env ...string) *server.Server {
	t.Helper()
	return server.Start(t, server.Options{Env: env, Settings: map[string]string{"nacos.core.auth.enabled": "true", "pharos.auth.admin.password": adminPassword}})
}

func grpcAddress(s *server.Server) string { return "127.0.0.1:" + strconv.Itoa(s.Port+1000) }

func checkPeakMemory(t *testing.T, s *server.Server, megabytes int64) {
	t.Helper()
	peak, err := server.PeakRSS(s.PID())
	if err != nil {
		t.Fatal(err)
	}
	t.Logf("peak memory: %d MB", peak>>20)
	if peak>>20 > megabytes {
		t.Errorf("the server has used more than %d MB", megabytes)
	}
}

// Without a login, 200 gRPC connections each send six unfinished requests of 10 MB, while HTTP
// connections send unfinished bodies and headers. GOMEMLIMIT stands in for a container's limit, and
// the peak shows whether the container would have survived.
func TestAnonymousCallersShareLittleMemory(t *testing.T) {
	server.OneNode(t, "measures the memory of the process")
	for _, tt := range []struct {
		name      string
		env       []string
		megabytes int64
	}{
		{"512 MB limit", []string{"GOMEMLIMIT=512MiB"}, 512},
		{"no limit", nil, 256 + 50}, // with the idle server
	} {
		t.Run(tt.name, func(t *testing.T) {
			if tt.env == nil {
				need.Long(t)
			}
			s := startWithLogin(t, tt.env...)
			var senders sync.WaitGroup
			body := append([]byte(partialBody), make([]byte, 9<<20)...)
			for i := range 200 {
				rpc, web := dialGRPC(t, s), dial(t, s)
				senders.Go(func() { sendUnfinishedCalls(rpc, i%2 == 0) })
				go func() { _, _ = web.Write(body) }() // ends when the connection closes
			}
			checkOrdinaryClient(t, s)
			senders.Wait()
			header := partialHeader + strings.Repeat("a", 60<<10)
			for range need.Size(500, 8000) {
				_, _ = io.WriteString(dial(t, s), header) // the server may have closed the connection
			}
			checkOrdinaryClient(t, s)
			checkPeakMemory(t, s, tt.megabytes)
		})
	}
}

func dialGRPC(t *testing.T, s *server.Server) net.Conn {
	t.Helper()
	c, err := net.Dial("tcp", grpcAddress(s))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = c.Close() })
	return c
}

// sendUnfinishedCalls starts six calls of 10 MB. It sends either their initial windows or, ignoring
// flow control, nearly all of them. It returns early if the server disconnects it.
func sendUnfinishedCalls(c net.Conn, obeysWindow bool) {
	_ = c.SetDeadline(time.Now().Add(wait.Limit))
	_, _ = io.WriteString(c, http2.ClientPreface)
	var block bytes.Buffer
	for _, f := range [][2]string{{":method", "POST"}, {":scheme", "http"}, {":path", "/Request/request"}, {"content-type", "application/grpc"}} {
		_ = hpack.NewEncoder(&block).WriteField(hpack.HeaderField{Name: f[0], Value: f[1], Sensitive: true})
	}
	data, framer, frames := make([]byte, 16<<10), http2.NewFramer(c, nil), 600
	binary.BigEndian.PutUint32(data[1:], 10<<20)
	if obeysWindow {
		frames = 1
	}
	err := framer.WriteSettings()
	for id := uint32(1); id < 12 && err == nil; id += 2 {
		err = framer.WriteHeaders(http2.HeadersFrameParam{StreamID: id, BlockFragment: block.Bytes(), EndHeaders: true})
		for i := 0; i < frames && err == nil; i++ {
			err = framer.WriteData(id, false, data)
		}
	}
}

// checkOrdinaryClient logs in, and transfers a large config over HTTP and a new gRPC connection.
func checkOrdinaryClient(t *testing.T, s *server.Server) {
	t.Helper()
	var login struct{ AccessToken string }
	if err := json.Unmarshal(mustPost(t, s, "/v1/auth/login", "username=nacos&password="+adminPassword), &login); err != nil {
		t.Fatal(err)
	}
	content := strings.Repeat("x", 3<<20)
	mustPost(t, s, "/v1/cs/configs?accessToken="+login.AccessToken, "group=G&dataId=http&content="+content)
	c, _ := grpcclient.Connect(t, grpcAddress(s), grpcclient.Options{}, grpcclient.Setup{Module: "naming"})
	for _, call := range [][2]string{
		{"ConfigPublishRequest", `{"group":"G","dataId":"grpc","content":"` + content + `"}`},
		{"ConfigQueryRequest", `{"group":"G","dataId":"http"}`},
		{"InstanceRequest", `{"type":"registerInstance","groupName":"G","serviceName":"s","instance":{"ip":"10.0.0.1","port":80}}`},
	} {
		r, err := c.Call(t.Context(), call[0], call[1], map[string]string{"accessToken": login.AccessToken})
		if err != nil || !bytes.Contains(r.Body, []byte(`"resultCode":200`)) {
			t.Errorf("%s: %.200s, %v", call[0], r.Body, err)
		}
	}
}

func mustPost(t *testing.T, s *server.Server, path, form string) []byte {
	t.Helper()
	r := postForm(t, s.URL(path), form)
	defer func() { _ = r.Body.Close() }()
	body, err := io.ReadAll(r.Body)
	if err != nil || r.StatusCode != http.StatusOK {
		t.Fatalf("%s: %s %.200s, %v", path, r.Status, body, err)
	}
	return body
}

// A token at the start of the body keeps a request out of the anonymous queue, which would otherwise
// delay it until its timeout.
func TestTokenInBodySelectsShare(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "exhausts a memory limit of one node")
	s := startWithLogin(t, "GOMEMLIMIT=256MiB")
	openStalledConns(t, s, 40, partialBody+strings.Repeat("a", 64<<10))
	var login struct{ AccessToken string }
	if err := json.Unmarshal(mustPost(t, s, "/v1/auth/login", "username=nacos&password="+adminPassword), &login); err != nil {
		t.Fatal(err)
	}
	content := strings.Repeat("x", 4<<20)
	mustPost(t, s, "/v1/cs/configs", "accessToken="+login.AccessToken+"&group=G&dataId=a&content="+content)
	c, _ := grpcclient.Connect(t, grpcAddress(s), grpcclient.Options{}, grpcclient.Setup{Module: "config"})
	if _, err := c.Call(t.Context(), "ConfigPublishRequest", `{"group":"G","dataId":"a","content":"`+content+`"}`, map[string]string{"accessToken": login.AccessToken}); err != nil {
		t.Error(err)
	}
}

func TestUnfinishedHeadersAreLimitedTogether(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "exhausts a memory limit of one node")
	o := withTimeouts("1h")
	o.Env = []string{"GOMEMLIMIT=128MiB"}
	s := server.Start(t, o)
	header := partialHeader + strings.Repeat("a", 60<<10)
	first := openStalledConns(t, s, 1, header)[0]
	checkAlive(t, s)
	for range 200 {
		_, _ = io.WriteString(dial(t, s), header) // the server may have closed the connection
	}
	if !isClosedBy(first, time.Now().Add(wait.Limit)) {
		t.Error("the oldest connection is still open")
	}
	checkAlive(t, s)
}

func TestBodyForUnknownEndpointTimesOut(t *testing.T) {
	t.Parallel()
	s := server.Start(t, withTimeouts("1s"))
	c := openStalledConns(t, s, 1, "POST /none HTTP/1.1\r\nHost: x\r\nContent-Length: 10\r\n\r\n")[0]
	if !isClosedBy(c, time.Now().Add(wait.Limit)) {
		t.Error("the connection is still open")
	}
}

func TestConnectionWithoutSetupTimesOut(t *testing.T) {
	need.Long(t)
	t.Parallel()
	c := dialGRPC(t, server.Start(t, server.Options{}))
	sendUnfinishedCalls(c, true)
	if !isClosedBy(c, time.Now().Add(30*time.Second+wait.Limit)) {
		t.Error("the connection is still open")
	}
}

// Decoding this request would need about a hundred times its size.
func TestAnonymousRequestIsNotExpanded(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "measures the memory of the process")
	s := startWithLogin(t)
	c, _ := grpcclient.Connect(t, grpcAddress(s), grpcclient.Options{}, grpcclient.Setup{Module: "naming"})
	r, err := c.Call(t.Context(), "BatchInstanceRequest", `{"instances":[{}`+strings.Repeat(",{}", 3<<20)+`]}`, nil)
	if err != nil || !bytes.Contains(r.Body, []byte(`"errorCode":403`)) {
		t.Errorf("got %.200s, %v", r.Body, err)
	}
	checkPeakMemory(t, s, 150)
}

// Each kind of request stores a short string, and has 100 MB of padding in total.
func TestStoredStringsDoNotRetainRequests(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "measures the memory of the process")
	s := server.Start(t, server.Options{})
	padding := strings.Repeat(" ", 2<<20)
	for i := range 50 {
		mustPost(t, s, "/v1/ns/instance", fmt.Sprintf(`serviceName=s%d&ip=10.0.0.1&port=80&metadata=a=%s,a=%[1]d`, i, padding))
		list, err := http.NewRequest(http.MethodGet, s.URL("/v1/ns/instance/list"), strings.NewReader(fmt.Sprintf("serviceName=s%d&clusters=c&x=%s", i, padding)))
		if err != nil {
			t.Fatal(err)
		}
		list.Header.Set("Content-Type", formType)
		if status, text := roundTrip(t, s, list); status != http.StatusOK {
			t.Fatalf("got %d %.200s", status, text)
		}
		c, _ := grpcclient.Connect(t, grpcAddress(s), grpcclient.Options{}, grpcclient.Setup{Module: "config", Labels: map[string]string{"a": padding}})
		if _, err := c.Call(t.Context(), "ConfigBatchListenRequest", `{"configListenContexts":[{"group":"G","dataId":"a","md5":"`+padding+`"}]}`, nil); err != nil {
			t.Fatal(err)
		}
	}
	checkPeakMemory(t, s, 130)
}
