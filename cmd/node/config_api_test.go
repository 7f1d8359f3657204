package node

import (
	"net/http"
	"net/url"
	"strings"
	"testing"
)

// In every API version, publishing only new content preserves the config's metadata.
func TestPublishPreservesMetadata(t *testing.T) {
	t.Parallel()
	c := newHTTPNode(t)
	first := form("dataId", "a", "group", "G", "content", "a: 1", "type", "yaml", "desc", "why", "config_tags", "x,y", "appName", "shop", "use", "u")
	for path, group := range map[string]string{"/v1/cs/configs": "group", "/v2/cs/config": "group", "/v3/console/cs/config": "groupName"} {
		if status, _, body := c.call(http.MethodPost, "/v1/cs/configs", first.Encode()); status != http.StatusOK {
			t.Fatal(status, body)
		}
		if status, _, body := c.call(http.MethodPost, path, form("dataId", "a", group, "G", "content", "a: 2").Encode()); status != http.StatusOK {
			t.Fatal(path, status, body)
		}
		_, _, body := c.call(http.MethodGet, "/v1/cs/configs?show=all&dataId=a&group=G", "")
		for _, want := range []string{`"content":"a: 2"`, `"type":"yaml"`, `"desc":"why"`, `"configTags":"x,y"`, `"appName":"shop"`, `"use":"u"`} {
			if !strings.Contains(body, want) {
				t.Errorf("after a publish over %s: %s lacks %s", path, body, want)
			}
		}
	}
}

// A client identifies its configs by its own spelling of the public namespace, so the response must
// repeat that spelling.
func TestLongPollEchoesNamespaceSpelling(t *testing.T) {
	t.Parallel()
	c := newHTTPNode(t)
	w := c.dial()
	w.poll("HTTP/1.1", "20000", "a\x02G\x02\x02public\x01")
	c.waitParked(1)
	c.publish("a", "1")
	w.wantResponse("a%02G%02public%01\n")
	w.poll("HTTP/1.1", "20000", "a\x02G\x02\x02public\x01")
	w.wantResponse("a%02G%02public%01\n")
	w.poll("HTTP/1.1", "20000", "a\x02G\x02\x01")
	w.wantResponse("a%02G%01\n")
}

// The configs and services of a deleted namespace would still be served, but no console page would
// show them.
func TestOnlyEmptyNamespaceCanBeDeleted(t *testing.T) {
	t.Parallel()
	c := newHTTPNode(t)
	const one = "?namespaceId=attic"
	paths := []string{"/v1/console/namespaces", "/v2/console/namespace", "/v3/console/core/namespace"}
	checkRejected := func(what string) {
		for _, path := range paths {
			if status, _, body := c.call(http.MethodDelete, path+one, ""); status < 400 || !strings.Contains(body, "delete them first") {
				t.Errorf("%s of a namespace with %s: %d %s", path, what, status, body)
			}
		}
	}
	done := func(method, path, body string) {
		if status, _, resp := c.call(method, path, body); status != http.StatusOK {
			t.Fatalf("%s %s: %d %s", method, path, status, resp)
		}
	}
	done(http.MethodPost, paths[0], "customNamespaceId=attic&namespaceName=attic&namespaceDesc=x")
	done(http.MethodPost, "/v1/cs/configs", "dataId=a&group=G&content=a&tenant=attic")
	checkRejected("a config")
	done(http.MethodDelete, "/v1/cs/configs?dataId=a&group=G&tenant=attic", "")
	done(http.MethodPost, "/v1/ns/instance", "serviceName=s&ip=127.0.0.1&port=80&namespaceId=attic")
	checkRejected("a service")
	done(http.MethodDelete, "/v1/ns/instance?serviceName=s&ip=127.0.0.1&port=80&namespaceId=attic", "")
	done(http.MethodDelete, paths[0]+one, "")
}

// A client that listens to both a readable and an unreadable config is notified only about the
// readable one.
func TestListenersAreNotifiedOnlyOfReadableConfigs(t *testing.T) {
	t.Parallel()
	g := newEnforcingNode(t)
	token := g.tokens["wrong namespace"] // has read-write permission on "elsewhere"
	poll := func(records string) (int, string) {
		w := g.call(http.MethodPost, "/nacos/v1/cs/configs/listener?accessToken="+token+"&Listening-Configs="+url.QueryEscape(records), nil)
		return w.Code, w.Body.String()
	}
	const own, other = "a\x02G\x02old\x02elsewhere\x01", "a\x02G\x02old\x01"
	if status, body := poll(other + own); status != http.StatusOK || body != "a%02G%02elsewhere%01\n" {
		t.Errorf("a poll: %d %q", status, body)
	}
	if status, _ := poll(other); status != http.StatusForbidden {
		t.Errorf("a poll for what may not be read alone: %d", status)
	}
	listen := dialRPC(t, g.serveRPC(t), "config")
	const ask = `{"listen":true,"configListenContexts":[{"dataId":"a","group":"G","tenant":"","md5":"old"},{"dataId":"a","group":"G","tenant":"elsewhere","md5":"old"}]}`
	if resp := listen.call("ConfigBatchListenRequest", ask, token); !strings.Contains(resp, `"tenant":"elsewhere"`) || strings.Contains(resp, `"tenant":""`) {
		t.Errorf("over gRPC: %s", resp)
	}
}

// The error for a value that exceeds its database column names the field.
func TestTooLongErrorNamesField(t *testing.T) {
	t.Parallel()
	c := newHTTPNode(t)
	long := func(n int) string { return strings.Repeat("n", n) }
	for want, x := range map[string]struct{ path, body string }{
		"dataId":        {"/v1/cs/configs", "group=G&content=x&dataId=" + long(256)},
		"appName":       {"/v1/cs/configs", "group=G&content=x&dataId=a&appName=" + long(129)},
		"namespaceName": {"/v1/console/namespaces", "customNamespaceId=a&namespaceName=" + long(129)},
		"namespaceDesc": {"/v2/console/namespace", "namespaceId=a&namespaceName=a&namespaceDesc=" + long(257)},
	} {
		if status, _, body := c.call(http.MethodPost, x.path, x.body); status != http.StatusBadRequest || !strings.Contains(body, "too long "+want) {
			t.Errorf("%s: %d %.200s", want, status, body)
		}
	}
}
