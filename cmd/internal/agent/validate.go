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
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/dns/forward"
	"github.com/pharos-registry/pharos/service/dns/zones"
	"github.com/pharos-registry/pharos/service/naming"
)

// validate applies the defaults and checks the values.
func (p *fileParser) validate() {
	f := p.file
	f.Namespace = cmp.Or(f.Namespace, naming.DefaultNamespace)
	p.checkNamespace(fieldNode(p.root, "namespace"), f.Namespace)
	f.PasswordFile = p.resolvePath(fieldNode(p.root, "passwordFile"), f.PasswordFile)
	f.CAFile = p.resolvePath(fieldNode(p.root, "caFile"), f.CAFile)
	f.StateDir = p.resolvePath(fieldNode(p.root, "stateDir"), cmp.Or(f.StateDir, "agent-state"))
	p.checkIP(fieldNode(p.root, "ip"), f.IP)
	p.validateServers()
	for i := range f.Services {
		p.validateService(itemNode(p.root, "services", i), i)
	}
	for i := range f.Configs {
		p.validateConfig(itemNode(p.root, "configs", i), i)
	}
	// An empty "dns:" or "kubernetes:" section decodes to nil, so also look for its key. fieldNode returns
	// p.root if the key is absent.
	if f.DNS == nil && fieldNode(p.root, "dns") != p.root {
		f.DNS = &DNS{}
	}
	if n := fieldNode(p.root, "kubernetes"); n != p.root || f.Kubernetes != nil {
		f.Kubernetes = cmp.Or(f.Kubernetes, &Kubernetes{})
		p.validateKubernetes(n, f.Kubernetes)
	}
	switch {
	case f.DNS != nil:
		p.validateDNS(fieldNode(p.root, "dns"), f.DNS)
	case f.Kubernetes != nil: // the agent has work to do, even without services or configs
	case len(f.Services)+len(f.Configs) == 0:
		p.reportMissing(p.root, "nothing to do; add a services, configs, dns or kubernetes section")
	case len(f.Configs) == 0 && !slices.ContainsFunc(f.Services, func(s Service) bool { return !s.invalidIP }):
		p.errorf(fieldNode(p.root, "services"), "nothing to do because no service has a valid address; fix the ip value")
	}
}

// resolvePath makes path absolute, relative to the configuration file's directory. A leading "~" is
// the home directory, as in a shell. An empty path stays empty.
func (p *fileParser) resolvePath(n *yaml.Node, path string) string {
	if first, rest, _ := strings.Cut(filepath.ToSlash(path), "/"); strings.HasPrefix(first, "~") {
		if home, err := os.UserHomeDir(); first == "~" && err == nil {
			return filepath.Join(home, rest)
		}
		p.warnf(n, "cannot expand home directory %s; use an absolute path, or ./%[1]s for a directory with that literal name", first)
	}
	if path == "" || filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(p.file.dir, path)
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
	// hostName matches a host name. It allows "_", which container names use. The last label must
	// not be numeric, so that a mistyped IP address is not accepted as a name.
	hostName    = regexp.MustCompile(`^(\w[\w-]{0,62}\.)*(\d[\d-]*)?[A-Za-z_][\w-]*\.?$`)
	clusterName = regexp.MustCompile(`^[0-9A-Za-z-]{1,64}$`)
)

// isAddress reports whether text is an IP address or a host name. It also accepts an IPv6 address
// in brackets, as SDKs write it.
func isAddress(text string) bool {
	if inner, ok := strings.CutPrefix(text, "["); ok {
		inner, ok = strings.CutSuffix(inner, "]")
		ip, _ := netip.ParseAddr(inner)
		return ok && ip.Is6()
	}
	_, err := netip.ParseAddr(text)
	return err == nil || (hostName.MatchString(text) && isHost(text))
}

func (p *fileParser) checkHost(n *yaml.Node, host string) {
	if host != "" && !isAddress(host) {
		p.warnf(n, "%q is not a valid IP address or host name; use a value such as 10.0.0.7 or web1.example, without a scheme or port", host)
	}
}

func (p *fileParser) checkIP(n *yaml.Node, text string) {
	if ip, _ := netip.ParseAddr(strings.Trim(text, "[]")); ip.IsUnspecified() {
		p.errorf(n, "callers cannot connect to %s; set ip to an address of this host, or omit it", text)
	}
	p.checkHost(n, text)
}

