package agent

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service/base/egress"
	"github.com/pharos-registry/pharos/service/base/textfile"
	"github.com/pharos-registry/pharos/service/dns/forward"
)

// File is the agent's YAML file; docs/reference/agent-file.md describes its keys. Load fills in the defaults.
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

	Kubernetes *Kubernetes `yaml:"kubernetes"`

	program  string          // User-Agent of logins; empty means "pharos agent"
	dir      string          // base for relative paths; working directory for commands
	warnings textfile.Faults // problems that do not prevent startup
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

	invalidIP bool // IP is invalid, so the instance is not registered
}

// Check is a health check of one of six kinds. If no kind is set, it opens a TCP connection to the
// instance.
type Check struct {
	TCP      string        `yaml:"tcp"`
	Ping     string        `yaml:"ping"`
	HTTP     string        `yaml:"http"`
	Command  []string      `yaml:"command"`
	Process  string        `yaml:"process"`
	PIDFile  string        `yaml:"pidFile"`
	Interval time.Duration `yaml:"interval"`
	Timeout  time.Duration `yaml:"timeout"`
	Failures int           `yaml:"failures"` // consecutive failures before deregistration
}

// Config is a config to sync to a file.
type Config struct {
	DataID string   `yaml:"dataId"`
	Group  string   `yaml:"group"`
	Path   string   `yaml:"path"`
	Mode   string   `yaml:"mode"`   // permission bits in octal, such as 0644
	Verify []string `yaml:"verify"` // command that validates new content; %s is the new file
	Reload []string `yaml:"reload"` // command to run after the file changes

	mode os.FileMode // 0 preserves the file's mode
}

// DNS configures the agent's DNS server.
type DNS struct {
	Listen  string        `yaml:"listen"`
	Suffix  string        `yaml:"suffix"`
	Groups  []string      `yaml:"groups"`  // groups to serve, each as [namespace/]group
	Preload []string      `yaml:"preload"` // services to fetch before any query; "*" means all
	Refresh time.Duration `yaml:"refresh"` // poll interval for recently queried services
	TTL     *int          `yaml:"ttl"`     // record TTL in seconds
	Answers int           `yaml:"answers"` // maximum instances per answer; 0 means no limit
	TXT     []string      `yaml:"txt"`
	Forward []string      `yaml:"forward"` // upstream DNS servers
	Allow   []string      `yaml:"allow"`   // client networks that may query

	rules forward.Rules
	allow egress.Networks
}

const (
	maxFileBytes = 1 << 20
	minInterval  = 100 * time.Millisecond
)

// Read reads and validates an agent configuration file without contacting a server. password is the
// value that will be passed to Run as Options.Password. If the file is invalid, the error lists the
// problems with their line numbers.
func Read(ctx context.Context, path, password string) (*File, error) {
	text, err := textfile.Read(ctx, path, maxFileBytes)
	if err != nil {
		return nil, err
	}
	dir, err := filepath.Abs(filepath.Dir(path))
	if err != nil {
		return nil, err
	}
	r := &fileParser{path: path, file: &File{dir: dir}, lookupEnv: os.LookupEnv}
	if err := r.parse(ctx, text); err != nil {
		return nil, err
	}
	r.inspect(ctx, password)
	return r.result()
}

// Doubts returns the warnings that Read found, or nil. Run logs them and continues, because the
// rest of the file may be usable.
func (f *File) Doubts() error { return f.warnings.Err() }

// fileParser parses one configuration file and collects its errors and warnings.
type fileParser struct {
	path      string
	file      *File
	lookupEnv func(variable string) (string, bool)

	root           *yaml.Node
	errs, warnings textfile.Faults
	unexpanded     map[*yaml.Node]bool // values with a variable that failed to expand
	decodeFailed   bool                // some values failed to decode and therefore appear missing
}

// errorf records an error that prevents startup.
func (p *fileParser) errorf(n *yaml.Node, format string, args ...any) {
	p.errs = append(p.errs, textfile.Fault{File: p.path, Line: max(n.Line, 1), Cause: fmt.Sprintf(format, args...)})
}

// reportMissing records an error for a missing value, unless a decoding failure may be the cause.
func (p *fileParser) reportMissing(n *yaml.Node, cause string) {
	if !p.decodeFailed {
		p.errorf(n, "%s", cause)
	}
}

// warnf records a problem that does not prevent startup. It skips a value whose variable failed to
// expand, because that value already has an error.
func (p *fileParser) warnf(n *yaml.Node, format string, args ...any) {
	if !p.unexpanded[n] {
		p.warnings = append(p.warnings, textfile.Fault{File: p.path, Line: max(n.Line, 1), Cause: fmt.Sprintf(format, args...)})
	}
}

// parse decodes text into p.file. It returns an error only if the text cannot be parsed at all.
func (p *fileParser) parse(ctx context.Context, text string) error {
	top, err := p.parseDocument(ctx, text)
	if err != nil {
		return err
	}
	p.rejectInvisible(top)
	p.unexpanded = map[*yaml.Node]bool{}
	p.root = p.expand(top, "")
	if err := textfile.Decode(p.path, p.root, p.file); err != nil {
		faults, ok := errors.AsType[textfile.Faults](err)
		if !ok {
			return err
		}
		p.errs, p.decodeFailed = append(p.errs, faults...), true
	}
	p.validate()
	return nil
}

// rejectInvisible reports the unquoted keys and values that start or end with an invisible character.
// YAML trims only ASCII spaces, so a pasted no-break space would become part of a name or a path.
func (p *fileParser) rejectInvisible(n *yaml.Node) {
	if text := []rune(n.Value); n.Style == 0 && len(text) > 0 {
		if c := textutil.FindInvisible(string(text[0]) + string(text[len(text)-1])); c != "" {
			p.errorf(n, "a key or value starts or ends with the invisible character %s; remove it, or add quotes to keep it", c)
		}
	}
	for _, child := range n.Content {
		p.rejectInvisible(child)
	}
}

func (p *fileParser) result() (*File, error) {
	if len(p.errs) > 0 {
		return nil, slices.Concat(p.warnings, p.errs).Err()
	}
	p.file.warnings, _ = errors.AsType[textfile.Faults](p.warnings.Err()) // sorted and deduplicated
	return p.file, nil
}

// fieldNode returns the value node of key in the mapping n. If the key is absent, it returns n
// itself, so that an error message still has a nearby line number.
func fieldNode(n *yaml.Node, key string) *yaml.Node {
	for i := 0; n.Kind == yaml.MappingNode && i+1 < len(n.Content); i += 2 {
		if n.Content[i].Value == key {
			return n.Content[i+1]
		}
	}
	return n
}

// itemNode returns the node of item i in the list under key, or the closest enclosing node.
func itemNode(n *yaml.Node, key string, i int) *yaml.Node {
	n = fieldNode(n, key)
	if n.Kind == yaml.SequenceNode && i < len(n.Content) {
		return n.Content[i]
	}
	return n
}
