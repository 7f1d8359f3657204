package agent

import (
	"cmp"
	"net"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/controller/legal"
	"github.com/pharos-registry/pharos/service/egress"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/upstream"
	"github.com/pharos-registry/pharos/service/zones"
)

// validate applies the defaults and checks the values.
func (r *fileParser) validate() {
	f := r.file
	f.Namespace = cmp.Or(f.Namespace, naming.DefaultNamespace)
	r.checkNamespace(fieldNode(r.root, "namespace"), f.Namespace)
	f.PasswordFile, f.CAFile = r.resolvePath(fieldNode(r.root, "passwordFile"), f.PasswordFile), r.resolvePath(fieldNode(r.root, "caFile"), f.CAFile)
	f.StateDir = r.resolvePath(fieldNode(r.root, "stateDir"), cmp.Or(f.StateDir, "agent-state"))
	r.checkIP(fieldNode(r.root, "ip"), f.IP)
	r.validateServers()
	for i := range f.Services {
		r.validateService(itemNode(r.root, "services", i), i)
	}
	for i := range f.Configs {
		r.validateConfig(itemNode(r.root, "configs", i), i)
	}
	if f.DNS == nil && fieldNode(r.root, "dns") != r.root { // an empty "dns:" section
		f.DNS = &DNS{}
	}
	switch {
	case f.DNS != nil:
		r.validateDNS(fieldNode(r.root, "dns"), f.DNS)
	case len(f.Services)+len(f.Configs) == 0:
		r.reportMissing(r.root, "nothing to do; add a services, configs or dns section")
	case len(f.Configs) == 0 && !slices.ContainsFunc(f.Services, func(s Service) bool { return !s.invalidIP }):
		r.errorf(fieldNode(r.root, "services"), "nothing to do because no service has a valid address; fix the ip value")
	}
}

// resolvePath returns an absolute path. "~" is the home directory, as in a shell.
func (r *fileParser) resolvePath(n *yaml.Node, p string) string {
	if first, rest, _ := strings.Cut(filepath.ToSlash(p), "/"); strings.HasPrefix(first, "~") {
		if home, err := os.UserHomeDir(); first == "~" && err == nil {
			return filepath.Join(home, rest)
		}
		r.warnf(n, "cannot expand home directory %s; use an absolute path, or ./%[1]s for a directory with that literal name", first)
	}
	if p == "" || filepath.IsAbs(p) {
		return p
	}
	return filepath.Join(r.file.dir, p)
}

func isHTTPURL(address string) bool {
	u, err := url.Parse(address)
	return err == nil && u.Hostname() != "" && (u.Scheme == "http" || u.Scheme == "https")
}

func isHostPort(address string) bool {
	_, port, _ := net.SplitHostPort(address)
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0
}

var (
	// hostName allows "_", which container names use. The last label must not be numeric, so that a
	// mistyped IP address is not accepted as a name.
	hostName    = regexp.MustCompile(`^(\w[\w-]{0,62}\.)*(\d[\d-]*)?[A-Za-z_][\w-]*\.?$`)
	clusterName = regexp.MustCompile(`^[0-9A-Za-z-]{1,64}$`)
)

// isAddress reports whether text is an IP address or a host name. SDKs put IPv6 in brackets.
func isAddress(text string) bool {
	if inner, ok := strings.CutPrefix(text, "["); ok {
		inner, ok = strings.CutSuffix(inner, "]")
		ip, _ := netip.ParseAddr(inner)
		return ok && ip.Is6()
	}
	_, err := netip.ParseAddr(text)
	return err == nil || hostName.MatchString(text) && isHost(text)
}

func (r *fileParser) checkHost(n *yaml.Node, host string) {
	if host != "" && !isAddress(host) {
		r.warnf(n, "%q is not a valid IP address or host name; use a value such as 10.0.0.7 or web1.example, without a scheme or port", host)
	}
}

func (r *fileParser) checkIP(n *yaml.Node, text string) {
	if ip, _ := netip.ParseAddr(text); ip.IsUnspecified() {
		r.warnf(n, "callers cannot connect to %s; set ip to an address of this host, or omit it", text)
	}
	r.checkHost(n, text)
}

