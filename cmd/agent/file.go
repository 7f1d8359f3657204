package agent

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/egress"
	"github.com/pharos-registry/pharos/service/naming"
	"github.com/pharos-registry/pharos/service/upstream"
	"github.com/pharos-registry/pharos/service/zones"
)

// File is the agent's YAML file; docs/agent.md describes its keys. Load fills in the defaults.
type File struct {
	Servers      []string  `yaml:"servers"`
	User         string    `yaml:"user"`
	PasswordFile string    `yaml:"passwordFile"`
	CAFile       string    `yaml:"caFile"`
	Namespace    string    `yaml:"namespace"`
	IP           string    `yaml:"ip"`
	StateDir     string    `yaml:"stateDir"`
	Services     []Service `yaml:"services"`
	Configs      []Config  `yaml:"configs"`
	DNS          *DNS      `yaml:"dns"`

	dir string // of the file: paths are relative to it, and commands run there
}

// Service is an instance to register.
type Service struct {
	Name     string            `yaml:"name"`
	Group    string            `yaml:"group"`
	Cluster  string            `yaml:"cluster"`
	IP       string            `yaml:"ip"`
	Port     uint16            `yaml:"port"`
	Weight   *float64          `yaml:"weight"`
	Metadata map[string]string `yaml:"metadata"`
	Check    Check             `yaml:"check"`
}

// Check is one of six kinds of checks; with none it connects to the instance.
type Check struct {
	TCP      string        `yaml:"tcp"`
	Ping     string        `yaml:"ping"`
	HTTP     string        `yaml:"http"`
	Command  []string      `yaml:"command"`
	Process  string        `yaml:"process"`
	PIDFile  string        `yaml:"pidFile"`
	Interval time.Duration `yaml:"interval"`
	Timeout  time.Duration `yaml:"timeout"`
	Failures int           `yaml:"failures"` // in a row, that deregister the instance
}

// Config is a config to keep in a file.
type Config struct {
	DataID string   `yaml:"dataId"`
	Group  string   `yaml:"group"`
	Path   string   `yaml:"path"`
	Mode   string   `yaml:"mode"` // octal
	Verify []string `yaml:"verify"`
	Reload []string `yaml:"reload"`

	mode os.FileMode // 0: as the file has it
}

// DNS is the agent's DNS server.
type DNS struct {
	Listen  string        `yaml:"listen"`
	Suffix  string        `yaml:"suffix"`
	Groups  []string      `yaml:"groups"`  // [namespace/]group
	Preload []string      `yaml:"preload"` // names of services; "*" is all
	Refresh time.Duration `yaml:"refresh"`
	TTL     *int          `yaml:"ttl"` // seconds
	Answers int           `yaml:"answers"`
	TXT     []string      `yaml:"txt"`
	Forward []string      `yaml:"forward"`
	Allow   []string      `yaml:"allow"`

	rules upstream.Rules
	allow egress.Networks
}

const (
	maxFile       = 1 << 20 // bytes
	leastInterval = 100 * time.Millisecond
)

// Load reads and checks a file. Its errors name the file, the line and the cause.
func Load(path string) (*File, error) {
	text, err := readText(path)
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	f, err := parse(text, dir)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return f, nil
}

func readText(path string) (string, error) {
	r, err := os.Open(path) //nolint:gosec // the operator names it
	if err != nil {
		return "", err
	}
	b, err := io.ReadAll(io.LimitReader(r, maxFile+1))
	if err = errors.Join(err, r.Close()); err != nil {
		return "", err
	}
	if len(b) > maxFile {
		return "", fmt.Errorf("%s has more than %d bytes", path, maxFile)
	}
	text, err := service.DecodeText(b)
	if err != nil {
		return "", fmt.Errorf("%s: %w", path, err)
	}
	return text, nil
}

var (
	unknownKey = regexp.MustCompile(`field (.*) not found in type \S+`)
	wrongType  = regexp.MustCompile(`cannot unmarshal !!(\w+)(.*) into (\S+)`)
)