func (p *fileParser) checkNamespace(n *yaml.Node, id string) {
	if legal.NamespaceID(id) != nil {
		p.warnf(n, "invalid namespace %q: use the namespace ID, which is limited to 64 characters from a-z, A-Z, 0-9, _ and -", id)
	}
}

func (p *fileParser) checkGroup(n *yaml.Node, group string) {
	if legal.Group(group) != nil {
		p.warnf(n, "invalid group %q: a group name is limited to 128 characters from a-z, A-Z, 0-9 and _:.-", group)
	}
}

func (p *fileParser) checkCluster(n *yaml.Node, cluster string) {
	if !clusterName.MatchString(cluster) {
		p.warnf(n, "invalid cluster name %q: a name is limited to 64 characters from a-z, A-Z, 0-9 and -", cluster)
	}
}

func (p *fileParser) validateServers() {
	const expected = "servers must list addresses such as 10.0.0.1:8848 or https://pharos.example/nacos"
	if len(p.file.Servers) == 0 {
		p.reportMissing(fieldNode(p.root, "servers"), expected)
	}
	for i, s := range p.file.Servers {
		if isHostPort(s) { // the address format of the SDKs
			s = "http://" + s + "/nacos"
		}
		p.file.Servers[i] = s
		n := itemNode(p.root, "servers", i)
		if !isHTTPURL(s) {
			p.errorf(n, expected)
			continue
		}
		u, _ := url.Parse(s)
		p.checkHost(n, u.Hostname())
		switch {
		case u.Path == "":
			p.warnf(n, "URL for %s has no context path; append /nacos, or / if the server does not use a context path", u.Host)
		case strings.ContainsAny(s, "?#") || strings.HasSuffix(u.Path, ".html"):
			p.warnf(n, "URL for %s points to a web page; it must end with the context path, such as /nacos", u.Host)
		}
	}
}

func (p *fileParser) validateService(n *yaml.Node, i int) {
	f, s := p.file, &p.file.Services[i]
	s.Group = cmp.Or(s.Group, naming.DefaultGroup)
	s.Cluster = cmp.Or(s.Cluster, naming.DefaultCluster)
	s.Weight = cmp.Or(s.Weight, new(1.0))
	p.checkIP(fieldNode(n, "ip"), s.IP)
	s.IP = cmp.Or(s.IP, f.IP)
	s.invalidIP = s.IP != "" && !isAddress(s.IP)
	if s.Name == "" || (s.Port == 0 && s.Check.Ping == "") {
		p.reportMissing(n, "service requires a name and a port; the port is optional only with a ping check")
	} else if slices.ContainsFunc(f.Services[:i], func(o Service) bool {
		return o.Name == s.Name && o.Group == s.Group && o.IP == s.IP && o.Port == s.Port
	}) {
		p.errorf(n, "service %s is listed twice with port %d", s.Name, s.Port)
	}
	if naming.CheckWeight(*s.Weight) != nil {
		p.errorf(fieldNode(n, "weight"), "weight must be between 0 and %g", naming.MaxWeight)
	}
	// In the form GROUP@@NAME, only NAME is checked.
	if _, name, grouped := strings.Cut(s.Name, "@@"); (!grouped && legal.ServiceName(s.Name) != nil) || legal.ServiceName(name) != nil {
		p.warnf(fieldNode(n, "name"), "invalid service name %q: a name is limited to 512 characters and must not contain spaces or Chinese characters", s.Name)
	}
	p.checkCluster(fieldNode(n, "cluster"), s.Cluster)
	p.checkGroup(fieldNode(n, "group"), s.Group)
	p.validateCheck(fieldNode(n, "check"), &s.Check)
}

