package node

import (
	"bufio"
	"encoding/json"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"strings"
	"testing"

	"github.com/pharos-registry/pharos/cmd/settings"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/console/live"
	"github.com/pharos-registry/pharos/test/support/wait"
)

// callConsolePort sends a request to the handler of the dedicated console port.
func (tn testNode) callConsolePort(t *testing.T, caller, method, target, body string) response {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), method, target, strings.NewReader(body))
	if token := tn.tokens[caller]; token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	w := httptest.NewRecorder()
	tn.consolePortHandler(tn.api).ServeHTTP(w, r)
	return response{w.Code, w.Body.String()}
}

// revealRecords returns the audit records of the secrets that user has viewed, newest first.
func (tn testNode) revealRecords(t *testing.T, user string) (found []audit.Record) {
	t.Helper()
	all, err := tn.auth.audit.Find(audit.Query{User: user, Limit: 1000}, func(*audit.Record) {})
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range all {
		if r.Resource == auth.Reveal {
			found = append(found, r)
		}
	}
	return found
}

// secretQuery returns the ID of the config that newMaskingNode creates, and a query that selects
// the config and its second version in every API version.
func (tn testNode) secretQuery(t *testing.T) (query, id string) {
	t.Helper()
	var versions struct {
		Data struct{ PageItems []struct{ NID string } }
	}
	if err := json.Unmarshal([]byte(tn.callAs("admin", http.MethodGet, "/v3/console/ext/config/versions", configForm("pageNo", "1", "pageSize", "9")).Body), &versions); err != nil {
		t.Fatal(err)
	}
	id = strconv.FormatInt(tn.config.service.Cache().Get(config.Key{Group: "G", DataID: "a.yaml"}).Formal.About.ID, 10)
	return "dataId=a.yaml&group=G&groupName=G&pageNo=1&pageSize=9&ids=&id=" + id + "&nid=" + versions.Data.PageItems[1].NID, id
}

// The client and admin APIs mask secrets on the console port, but not on the main port.
func TestConsolePortMasksSecrets(t *testing.T) {
	t.Parallel()
	g := newMaskingNode(t)
	query, id := g.secretQuery(t)
	text := func(a response) string {
		if strings.HasPrefix(a.Body, "PK") {
			a = unzipResponse(t, a)
		}
		return a.Body
	}
	for path := range strings.FieldsSeq(`/v1/cs/configs? /v1/cs/configs?show=all /v1/cs/configs?beta=true /v1/cs/configs?search=accurate
		/v1/cs/configs?export=true /v1/cs/configs?exportV2=true /v1/cs/history? /v1/cs/history/previous? /v2/cs/config? /v2/cs/history?
		/v2/cs/history/detail? /v2/cs/history/previous? /v2/cs/config/searchDetail?config_detail= /v3/client/cs/config? /v3/admin/cs/config?
		/v3/admin/cs/config/beta? /v3/admin/cs/config/gray?grayName=beta /v3/admin/cs/config/export? /v3/admin/cs/history? /v3/admin/cs/history/previous?`) {
		target := path + "&" + query
		if got := text(g.callConsolePort(t, "reader", http.MethodGet, target, "")); strings.Contains(got, "Hunter") || !strings.Contains(got, mask.Token) {
			t.Errorf("%s shows a reader %s", path, got)
		}
		before := len(g.revealRecords(t, "revealer"))
		if got := text(g.callConsolePort(t, "revealer", http.MethodGet, target, "")); !strings.Contains(got, "Hunter") || len(g.revealRecords(t, "revealer")) != before+1 {
			t.Errorf("%s shows one who may see secrets %s, or does not record it", path, got)
		}
		w := g.call(http.MethodGet, "/nacos"+target+"&masked=true&accessToken="+g.tokens["reader"], nil)
		if got := text(response{w.Code, w.Body.String()}); !strings.Contains(got, "Hunter") {
			t.Errorf("%s gives a program on the main port %s", path, got)
		}
	}
	for _, c := range [][3]string{
		{http.MethodGet, "/v2/cs/config/searchDetail?config_detail=*Hunter*&" + query},
		{http.MethodGet, "/v3/admin/cs/config/list?configDetail=*Hunter*&" + query},
		{http.MethodPost, "/v1/cs/configs?clone=true&tenant=", `[{"cfgId":` + id + `,"dataId":"copy","group":"G"}]`},
		{http.MethodPost, "/v1/cs/configs?dataId=a.yaml&group=G&content=password=" + mask.Token},
	} {
		if got := g.callConsolePort(t, "reader", c[0], c[1], c[2]); got.Code < http.StatusBadRequest {
			t.Errorf("%v is not refused: %+v", c, got)
		}
	}
}

