package client

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"
)

// SDK provides the calls that applications make. They use the v1 API, which Nacos supports up to
// 3.1, and require the same permissions as a Nacos SDK.
type SDK struct{ c *Client }

// SDK returns the application API.
func (c *Client) SDK() SDK { return SDK{c} }

// errUnexpectedResponse reports a response from something other than Pharos or Nacos, such as a
// proxy.
var errUnexpectedResponse = errors.New("the response is not from a Pharos or Nacos server; check the address, its context path (/nacos) and any proxy")

// unexpectedResponse wraps errUnexpectedResponse with the request and a description of the
// response.
func unexpectedResponse(r *request, got string) error {
	return fmt.Errorf("%s %s returned %s: %w", r.method, r.path, got, errUnexpectedResponse)
}

// call sends a request and, unless out is nil, decodes the JSON response into out.
func (s SDK) call(ctx context.Context, r request, out any) ([]byte, error) {
	b, err := s.c.do(ctx, &r)
	// On these endpoints, a real server returns 404 only for a missing config, with a recognizable
	// code or message.
	const noResource = 20004
	if e, ok := errors.AsType[*Error](err); ok && e.Status == http.StatusNotFound {
		if r.path != contentPath || (e.Code != noResource && !strings.Contains(e.Msg, "config data not exist")) {
			return nil, unexpectedResponse(&r, "HTTP status 404")
		}
	}
	if err != nil || out == nil {
		return b, err
	}
	if json.Unmarshal(b, out) != nil {
		return nil, unexpectedResponse(&r, "invalid JSON")
	}
	return b, nil
}

// contentPath is the v1 endpoint for reading a config.
const contentPath = "/v1/cs/configs"

// callExpectingOK sends a request whose response body must be "ok".
func (s SDK) callExpectingOK(ctx context.Context, r request) error {
	b, err := s.call(ctx, r, nil)
	if err == nil && strings.TrimSpace(string(b)) != "ok" {
		return unexpectedResponse(&r, "a body other than \"ok\"")
	}
	return err
}

func instanceParams(k ServiceKey, in Instance) url.Values {
	p := k.params()
	p.Set("ip", in.IP)
	p.Set("port", strconv.Itoa(in.Port))
	p.Set("clusterName", in.Cluster)
	return p
}

// Register registers a healthy, enabled, ephemeral instance. Call Beat periodically to keep it
// registered.
func (s SDK) Register(ctx context.Context, k ServiceKey, in Instance) error {
	p := instanceParams(k, in)
	p.Set("weight", strconv.FormatFloat(in.Weight, 'f', -1, 64))
	if len(in.Metadata) > 0 {
		b, err := json.Marshal(in.Metadata)
		if err != nil {
			return err
		}
		p.Set("metadata", string(b))
	}
	return s.callExpectingOK(ctx, request{method: http.MethodPost, path: "/v1/ns/instance", params: p})
}

// Deregister removes an ephemeral instance. Removing a missing instance is not an error.
func (s SDK) Deregister(ctx context.Context, k ServiceKey, in Instance) error {
	return s.callExpectingOK(ctx, request{method: http.MethodDelete, path: "/v1/ns/instance", params: instanceParams(k, in)})
}

// Beat sends a heartbeat for an instance and returns the server's heartbeat interval. It returns
// ErrNotFound if the instance must be registered again.
func (s SDK) Beat(ctx context.Context, k ServiceKey, in Instance) (time.Duration, error) {
	const renewed, unknownInstance = 10200, 20404
	var a struct {
		Code     int   `json:"code"`
		Interval int64 `json:"clientBeatInterval"` // milliseconds
	}
	r := request{method: http.MethodPut, path: "/v1/ns/instance/beat", params: instanceParams(k, in)}
	_, err := s.call(ctx, r, &a)
	if a.Code == unknownInstance {
		err = ErrNotFound
	} else if err == nil && a.Code != renewed && a.Interval == 0 {
		err = unexpectedResponse(&r, "no heartbeat interval")
	}
	return time.Duration(a.Interval) * time.Millisecond, err
}