// plainly returns an error of the YAML library without Go's types.
func plainly(err error) error {
	e, ok := errors.AsType[*yaml.TypeError](err)
	if !ok {
		text := strings.TrimPrefix(err.Error(), "yaml: ")
		if strings.HasPrefix(text, "found character") { // the library leaves out the number of the first line
			text = "line 1: " + text
		}
		return errors.New(text + "; this is not YAML: check the indentation, and look for tabs and non-breaking spaces")
	}
	text := unknownKey.ReplaceAllString(e.Errors[0], "there is no key $1 here; see docs/agent.md")
	if m := wrongType.FindStringSubmatch(text); m != nil {
		want := map[string]string{
			"time.Duration": "a duration such as 2s", "[]string": "a list such as [a, b]", "uint16": "a port up to 65535, without quotes", "string": "a text",
			"int": "a whole number", "float64": "a number", "[]agent.Service": "a list", "[]agent.Config": "a list",
		}[m[3]]
		text = strings.Replace(text, m[0], "the value"+m[2]+" must be "+cmp.Or(want, "a mapping of keys to values"), 1)
	}
	return errors.New(text)
}

func parse(text, dir string) (*File, error) {
	f, d := &File{dir: dir}, yaml.NewDecoder(strings.NewReader(text))
	d.KnownFields(true)
	if err := d.Decode(f); err != nil && !errors.Is(err, io.EOF) {
		return nil, plainly(err)
	}
	for {
		var more any
		if err := d.Decode(&more); errors.Is(err, io.EOF) {
			break
		} else if err != nil || more != nil {
			return nil, errors.New("there is a second document after ---: join the two")
		}
	}
	var at lines
	if err := yaml.Unmarshal([]byte(text), &at); err != nil {
		return nil, plainly(err)
	}
	return f, f.settle(&at)
}

// lines knows where the parts of a file are.
type lines struct {
	Servers, DNS      yaml.Node
	Services, Configs []yaml.Node
}

func (f *File) path(p string) string {
	if p == "" || filepath.IsAbs(p) {
		return p
	}
	return filepath.Join(f.dir, p)
}

func (f *File) settle(at *lines) (first error) {
	note := func(n *yaml.Node, err error) {
		if first == nil && err != nil {
			first = fmt.Errorf("line %d: %w", max(n.Line, 1), err)
		}
	}
	f.Namespace = cmp.Or(f.Namespace, naming.DefaultNamespace)
	f.PasswordFile, f.CAFile, f.StateDir = f.path(f.PasswordFile), f.path(f.CAFile), f.path(cmp.Or(f.StateDir, "agent-state"))
	note(&at.Servers, f.settleServers())
	for i := range f.Services {
		note(&at.Services[i], f.settleService(i))
	}
	for i := range f.Configs {
		note(&at.Configs[i], f.settleConfig(i))
	}
	if f.DNS == nil && at.DNS.Line > 0 { // "dns:" alone
		f.DNS = &DNS{}
	}
	if f.DNS != nil {
		note(&at.DNS, f.DNS.settle())
	} else if len(f.Services)+len(f.Configs) == 0 {
		note(&at.DNS, errors.New("there is nothing to do: add services, configs or dns"))
	}
	return first
}

func isWeb(address string) bool {
	u, err := url.Parse(address)
	return err == nil && u.Hostname() != "" && (u.Scheme == "http" || u.Scheme == "https")
}

func isHostPort(address string) bool {
	_, port, _ := net.SplitHostPort(address)
	n, err := strconv.ParseUint(port, 10, 16)
	return err == nil && n > 0
}

func (f *File) settleServers() error {
	for i, s := range f.Servers {
		if isHostPort(s) { // as SDKs take it
			f.Servers[i] = "http://" + s + "/nacos"
		}
	}
	if len(f.Servers) == 0 || slices.ContainsFunc(f.Servers, func(s string) bool { return !isWeb(s) }) {
		return errors.New("servers must list addresses such as 10.0.0.1:8848 or https://pharos.example/nacos")
	}
	return nil
}

