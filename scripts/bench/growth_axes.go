package main

import (
	"context"
	"database/sql"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	_ "github.com/ncruces/go-sqlite3/driver" // the database/sql driver
)

// growthAxes returns the axes to measure, scaled to maxSize.
func growthAxes(maxSize int) []axis {
	few := max(1, maxSize/10_000) * 100
	return []axis{
		{"instances", "instances, 10 in a service", maxSize, func(ctx context.Context, s *growthServer, to int) error { return fill(ctx, s.host, s.size, to) }, (*growthServer).manyInstancesProbes},
		{"service", "instances of one service", few, growService, (*growthServer).largeServiceProbes},
		{"configs", "configs", maxSize, growConfigs, (*growthServer).manyConfigsProbes},
		{"namespaces", "namespaces, each with a config and a service", few, growNamespaces, (*growthServer).manyNamespacesProbes},
	}
}

// sampleIndex maps request i of a round to one of n items, so that a round covers the whole range.
func sampleIndex(i, n int) int { return i * n / growthCalls }

// adminRequest builds a request with the administrator's token. format and args produce the
// URL-encoded parameters.
func (s *growthServer) adminRequest(method, path, format string, args ...any) []byte {
	q, _ := url.ParseQuery(fmt.Sprintf(format, args...)) // a malformed query makes the probe fail
	q.Set("accessToken", s.token)
	return query(s.host, method, path, q)
}

// firstPageProbe returns a probe that always requests the same first page.
func (s *growthServer) firstPageProbe(name, path, params, has string) probe {
	request := s.adminRequest(http.MethodGet, path, "pageNo=1&pageSize=20&%s", params)
	return probe{name: name, want: has, request: func(int) []byte { return request }}
}

func totalOf(n int) string { return fmt.Sprintf(`"totalCount":%d,`, n) }

func (s *growthServer) searchProbe(sought string) probe {
	return s.firstPageProbe("search", "/v3/console/ext/search", "q="+sought, `"name":"`+sought)
}

// globalProbes returns the probes that read server-wide data.
func (s *growthServer) globalProbes(sought string, total int) []probe {
	return []probe{
		s.searchProbe(sought),
		s.firstPageProbe("Overview", "/v3/console/ext/overview", "namespaceId=public", `"verdict"`),
		s.firstPageProbe("Overview of all namespaces", "/v3/console/ext/overview", "", fmt.Sprintf(`"total":%d`, total)),
		s.firstPageProbe("scrape of the metrics", "/actuator/prometheus", "", "pharos_configs"),
	}
}

// instanceProbes returns probes that register, heartbeat, list and deregister an extra instance.
// params returns the service parameters for request i.
func (s *growthServer) instanceProbes(params func(i int) string) []probe {
	call := func(method, path string) func(int) []byte {
		return func(i int) []byte {
			return s.adminRequest(method, "/v1/ns/instance"+path, "%s&ip=%s&port=81", params(i), loopback(i))
		}
	}
	return []probe{
		{"register", call(http.MethodPost, ""), "ok", true},
		{"beat", call(http.MethodPut, "/beat"), `"code":10200`, false},
		{"list", call(http.MethodGet, "/list"), `"port":81`, false},
		{"deregister", call(http.MethodDelete, ""), "ok", true},
	}
}

func (s *growthServer) manyInstancesProbes() []probe {
	return slices.Concat(s.instanceProbes(func(i int) string { return fmt.Sprint("serviceName=s", sampleIndex(i, s.size/instancesPerService)) }), []probe{
		s.firstPageProbe("page of services", "/v3/console/ext/services", "namespaceId=public", totalOf(s.size/instancesPerService)),
		s.firstPageProbe("page of services, v1", "/v1/ns/service/list", "", fmt.Sprintf(`"count":%d`, s.size/instancesPerService)),
		s.firstPageProbe("page of instances", "/v3/console/ext/instances", "namespaceId=public", totalOf(s.size)),
		s.firstPageProbe("page of clients", "/v3/console/ext/clients", "", "127.1.0."),
	}, s.globalProbes(fmt.Sprint("s", s.size/instancesPerService-1), s.size))
}

func growService(ctx context.Context, s *growthServer, to int) error {
	return sendPipelined(ctx, s.host, to-s.size, func(i int) []byte { return registerLongTTL(s.host, "large", s.size+i, 1) })
}

func (s *growthServer) largeServiceProbes() []probe {
	return slices.Concat(s.instanceProbes(func(int) string { return "serviceName=large" }), []probe{
		s.firstPageProbe("page of instances", "/v3/console/ext/instances", "namespaceId=public&serviceName=large", totalOf(s.size)),
	}, s.globalProbes("large", s.size))
}

// copyConfigSQL duplicates the rows of the first config, c0.yaml, for a range of indexes, with 20
// groups and 100 configs per application. Publishing a million configs would take minutes.
const copyConfigSQL = `PRAGMA synchronous = off; PRAGMA journal_mode = off; PRAGMA cache_size = -200000; BEGIN;
WITH RECURSIVE n(i) AS (SELECT %[1]d UNION ALL SELECT i + 1 FROM n WHERE i + 1 < %[2]d)
INSERT INTO config_info (data_id, group_id, app_name, tenant_id, md5, gmt_create, gmt_modified, type, src_user, src_ip, content)
SELECT 'c' || i || '.yaml', 'G' || (i %% 20), 'app' || (i / 100), tenant_id, md5, gmt_create, gmt_modified, type, src_user, src_ip, content
FROM n, (SELECT * FROM config_info ORDER BY id LIMIT 1);
INSERT INTO his_config_info (id, data_id, group_id, app_name, tenant_id, md5, gmt_create, gmt_modified, src_user, src_ip, op_type, content)
SELECT 0, data_id, group_id, app_name, tenant_id, md5, gmt_create, gmt_modified, src_user, src_ip, 'I', content
FROM config_info ORDER BY id LIMIT -1 OFFSET %[1]d;
UPDATE group_capacity SET usage = %[2]d WHERE group_id = '';
UPDATE group_capacity SET usage = (SELECT COUNT(*) FROM config_info c WHERE c.tenant_id = '' AND c.group_id = group_capacity.group_id) WHERE group_id <> '';
COMMIT`

