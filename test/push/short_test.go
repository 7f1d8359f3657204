package push_test

import (
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// A short request bypasses net/http, unless it is unusual. The responses, the metrics and the access log do not
// show which path has served it.
func TestShortRequestsLookLikeOthers(t *testing.T) {
	t.Parallel()
	server.OneNode(t, "reads the metrics and the access log")
	var (
		timeInResponse = regexp.MustCompile(`"lastRefTime":\d+|Date:\[.*?]`)
		timeInLog      = regexp.MustCompile(`\[.*?]| \d+ Nacos`)
		requestCount   = regexp.MustCompile(`(?m)^http_server_requests_seconds_count\{.*/v1/(ns/instance|cs/configs).*$`)
	)
	observe := func(extraHeaders string) (seen []string) {
		srv := startWithTenInstances(t, map[string]string{"pharos.log.access": "true"})
		call(t, srv, http.MethodPost, "/v1/cs/configs", url.Values{"dataId": {"a"}, "group": {"G"}, "content": {strings.Repeat("x", 3000)}}, javaUserAgent)
		const read = "GET /nacos/v1/cs/configs?group=G&dataId="
		requests := []string{listRequest, beatRequest, pollRequest, read + "a HTTP/1.1\r\n", read + "missing HTTP/1.1\r\n", read + "%zz HTTP/1.1\r\n"}
		for _, request := range requests {
			for _, protocol := range [][]string{nil, {"HTTP/1.1", "HTTP/1.0", "keep-alive", "close"}} {
				headers := strings.Replace(javaHeaders, "gzip,", "", 1) + extraHeaders // a compressed list varies in length
				r := startRequest(t, srv, strings.NewReplacer(protocol...).Replace(request+headers))()
				r.header.Del("Last-Modified")
				seen = append(seen, timeInResponse.ReplaceAllString(fmt.Sprint(r.header, r.closes, r.body), ""))
			}
		}
		var log []byte
		wait.True(t, "all requests are logged, and thus counted", func() bool {
			log, _ = os.ReadFile(filepath.Join(srv.Dir, "access.log"))
			return strings.Count(string(log), "v1.4.2") >= 2*len(requests)
		})
		lines := regexp.MustCompile(`(?m)^.*v1\.4\.2.*$`).FindAllString(timeInLog.ReplaceAllString(string(log), ""), -1)
		counts := requestCount.FindAllString(startRequest(t, srv, "GET /nacos/actuator/prometheus HTTP/1.1\r\n")().body, -1)
		st.Equal(t, "has request metrics", len(counts) > 3, true)
		return slices.Concat(seen, slices.Sorted(slices.Values(lines)), counts)
	}
	st.Equal(t, "short requests", observe(""), observe("X-Repeated: 1\r\nX-Repeated: 2\r\n"))
}
