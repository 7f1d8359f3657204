package diagnosis

import (
	"net"
	"strings"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/monitoring/explain"
	"github.com/pharos-registry/pharos/service/naming"
)

// maxParamBytes limits each parameter of an explain request.
const maxParamBytes = 1024

func limitedParam(f *form.Form, name string) string {
	v := f.Optional(name, "")
	if len(v) > maxParamBytes {
		f.Keep(service.Errorf(service.BadParam, "%s is limited to %d bytes", name, maxParamBytes).Because("too_many_bytes", "limit", maxParamBytes).At(name))
		return ""
	}
	return v
}

// parseClient returns the client that an explain request is about. Naming another user reveals
// their permissions, so it requires read access to console/permissions.
func parseClient(q *middleware.Request, f *form.Form) explain.Client {
	c := explain.Client{IP: limitedParam(f, "clientIp"), User: limitedParam(f, "clientUser")}
	if c.IP != "" && net.ParseIP(service.CanonicalIP(c.IP)) == nil {
		f.Keep(service.Errorf(service.BadParam, "the client address must be an IP address without a port").Because("not_ip").At("clientIp"))
	}
	if c.User != "" && c.User != q.User {
		f.Keep(q.May(auth.Resource{Fixed: "console/permissions"}, auth.Read))
	}
	return c
}

func (h *handlers) explainInstances(q *middleware.Request) (any, error) {
	f := form.Of(q)
	query := explain.InstanceQuestion{Key: f.ServiceKey(), Client: parseClient(q, &f), Clusters: limitedParam(&f, "clusters"), HealthyOnly: f.Flag("healthyOnly", false)}
	query.Language = limitedParam(&f, "language")
	f.Keep(legal.NamespaceID(query.Key.Namespace))
	if strings.Count(limitedParam(&f, "serviceName"), "@@") > 1 {
		f.Keep(service.Errorf(service.BadParam, "serviceName must have the form NAME or GROUP@@NAME").
			Because("format", "example", "NAME, GROUP@@NAME").At("serviceName"))
	}
	if at := limitedParam(&f, "instance"); at != "" {
		ip, port, err := net.SplitHostPort(at)
		if err != nil {
			f.Keep(service.Errorf(service.BadParam, "instance must have the form IP:PORT").Because("format", "example", "10.0.0.7:8080").At("instance"))
		}
		query.Instance = naming.Address(ip, f.ParsePort(port))
	}
	if f.Err != nil {
		return nil, f.Err
	}
	return h.Explain.Instances(q.Context(), query, q.Viewer())
}

func (h *handlers) explainConfig(q *middleware.Request) (_ any, err error) {
	f := form.Of(q)
	query := explain.ConfigQuestion{Client: parseClient(q, &f), MD5: strings.ToLower(limitedParam(&f, "md5")), Tag: limitedParam(&f, "tag"), Labels: parseLabels(&f)}
	query.Connection, query.Language = limitedParam(&f, "connection"), limitedParam(&f, "language")
	if query.Key, err = f.StoredConfigKey(h.Config); err != nil {
		return nil, err
	}
	return h.Explain.Config(q.Context(), query, q.Viewer())
}

// parseLabels parses labels in the SDK's configuration syntax, and adds the "app_" prefix that the
// SDK would send.
func parseLabels(f *form.Form) config.Labels {
	sent := map[string]string{}
	for pair := range strings.FieldsFuncSeq(limitedParam(f, "labels"), func(r rune) bool { return r == ',' }) {
		key, value, ok := strings.Cut(strings.TrimSpace(pair), "=")
		if !ok {
			f.Keep(service.Errorf(service.BadParam, "labels must be comma-separated key=value pairs").
				Because("format", "example", "zone=east,version=2").At("labels"))
		}
		sent["app_"+key] = value
	}
	return config.LabelsOf(sent, "")
}