// growthContent is the content of every config.
const growthContent = "port: 8080"

// growConfigs stops the server and inserts configs directly into its database.
func growConfigs(ctx context.Context, s *growthServer, to int) error {
	if s.size == 0 {
		first := url.Values{"dataId": {"c0.yaml"}, "group": {"G0"}, "appName": {"app0"}, "type": {"yaml"}, "content": {growthContent}}
		if err := callOnce(ctx, s.host, post(s.host, "/v1/cs/configs", first)); err != nil {
			return err
		}
	}
	s.stop()
	db, err := sql.Open("sqlite3", filepath.Join(s.dir, "data", "pharos.db"))
	if err != nil {
		return fmt.Errorf("open the database: %w", err)
	}
	_, err = db.ExecContext(ctx, fmt.Sprintf(copyConfigSQL, max(1, s.size), to))
	return errors.Join(err, db.Close(), os.RemoveAll(filepath.Join(s.dir, "data", "pharos.db.check")))
}

// configProbes returns probes that read the existing config named by key, and that publish and
// delete an extra config next to it.
func (s *growthServer) configProbes(key func(i int) (tenant, group, dataID string)) []probe {
	call := func(method, path, more string, further bool) func(int) []byte {
		return func(i int) []byte {
			tenant, group, dataID := key(i)
			if further {
				dataID += "-" + strconv.Itoa(i)
			}
			return s.adminRequest(method, path, "tenant=%s&group=%s&dataId=%s&%s", tenant, group, dataID, more)
		}
	}
	listen := func(i int) []byte {
		tenant, group, dataID := key(i)
		stale := url.Values{"Listening-Configs": {dataID + "\x02" + group + "\x02stale\x02" + tenant + "\x01"}}
		return post(s.host, "/v1/cs/configs/listener", stale, "Long-Pulling-Timeout: 30000")
	}
	return []probe{
		{"publish", call(http.MethodPost, "/v1/cs/configs", "content=1", true), "true", true},
		{"read", call(http.MethodGet, "/v1/cs/configs", "", false), growthContent, false},
		{"listen", listen, ".yaml", false},
		{"delete", call(http.MethodDelete, "/v1/cs/configs", "", true), "true", true},
		{"history", call(http.MethodGet, "/v1/cs/history", "search=accurate", false), totalOf(1), false},
	}
}

// listProbes returns probes for the list endpoints of a namespace with n configs.
func (s *growthServer) listProbes(tenant string, n int) []probe {
	return []probe{
		s.firstPageProbe("page of configs, with facets", "/v3/console/ext/configs", "facets=true&namespaceId="+tenant, totalOf(n)),
		s.firstPageProbe("page of configs, v1", "/v1/cs/configs", "search=blur&dataId=&group=&tenant="+tenant, totalOf(n)),
		s.firstPageProbe("page of configs, v3", "/v3/admin/cs/config/list", "namespaceId="+tenant, totalOf(n)),
		s.firstPageProbe("list of namespaces", "/v3/console/core/namespace/list", "", fmt.Sprintf(`"configCount":%d,`, n)),
	}
}

func (s *growthServer) manyConfigsProbes() []probe {
	return slices.Concat(s.configProbes(func(i int) (tenant, group, dataID string) {
		at := sampleIndex(i, s.size)
		return "", fmt.Sprint("G", at%20), fmt.Sprintf("c%d.yaml", at)
	}), s.listProbes("", s.size), s.globalProbes(fmt.Sprintf("c%d.yaml", s.size-1), s.size))
}

func growNamespaces(ctx context.Context, s *growthServer, to int) error {
	const conns = 32 // concurrent writes share a commit
	for _, each := range []struct{ path, form string }{
		{"/v1/console/namespaces", "customNamespaceId=n%d&namespaceName=n%[1]d"},
		{"/v1/cs/configs", "tenant=n%d&group=G&dataId=c%[1]d.yaml"},
		{"/v1/ns/instance", "namespaceId=n%d&serviceName=s&ip=127.1.0.1&port=80"},
	} {
		err := sendLimited(ctx, s.host, conns, to-s.size, func(i int) []byte {
			form, _ := url.ParseQuery(fmt.Sprintf(each.form, s.size+i)) // the server rejects a malformed form
			form.Set("accessToken", s.token)
			form.Set("content", growthContent)
			form.Set("metadata", longTTLMetadata)
			return post(s.host, each.path, form)
		})
		if err != nil {
			return fmt.Errorf("%s: %w", each.path, err)
		}
	}
	return nil
}

func (s *growthServer) manyNamespacesProbes() []probe {
	return slices.Concat(
		s.instanceProbes(func(i int) string { return fmt.Sprint("serviceName=s&namespaceId=n", sampleIndex(i, s.size)) }),
		s.configProbes(func(i int) (tenant, group, dataID string) {
			return fmt.Sprint("n", sampleIndex(i, s.size)), "G", fmt.Sprintf("c%d.yaml", sampleIndex(i, s.size))
		}),
		[]probe{s.firstPageProbe("page of services", "/v3/console/ext/services", "namespaceId=n0", totalOf(1))},
		s.listProbes("n0", 1), s.globalProbes(fmt.Sprintf("c%d.yaml", s.size-1), s.size))
}