// If the console requires authentication, its port masks secrets even when client authentication is
// off.
func TestConsolePortMasksSecretsWithoutClientAuth(t *testing.T) {
	t.Parallel()
	for _, clients := range []settings.AuthMode{settings.AuthObserve, settings.AuthOff} {
		g := newNode(t, func(s *settings.Settings) {
			s.Console.Mask, s.Auth.Mode, s.Auth.Console = true, string(clients), settings.Yes
		})
		const target = "/v1/cs/configs?dataId=a&group=G"
		g.call(http.MethodPost, "/nacos"+target+"&content=password=Hunter", nil)
		if got := g.callConsolePort(t, "", http.MethodGet, target, ""); got.Body != "password="+mask.Token {
			t.Errorf("in %s mode: %+v", clients, got)
		}
	}
}

// Every response that contains an unmasked secret is audited, even if the caller did not use the
// reveal endpoint.
func TestSecretReadsAreAudited(t *testing.T) {
	t.Parallel()
	g := newMaskingNode(t)
	query, _ := g.secretQuery(t)
	var changeRequest struct {
		Data struct{ DraftID string }
	}
	proposed := g.callAs("reader", http.MethodPost, "/v3/admin/cs/config/propose", configForm("content", "db:\n  password: nextHunter\n"))
	if err := json.Unmarshal([]byte(proposed.Body), &changeRequest); err != nil {
		t.Fatal(err)
	}
	for _, path := range []string{
		"/v3/console/ext/config?", "/v3/console/ext/config/version?", "/v3/console/ext/config/export?", "/v3/console/cs/config?", "/v3/console/cs/history?",
		"/v3/console/ext/config/contents?names=%5B%5B%22G%22,%22a.yaml%22%5D%5D",
		"/v3/admin/core/transfer/record?kind=config&name=a.yaml", "/v3/admin/core/transfer/history?kind=config&name=a.yaml", "/v3/admin/cs/draft?draftId=" + changeRequest.Data.DraftID,
	} {
		target := "/nacos" + path + "&" + query + "&accessToken=" + g.tokens["admin"]
		before := len(g.revealRecords(t, auth.AdminName))
		g.call(http.MethodGet, target+"&masked=true", nil)
		w := g.call(http.MethodGet, target, nil)
		if found := g.revealRecords(t, auth.AdminName); len(found) != before+1 || found[0].Params["dataId"] != "a.yaml" || found[0].Params["shown"] != "db.password" {
			t.Errorf("%s: %d %.200q, with %d new records", path, w.Code, w.Body, len(found)-before)
		}
	}
	if found := g.revealRecords(t, "reader"); len(found) > 0 {
		t.Errorf("one who saw nothing has looked: %v", found)
	}
}

// openEventStream opens the console's event stream and returns its body once the response headers
// have arrived.
func (tn testNode) openEventStream(t *testing.T, caller string) io.Reader {
	t.Helper()
	s := httptest.NewServer(tn.api)
	t.Cleanup(s.Close)
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, s.URL+consoleAPI+"/events?accessToken="+tn.tokens[caller], nil)
	if err != nil {
		t.Fatal(err)
	}
	resp, err := (&http.Client{Timeout: wait.Limit}).Do(r)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = resp.Body.Close() })
	return resp.Body
}

// announceChange notifies the event streams that the topics have changed.
func (tn testNode) announceChange(t *testing.T, topics ...live.Topic) {
	t.Helper()
	tn.operations.monitor.Events.Changed(topics...)
	go func() { _ = tn.operations.monitor.Events.Run(t.Context()) }()
}

func TestEventStreamOmitsHiddenNamespaces(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	lines := bufio.NewScanner(g.openEventStream(t, "wrong namespace"))
	g.announceChange(t, live.Topic{Kind: live.Configs, Namespace: "hall"}, live.Topic{Kind: live.Services, Namespace: "hall"},
		live.Topic{Kind: live.Configs, Namespace: "elsewhere"}, live.Topic{Kind: live.Services, Namespace: "public"})
	for lines.Scan() {
		if strings.Contains(lines.Text(), "configs/elsewhere") {
			break
		}
	}
	if got := lines.Text(); strings.Contains(got, "hall") || !strings.Contains(got, "services/public") {
		t.Errorf("the feed says %q", got)
	}
}

func TestUnauthenticatedEventStreamClosesAfterSetup(t *testing.T) {
	t.Parallel()
	g := newNode(t, nil)
	feed := g.openEventStream(t, "")
	g.insertUser(t, auth.AdminName, auth.AdminRole)
	g.announceChange(t, live.Topic{Kind: live.Configs, Namespace: "hall"})
	if got, err := io.ReadAll(feed); err != nil || strings.Contains(string(got), "hall") {
		t.Errorf("the feed says %q, %v", got, err)
	}
}
