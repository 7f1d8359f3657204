package console

import (
	"cmp"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/naming"
)

// sample is code that reads a config or a service. It names real data and users run it unchanged,
// so it must never publish or register. TestConsoleSamples in test/sdk runs the samples.
type sample struct {
	Language string `json:"language"`
	Title    string `json:"title"`
	Code     string `json:"code"`
}

// sampleAddress returns the address that the user reached, from the origin of the console's page,
// the request or its X-Forwarded headers. It may belong to a proxy, so this node's port cannot replace
// its port.
func sampleAddress(r *http.Request, origin string) (scheme, host, port string) {
	host = r.Host
	if forwarded, _, _ := strings.Cut(r.Header.Get("X-Forwarded-Host"), ","); forwarded != "" {
		host = strings.TrimSpace(forwarded)
	}
	secure := r.TLS != nil || r.Header.Get("X-Forwarded-Proto") == "https"
	if page, err := url.Parse(origin); err == nil && page.Host != "" {
		host, secure = page.Host, page.Scheme == "https"
	}
	scheme, port = "http", "80"
	if secure {
		scheme, port = "https", "443"
	}
	reached := url.URL{Host: host}
	port = cmp.Or(reached.Port(), port)       // Port returns only digits
	host = url.PathEscape(reached.Hostname()) // a quote must not end a string literal
	if strings.Contains(host, ":") {
		host = "[" + host + "]"
	}
	return scheme, host, port
}

func (h *pageHandlers) samples(q *middleware.Request) (any, error) {
	f := form.Of(q)
	group, namespace := f.Optional("groupName", naming.DefaultGroup), form.Tenant(q)
	name, samples := f.Text("dataId"), configSamples()
	if name == "" {
		name, samples = f.Text("serviceName"), serviceSamples()
	}
	if name == "" {
		return nil, service.Errorf(service.ParamMissing, "Required parameter 'dataId' or 'serviceName' is not present").Because("required").At("dataId")
	}
	scheme, host, port := sampleAddress(q.HTTP(), f.Text("origin"))
	if q.OnConsolePort() { // SDKs use the API port
		port = strconv.Itoa(h.About.Port)
	}
	// Names are escaped for string literals in lowercase placeholders, and for URLs in capitalized ones.
	values := strings.NewReplacer(
		"{host}", host, "{port}", port, "{base}", scheme+"://"+host+":"+port+h.About.ContextPath,
		"{namespace}", escapeLiteral(namespace), "{Namespace}", url.QueryEscape(namespace),
		"{group}", escapeLiteral(group), "{Group}", url.QueryEscape(group),
		"{name}", escapeLiteral(name), "{Name}", url.QueryEscape(name),
	)
	for i, s := range samples {
		samples[i].Code = values.Replace(selectLoginLines(s.Code, !h.Guard.AdmitsAnonymous(q)))
	}
	return samples, nil
}

// selectLoginLines keeps the lines that are marked with {login} only if clients must authenticate.
func selectLoginLines(code string, enforced bool) string {
	var b strings.Builder
	for line := range strings.Lines(code) {
		if before, after, marked := strings.Cut(line, "{login}"); enforced || !marked {
			b.WriteString(before + after)
		}
	}
	return b.String()
}

// escapeLiteral escapes s for use inside a double-quoted string literal or a comment in the sample
// languages. YAML and C# also end a line at the last three characters.
func escapeLiteral(s string) string {
	return strings.NewReplacer(
		`\`, `\\`, `"`, `\"`, "\n", `\n`, "\r", "", "$", `\u0024`, "\u0085", `\u0085`, "\u2028", `\u2028`, "\u2029", `\u2029`,
	).Replace(s)
}