func (p *fileParser) validateCheck(n *yaml.Node, c *Check) {
	c.Interval = cmp.Or(c.Interval, time.Second)
	c.Timeout = cmp.Or(c.Timeout, 2*time.Second)
	c.Failures = cmp.Or(c.Failures, 2)
	c.PIDFile = p.resolvePath(fieldNode(n, "pidFile"), c.PIDFile)
	// Each term is 1 if its field is set, and 0 otherwise.
	kinds := min(len(c.TCP), 1) + min(len(c.Ping), 1) + min(len(c.HTTP), 1) +
		min(len(c.Command), 1) + min(len(c.Process), 1) + min(len(c.PIDFile), 1)
	if kinds > 1 {
		p.errorf(n, "check must specify only one of tcp, ping, http, command, process and pidFile")
	}
	if c.Interval < minInterval || c.Timeout < minInterval || c.Failures < 1 {
		p.errorf(n, "interval and timeout must be at least %v, and failures must be at least 1", minInterval)
	}
	switch {
	case c.TCP != "" && !isHostPort(c.TCP):
		p.errorf(fieldNode(n, "tcp"), "tcp must be an address such as 127.0.0.1:5432")
	case c.TCP != "":
		host, _, _ := net.SplitHostPort(c.TCP)
		p.checkHost(fieldNode(n, "tcp"), host)
	case c.Ping != "" && !isHost(c.Ping):
		p.errorf(fieldNode(n, "ping"), "ping must be a host without a port, such as 10.0.0.7")
	case c.Ping != "":
		p.checkHost(fieldNode(n, "ping"), c.Ping)
	case c.HTTP != "" && !isHTTPURL(c.HTTP):
		p.errorf(fieldNode(n, "http"), "http must be a URL such as http://127.0.0.1:8000/health")
	case c.HTTP != "":
		u, _ := url.Parse(c.HTTP)
		p.checkHost(fieldNode(n, "http"), u.Hostname())
	}
}

func (p *fileParser) validateConfig(n *yaml.Node, i int) {
	c := &p.file.Configs[i]
	c.Group = cmp.Or(c.Group, naming.DefaultGroup)
	c.Path = p.resolvePath(fieldNode(n, "path"), c.Path)
	if c.DataID == "" || c.Path == "" {
		p.reportMissing(n, "config requires a dataId and a path")
	} else if slices.ContainsFunc(p.file.Configs[:i], func(o Config) bool { return o.Path == c.Path }) {
		p.errorf(fieldNode(n, "path"), "path %s is used by more than one config", c.Path)
	}
	const permissionBits = 9
	mode, err := strconv.ParseUint(strings.TrimPrefix(cmp.Or(c.Mode, "0"), "0o"), 8, permissionBits)
	c.mode = os.FileMode(mode)
	if err != nil {
		p.errorf(fieldNode(n, "mode"), "mode must be octal, such as 0644")
	}
	if legal.DataID(c.DataID) != nil {
		p.warnf(fieldNode(n, "dataId"), "invalid dataId %q: a data ID is limited to 256 characters from a-z, A-Z, 0-9 and _:.-", c.DataID)
	}
	p.checkGroup(fieldNode(n, "group"), c.Group)
}

func (p *fileParser) validateDNS(n *yaml.Node, d *DNS) {
	d.Listen = cmp.Or(d.Listen, "127.0.0.1:8600")
	d.Refresh = cmp.Or(d.Refresh, time.Second)
	d.TTL = cmp.Or(d.TTL, new(5))
	if len(d.Groups) == 0 {
		d.Groups = []string{naming.DefaultGroup}
	}
	for i, g := range d.Groups {
		if namespace, group, ok := strings.Cut(g, "/"); ok {
			p.checkNamespace(itemNode(n, "groups", i), namespace)
			g = group
		}
		p.checkGroup(itemNode(n, "groups", i), g)
	}
	if len(d.Allow) == 0 {
		d.Allow = []string{egress.Loopback, egress.Private}
	}
	if host, _, _ := net.SplitHostPort(d.Listen); isHostPort(d.Listen) {
		p.checkHost(fieldNode(n, "listen"), host)
	} else {
		p.errorf(fieldNode(n, "listen"), "listen must be an address such as 127.0.0.1:53")
	}
	if d.Refresh < minInterval || *d.TTL < 0 || *d.TTL > zones.MaxTTL || d.Answers < 0 {
		p.errorf(n, "refresh must be at least %v, ttl must be between 0 and %d, and the answers limit must be 0 or more", minInterval, zones.MaxTTL)
	}
	var err error
	if d.Suffix, err = zones.Suffix(cmp.Or(d.Suffix, "nacos")); err != nil {
		p.errorf(fieldNode(n, "suffix"), "%v", err)
	}
	if d.allow, err = egress.Parse(d.Allow); err != nil {
		p.errorf(fieldNode(n, "allow"), "%v", err)
	}
	if d.rules, err = forward.ParseRules(d.Forward); err != nil {
		p.errorf(fieldNode(n, "forward"), "%v", err)
	}
}