func (r *fileParser) checkNamespace(n *yaml.Node, id string) {
	if legal.NamespaceID(id) != nil {
		r.warnf(n, "invalid namespace %q: use the namespace ID, which is limited to 64 characters from a-z, A-Z, 0-9, _ and -", id)
	}
}

func (r *fileParser) checkGroup(n *yaml.Node, group string) {
	if legal.Group(group) != nil {
		r.warnf(n, "invalid group %q: a group name is limited to 128 characters from a-z, A-Z, 0-9 and _:.-", group)
	}
}

func (r *fileParser) validateServers() {
	const expected = "servers must list addresses such as 10.0.0.1:8848 or https://pharos.example/nacos"
	if len(r.file.Servers) == 0 {
		r.reportMissing(fieldNode(r.root, "servers"), expected)
	}
	for i, s := range r.file.Servers {
		if isHostPort(s) { // the address format of the SDKs
			s = "http://" + s + "/nacos"
		}
		r.file.Servers[i] = s
		n := itemNode(r.root, "servers", i)
		if !isHTTPURL(s) {
			r.errorf(n, expected)
			continue
		}
		u, _ := url.Parse(s)
		r.checkHost(n, u.Hostname())
		switch {
		case u.Path == "":
			r.warnf(n, "URL for %s has no context path; append /nacos, or / if the server does not use a context path", u.Host)
		case strings.ContainsAny(s, "?#") || strings.HasSuffix(u.Path, ".html"):
			r.warnf(n, "URL for %s points to a web page; it must end with the context path, such as /nacos", u.Host)
		}
	}
}

func (r *fileParser) validateService(n *yaml.Node, i int) {
	f, s := r.file, &r.file.Services[i]
	s.Group, s.Cluster, s.Weight = cmp.Or(s.Group, naming.DefaultGroup), cmp.Or(s.Cluster, naming.DefaultCluster), cmp.Or(s.Weight, new(1.0))
	r.checkIP(fieldNode(n, "ip"), s.IP)
	s.IP = cmp.Or(s.IP, f.IP)
	s.invalidIP = s.IP != "" && !isAddress(s.IP)
	if s.Name == "" || s.Port == 0 && s.Check.Ping == "" {
		r.reportMissing(n, "service requires a name and a port; the port is optional only with a ping check")
	} else if slices.ContainsFunc(f.Services[:i], func(o Service) bool {
		return o.Name == s.Name && o.Group == s.Group && o.IP == s.IP && o.Port == s.Port
	}) {
		r.errorf(n, "service %s is listed twice with port %d", s.Name, s.Port)
	}
	if naming.CheckWeight(*s.Weight) != nil {
		r.errorf(fieldNode(n, "weight"), "weight must be between 0 and %g", naming.MaxWeight)
	}
	if _, name, grouped := strings.Cut(s.Name, "@@"); !grouped && legal.ServiceName(s.Name) != nil || legal.ServiceName(name) != nil {
		r.warnf(fieldNode(n, "name"), "invalid service name %q: a name is limited to 512 characters and must not contain spaces or Chinese characters", s.Name)
	}
	if !clusterName.MatchString(s.Cluster) {
		r.warnf(fieldNode(n, "cluster"), "invalid cluster name %q: a name is limited to 64 characters from a-z, A-Z, 0-9 and -", s.Cluster)
	}
	r.checkGroup(fieldNode(n, "group"), s.Group)
	r.validateCheck(fieldNode(n, "check"), &s.Check)
}