// Instances lists the enabled instances that a caller at callerIP receives. Once the protection
// threshold is reached, all instances are reported as healthy.
func (s SDK) Instances(ctx context.Context, k ServiceKey, callerIP string) ([]Instance, error) {
	p := k.params()
	p.Set("clientIP", callerIP)
	var a struct {
		Hosts []Instance `json:"hosts"`
	}
	_, err := s.call(ctx, request{method: http.MethodGet, path: "/v1/ns/instance/list", params: p}, &a)
	if err == nil && a.Hosts == nil {
		err = errors.New("the response contains no instance list")
	}
	return a.Hosts, err
}

// ServiceNames lists the services of a group.
func (s SDK) ServiceNames(ctx context.Context, namespace, group string) ([]string, error) {
	p := url.Values{"namespaceId": {namespace}, "groupName": {group}, "pageNo": {"1"}, "pageSize": {"1000000"}}
	var a struct {
		Names []string `json:"doms"`
	}
	r := request{method: http.MethodGet, path: "/v1/ns/service/list", params: p}
	_, err := s.call(ctx, r, &a)
	if err == nil && a.Names == nil {
		err = unexpectedResponse(&r, "no service list")
	}
	return a.Names, err
}

// tenant returns the v1 tenant parameter. Nacos 2 treats "public" as a namespace distinct from "".
func (k ConfigKey) tenant() string {
	if k.Namespace == "public" {
		return ""
	}
	return k.Namespace
}

// Content returns a config's content, or its canary content if a rollout selects this client. It
// returns ErrNotFound if the config does not exist.
func (s SDK) Content(ctx context.Context, k ConfigKey) ([]byte, error) {
	p := url.Values{"dataId": {k.DataID}, "group": {k.Group}, "tenant": {k.tenant()}}
	var header http.Header
	r := request{method: http.MethodGet, path: contentPath, params: p, responseHeader: &header}
	b, err := s.call(ctx, r, nil)
	// Any non-empty body is a valid config, so only the headers distinguish a config from a proxy's
	// page.
	if err == nil && (len(b) == 0 || (header.Get("Content-MD5") == "" && header.Get("Config-Type") == "")) {
		return nil, unexpectedResponse(&r, "an empty body or no Content-MD5 or Config-Type header")
	}
	return b, err
}

// LongPoll is how long Listen waits for a change.
const LongPoll = 25 * time.Second

// Listen long-polls for config changes. known maps configs in one namespace to their last seen MD5,
// or to "" for a config that did not exist. Listen returns the configs whose MD5 differs, or an
// empty list after LongPoll.
func (s SDK) Listen(ctx context.Context, known map[ConfigKey]string) (changed []ConfigKey, err error) {
	const field, line = "\x02", "\x01"
	var list strings.Builder
	p := url.Values{}
	for k, md5 := range known {
		list.WriteString(k.DataID + field + k.Group + field + md5)
		if k.tenant() != "" {
			list.WriteString(field + k.tenant())
			p.Set("tenant", k.tenant()) // Nacos authorizes the request by this parameter
		}
		list.WriteString(line)
	}
	p.Set("Listening-Configs", list.String())
	header := http.Header{"Long-Pulling-Timeout": {strconv.FormatInt(LongPoll.Milliseconds(), 10)}}
	r := request{method: http.MethodPost, path: "/v1/cs/configs/listener", params: p, header: header}
	b, err := s.call(ctx, r, nil)
	if err != nil {
		return nil, err
	}
	text, err := url.QueryUnescape(strings.TrimSpace(string(b)))
	for item := range strings.SplitSeq(text, line) {
		for k := range known {
			if strings.HasPrefix(item+field, k.DataID+field+k.Group+field) {
				changed = append(changed, k)
			}
		}
	}
	if err != nil || (text != "" && len(changed) == 0) {
		return nil, unexpectedResponse(&r, "no config list")
	}
	return changed, nil
}