func (f *File) settleService(i int) error {
	s := &f.Services[i]
	s.Group, s.Cluster, s.Weight = cmp.Or(s.Group, naming.DefaultGroup), cmp.Or(s.Cluster, naming.DefaultCluster), cmp.Or(s.Weight, new(1.0))
	s.IP, s.Check.PIDFile = cmp.Or(s.IP, f.IP), f.path(s.Check.PIDFile)
	switch {
	case s.Name == "" || s.Port == 0 && s.Check.Ping == "":
		return errors.New("a service needs a name and a port; only one with the check ping needs no port")
	case naming.CheckWeight(*s.Weight) != nil:
		return fmt.Errorf("a weight is between 0 and %g", naming.MaxWeight)
	case slices.ContainsFunc(f.Services[:i], func(o Service) bool {
		return o.Name == s.Name && o.Group == s.Group && o.IP == s.IP && o.Port == s.Port
	}):
		return fmt.Errorf("%s is listed twice with the port %d", s.Name, s.Port)
	}
	return s.Check.settle()
}

func (c *Check) settle() error {
	c.Interval, c.Timeout, c.Failures = cmp.Or(c.Interval, time.Second), cmp.Or(c.Timeout, 2*time.Second), cmp.Or(c.Failures, 2)
	switch kinds := min(len(c.TCP), 1) + min(len(c.Ping), 1) + min(len(c.HTTP), 1) + min(len(c.Command), 1) + min(len(c.Process), 1) + min(len(c.PIDFile), 1); {
	case kinds > 1:
		return errors.New("a check has one of tcp, ping, http, command, process and pidFile")
	case c.TCP != "" && !isHostPort(c.TCP):
		return errors.New("tcp must be an address such as 127.0.0.1:5432")
	case c.Ping != "" && !isHost(c.Ping):
		return errors.New("ping must be a host without a port, such as 10.0.0.7")
	case c.HTTP != "" && !isWeb(c.HTTP):
		return errors.New("http must be a URL such as http://127.0.0.1:8000/health")
	case c.Interval < leastInterval || c.Timeout < leastInterval || c.Failures < 1:
		return fmt.Errorf("interval and timeout are at least %v, and failures at least 1", leastInterval)
	}
	return nil
}

func (f *File) settleConfig(i int) error {
	c := &f.Configs[i]
	c.Group, c.Path = cmp.Or(c.Group, naming.DefaultGroup), f.path(c.Path)
	const permissionBits = 9
	mode, err := strconv.ParseUint(strings.TrimPrefix(cmp.Or(c.Mode, "0"), "0o"), 8, permissionBits)
	switch c.mode = os.FileMode(mode); {
	case c.DataID == "" || c.Path == "":
		return errors.New("a config needs a dataId and a path")
	case err != nil:
		return errors.New("mode must be octal, such as 0644")
	case slices.ContainsFunc(f.Configs[:i], func(o Config) bool { return o.Path == c.Path }):
		return fmt.Errorf("two configs have the path %s", c.Path)
	}
	return nil
}

func (d *DNS) settle() (err error) {
	d.Listen, d.Refresh, d.TTL = cmp.Or(d.Listen, "127.0.0.1:8600"), cmp.Or(d.Refresh, time.Second), cmp.Or(d.TTL, new(5))
	if len(d.Groups) == 0 {
		d.Groups = []string{naming.DefaultGroup}
	}
	if len(d.Allow) == 0 {
		d.Allow = []string{egress.Loopback, egress.Private}
	}
	switch {
	case !isHostPort(d.Listen):
		return errors.New("listen must be an address such as 127.0.0.1:53")
	case d.Refresh < leastInterval || *d.TTL < 0 || *d.TTL > zones.MaxTTL || d.Answers < 0:
		return fmt.Errorf("refresh is at least %v, ttl from 0 to %d, and answers at least 0", leastInterval, zones.MaxTTL)
	}
	if d.Suffix, err = zones.Suffix(cmp.Or(d.Suffix, "nacos")); err != nil {
		return err
	}
	if d.allow, err = egress.Parse(d.Allow); err != nil {
		return err
	}
	d.rules, err = upstream.ParseRules(d.Forward)
	return err
}