func (r *fileParser) validateCheck(n *yaml.Node, c *Check) {
	c.Interval, c.Timeout, c.Failures = cmp.Or(c.Interval, time.Second), cmp.Or(c.Timeout, 2*time.Second), cmp.Or(c.Failures, 2)
	c.PIDFile = r.resolvePath(fieldNode(n, "pidFile"), c.PIDFile)
	if min(len(c.TCP), 1)+min(len(c.Ping), 1)+min(len(c.HTTP), 1)+min(len(c.Command), 1)+min(len(c.Process), 1)+min(len(c.PIDFile), 1) > 1 {
		r.errorf(n, "check must specify only one of tcp, ping, http, command, process and pidFile")
	}
	if c.Interval < minInterval || c.Timeout < minInterval || c.Failures < 1 {
		r.errorf(n, "interval and timeout must be at least %v, and failures must be at least 1", minInterval)
	}
	switch {
	case c.TCP != "" && !isHostPort(c.TCP):
		r.errorf(fieldNode(n, "tcp"), "tcp must be an address such as 127.0.0.1:5432")
	case c.TCP != "":
		host, _, _ := net.SplitHostPort(c.TCP)
		r.checkHost(fieldNode(n, "tcp"), host)
	case c.Ping != "" && !isHost(c.Ping):
		r.errorf(fieldNode(n, "ping"), "ping must be a host without a port, such as 10.0.0.7")
	case c.Ping != "":
		r.checkHost(fieldNode(n, "ping"), c.Ping)
	case c.HTTP != "" && !isHTTPURL(c.HTTP):
		r.errorf(fieldNode(n, "http"), "http must be a URL such as http://127.0.0.1:8000/health")
	case c.HTTP != "":
		u, _ := url.Parse(c.HTTP)
		r.checkHost(fieldNode(n, "http"), u.Hostname())
	}
}

func (r *fileParser) validateConfig(n *yaml.Node, i int) {
	c := &r.file.Configs[i]
	c.Group, c.Path = cmp.Or(c.Group, naming.DefaultGroup), r.resolvePath(fieldNode(n, "path"), c.Path)
	if c.DataID == "" || c.Path == "" {
		r.reportMissing(n, "config requires a dataId and a path")
	} else if slices.ContainsFunc(r.file.Configs[:i], func(o Config) bool { return o.Path == c.Path }) {
		r.errorf(fieldNode(n, "path"), "path %s is used by more than one config", c.Path)
	}
	const permissionBits = 9
	mode, err := strconv.ParseUint(strings.TrimPrefix(cmp.Or(c.Mode, "0"), "0o"), 8, permissionBits)
	if c.mode = os.FileMode(mode); err != nil {
		r.errorf(fieldNode(n, "mode"), "mode must be octal, such as 0644")
	}
	if legal.DataID(c.DataID) != nil {
		r.warnf(fieldNode(n, "dataId"), "invalid dataId %q: a data ID is limited to 256 characters from a-z, A-Z, 0-9 and _:.-", c.DataID)
	}
	r.checkGroup(fieldNode(n, "group"), c.Group)
}

func (r *fileParser) validateDNS(n *yaml.Node, d *DNS) {
	d.Listen, d.Refresh, d.TTL = cmp.Or(d.Listen, "127.0.0.1:8600"), cmp.Or(d.Refresh, time.Second), cmp.Or(d.TTL, new(5))
	if len(d.Groups) == 0 {
		d.Groups = []string{naming.DefaultGroup}
	}
	for i, g := range d.Groups {
		if namespace, group, ok := strings.Cut(g, "/"); ok {
			r.checkNamespace(itemNode(n, "groups", i), namespace)
			g = group
		}
		r.checkGroup(itemNode(n, "groups", i), g)
	}
	if len(d.Allow) == 0 {
		d.Allow = []string{egress.Loopback, egress.Private}
	}
	if host, _, _ := net.SplitHostPort(d.Listen); isHostPort(d.Listen) {
		r.checkHost(fieldNode(n, "listen"), host)
	} else {
		r.errorf(fieldNode(n, "listen"), "listen must be an address such as 127.0.0.1:53")
	}
	if d.Refresh < minInterval || *d.TTL < 0 || *d.TTL > zones.MaxTTL || d.Answers < 0 {
		r.errorf(n, "refresh must be at least %v, ttl must be between 0 and %d, and the answers limit must be 0 or more", minInterval, zones.MaxTTL)
	}
	var err error
	if d.Suffix, err = zones.Suffix(cmp.Or(d.Suffix, "nacos")); err != nil {
		r.errorf(fieldNode(n, "suffix"), "%v", err)
	}
	if d.allow, err = egress.Parse(d.Allow); err != nil {
		r.errorf(fieldNode(n, "allow"), "%v", err)
	}
	if d.rules, err = upstream.ParseRules(d.Forward); err != nil {
		r.errorf(fieldNode(n, "forward"), "%v", err)
	}
}
