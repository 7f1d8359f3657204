package cli

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/egress"
)

// maxConcurrentRequests limits the requests that a command has in flight.
const maxConcurrentRequests = 8

// failoverDialTimeout limits a connection attempt if there is another node to try.
const failoverDialTimeout = 5 * time.Second

// Connect creates the client for an Offline command. If server is empty, the flags, environment and
// profiles select the server.
func (c *Call) Connect(server string) error {
	if server != "" {
		_ = c.flags.Set("server", server) // a string flag accepts any value
	}
	return c.connect()
}

// connect creates c.Client.
func (c *Call) connect() error {
	p, err := c.selectedProfile()
	if err != nil {
		return err
	}
	return createClient(c, p, c.Getenv("PHAROS_PASSWORD"))
}

// selectedProfile returns the connection settings selected by the flags, environment and profiles.
func (c *Call) selectedProfile() (profile, error) {
	all, err := loadProfiles(c.Process)
	if err != nil {
		return profile{}, err
	}
	name := Flag[string](c, "profile")
	if name != "" && all.Profiles[name] == nil {
		return profile{}, profileNotFound(name)
	}
	return resolveProfile(c, all.Profiles[cmp.Or(name, all.Current)], name != ""), nil
}

// resolveProfile returns the server and credentials to use. Flags take precedence over the
// environment, and the environment over the saved profile, which may be nil. If named is true, the
// user selected the profile explicitly and the environment is ignored. The saved profile applies
// only if it lists every selected node, so that its token is never sent to another server.
func resolveProfile(c *Call, saved *profile, named bool) profile {
	named = named && saved != nil
	setting := func(name, def string) string {
		switch {
		case c.flagGiven(name):
			return Flag[string](c, name)
		case named:
			return def
		}
		return cmp.Or(c.Getenv("PHAROS_"+strings.ToUpper(name)), def)
	}
	p := *cmp.Or(saved, &profile{Server: defaultServer})
	known := p.nodes()
	secure := setting("ca", "") != ""
	nodes := serverURLs(setting("server", p.Server), known, secure)
	if slices.ContainsFunc(nodes, func(node string) bool { return !slices.Contains(known, node) }) {
		p = profile{}
	}
	p.Server = strings.Join(nodes, ",")
	if user := setting("user", p.User); user != p.User {
		p.User, p.Token = user, ""
	}
	// Prefer a login or a named token from the environment, because a saved token expires sooner.
	password := c.Getenv("PHAROS_PASSWORD")
	hasEnvLogin := c.Getenv("PHAROS_USER") != "" && password != ""
	if !named && (hasEnvLogin || auth.IsNamed(password)) {
		p.Token = ""
	}
	p.Namespace = setting("namespace", p.Namespace)
	p.CA = setting("ca", p.CA)
	return p
}

// serverURLs expands a comma-separated list of addresses to URLs. known holds the URLs of the saved
// profile, and secure selects HTTPS for a HOST:PORT. A later HOST:PORT that is not a known node
// gets the scheme and context path of the first address, so that it is never less secure than that
// address.
func serverURLs(list string, known []string, secure bool) (nodes []string) {
	for _, address := range service.Items(list) {
		address = strings.TrimRight(strings.TrimSpace(address), "/")
		if len(nodes) == 0 {
			nodes = append(nodes, knownURL(address, known, secure))
			continue
		}
		node := knownURL(address, known, secure || strings.HasPrefix(nodes[0], "https://"))
		isHostPort := node != address && !strings.Contains(address, "/") // expanded by knownURL, and without a path
		if first, err := url.Parse(nodes[0]); err == nil && isHostPort && !slices.Contains(known, node) {
			node = first.Scheme + "://" + address + first.Path
		}
		if !slices.Contains(nodes, node) {
			nodes = append(nodes, node)
		}
	}
	if len(nodes) == 0 {
		return []string{list} // no address; client.New reports the invalid value
	}
	return nodes
}

// knownURL returns the known node that an address refers to, or else the expanded address.
func knownURL(address string, known []string, secure bool) string {
	for _, node := range known {
		if serverURL(address, node, secure) == node {
			return node
		}
	}
	return serverURL(address, "", secure)
}

// serverURL expands HOST:PORT to a URL, and leaves any other form of address as it is. If the
// address matches savedURL, it returns savedURL to preserve the saved scheme, unless savedURL is
// the default server.
func serverURL(server, savedURL string, secure bool) string {
	server = strings.TrimRight(server, "/")
	host, path, _ := strings.Cut(server, "/")
	if _, port, err := net.SplitHostPort(host); err != nil || port == "" {
		return server
	}
	if _, rest, _ := strings.Cut(savedURL, "://"); savedURL != defaultServer && strings.HasPrefix(rest+"/", server+"/") {
		return savedURL
	}
	scheme := "http://"
	if secure {
		scheme = "https://"
	}
	return scheme + host + "/" + cmp.Or(path, "nacos")
}

// createClient sets c.Client, c.Server and c.Namespace from a profile. It sends no request.
func createClient(c *Call, p profile, password string) (err error) {
	if c.flagGiven("at") && !c.flagGiven("timeout") { // restoring a time can take as long as restoring a backup
		longTimeoutFlag(c.flags)
	}
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.MaxIdleConnsPerHost = maxConcurrentRequests
	if p.CA != "" {
		roots := x509.NewCertPool()
		if pem, err := os.ReadFile(p.CA); !roots.AppendCertsFromPEM(pem) {
			return fmt.Errorf("--ca: %w", cmp.Or(err, errors.New("no PEM certificate found in "+p.CA)))
		}
		transport.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	nodes := p.nodes()
	if len(nodes) > 1 {
		transport.DialContext = (&net.Dialer{Timeout: failoverDialTimeout}).DialContext
	}
	o := client.Options{Server: nodes[0], Fallbacks: strings.Join(nodes[1:], ","), Token: p.Token, ErrorKeys: true, HTTP: &http.Client{Transport: transport, Timeout: Flag[time.Duration](c, "timeout")}}
	// For a long job, and after longTimeoutFlag, --timeout limits the time without progress instead of the whole request.
	if o.HTTP.Timeout > 0 {
		o.JobHTTP = &http.Client{Transport: egress.LimitStalls(transport, o.HTTP.Timeout)}
		if c.flags.Lookup("timeout").Usage == stallUsage {
			o.HTTP = o.JobHTTP
		}
	}
	if p.Token == "" && password != "" { // an empty password would count as a failed login
		o.User, o.Password, o.Program = p.User, password, c.flags.Name()
		if auth.IsNamed(password) { // a named token needs no user name
			o.User = cmp.Or(o.User, "token")
		}
	}
	o.ShowSecrets = c.isOn(secretsFlagName)
	c.Server, c.Namespace = p.Server, p.Namespace
	if c.Client, err = client.New(o); err != nil {
		return Usagef("%w", err)
	}
	return nil
}
