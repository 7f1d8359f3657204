package main

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"time"
)

// pageGoal is the maximum CPU cost of a page, as a multiple of the cost of a registration.
const pageGoal = 2000

// pageRequest is a request that lists or summarizes the whole registry.
type pageRequest struct {
	name, path, params string
	want               string // substring of a correct response
}

// pageRequests returns the requests as the console and SDKs send them.
func pageRequests() []pageRequest {
	const ext, first = "/v3/console/ext", "namespaceId=public&pageNo=1&pageSize=20"
	return []pageRequest{
		{"Overview", ext + "/overview", "namespaceId=public", `"instances":{`},
		{"console: services", ext + "/services", first + "&details=true&sort=serviceName", `"s0"`},
		{"console: instances", ext + "/instances", first, `"ip":"127.`},
		{"console: clients", ext + "/fleet", first, `"ip":"127.`},
		{"console: subscribers of a service", "/v3/console/ns/service/subscribers", first + "&serviceName=s1", `"pageItems"`},
		{"search (Ctrl K)", ext + "/search", "q=s1&prefer=public&limit=40", `"s1"`},
		{"clients by id", ext + "/clients", first, `"ip":"127.`},
		{"`/v1/ns/service/list`", "/v1/ns/service/list", first, `"s0"`},
		{"`/v1/ns/catalog/services`", "/v1/ns/catalog/services", first + "&hasIpCount=true&withInstances=false", `"s0"`},
		{"`/v1/ns/operator/metrics`", "/v1/ns/operator/metrics", "onlyStatus=false", `"instanceCount"`},
		{"a scrape of the metrics", "/actuator/prometheus", "", "ipCount"},
	}
}

// measurePages measures the cost of pageRequests on servers populated by fill. release may be nil.
// registration is the cost of one registration on the current server.
func (b *bench) measurePages(ctx context.Context, now, release *target, registration time.Duration) error {
	costs, err := pageCosts(ctx, now, 5)
	if err != nil {
		return err
	}
	var before []time.Duration
	if release != nil {
		if before, err = pageCosts(ctx, release, 1); err != nil { // only once, because each page takes it seconds
			return fmt.Errorf("the release: %w", err)
		}
	}
	b.table("Request", "CPU ms", "CPU ms of the release", "In registrations")
	for i, r := range pageRequests() {
		var release any = ""
		if before != nil && before[i] > 0 {
			release = before[i].Seconds() * 1000
		}
		b.row(r.name, costs[i].Seconds()*1000, release, atMost(float64(costs[i])/float64(registration), pageGoal))
	}
	return nil
}

// pageCosts returns the median CPU time of each request. It changes some instances before each
// request, so that no cached response can be reused.
func pageCosts(ctx context.Context, t *target, times int) ([]time.Duration, error) {
	w, err := dial(ctx, t.host)
	if err != nil {
		return nil, err
	}
	defer w.close()
	token, err := adminToken(w, t.host)
	if err != nil {
		return nil, err
	}
	var medians []time.Duration
	for n, r := range pageRequests() {
		params, _ := url.ParseQuery(r.params + "&accessToken=" + token) // the parameters are well-formed
		costs := make([]time.Duration, times)
		for round := range costs {
			change := func(i int) []byte {
				return registerLongTTL(t.host, "s"+strconv.Itoa(i/instancesPerService), i, 2+n*times+round)
			}
			if err := sendPipelined(ctx, t.host, 2*instancesPerService, change); err != nil {
				return nil, err
			}
			if costs[round], err = t.cost(1, func() error { return r.send(w, query(t.host, http.MethodGet, r.path, params)) }); err != nil {
				if errors.Is(err, errNoRoute) && times == 1 { // the last release lacks this endpoint
					costs[round] = 0
					continue
				}
				return nil, fmt.Errorf("%s: %w", r.name, err)
			}
		}
		slices.Sort(costs)
		medians = append(medians, costs[times/2])
	}
	return medians, nil
}

var errNoRoute = errors.New("there is no such route")

func (r *pageRequest) send(w *httpConn, request []byte) error {
	status, body, err := w.call(request, 5*readyTimeout)
	if status == http.StatusNotFound {
		return errNoRoute
	}
	if err == nil && (status != http.StatusOK || !bytes.Contains(body, []byte(r.want))) {
		return fmt.Errorf("answered %d without %s: %.200s", status, r.want, body)
	}
	return err
}

// adminToken creates the server's administrator and returns an access token.
func adminToken(w *httpConn, host string) (string, error) {
	account := url.Values{"username": {"nacos"}, "password": {"first-Lamp-17"}}
	if err := w.callOK(post(host, "/v1/auth/users/admin", account)); err != nil {
		return "", fmt.Errorf("create the administrator: %w", err)
	}
	status, body, err := w.call(post(host, "/v1/auth/users/login", account), readyTimeout)
	if err != nil {
		return "", err
	}
	var response struct{ AccessToken string }
	if json.Unmarshal(body, &response) != nil || response.AccessToken == "" {
		return "", fmt.Errorf("the login was answered %d %.200s", status, body)
	}
	return response.AccessToken, nil
}
