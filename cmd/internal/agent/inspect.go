package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"
)

// inspect checks the configuration against this machine and leaves no files behind. It reports only
// warnings, because a missing program or directory may exist by the time it is needed.
func (p *fileParser) inspect(ctx context.Context, password string) {
	f := p.file
	if _, err := f.password(ctx, password); err != nil && f.PasswordFile != "" {
		p.warnf(fieldNode(p.root, "passwordFile"), "%v", err)
	} else if err != nil {
		p.warnf(fieldNode(p.root, "user"), "%v", err)
	}
	if _, err := f.tlsConfig(ctx); err != nil {
		p.warnf(fieldNode(p.root, "caFile"), "%v", err)
	}
	if f.hasState() {
		if err := checkWritable(f.StateDir); err != nil {
			p.warnf(fieldNode(p.root, "stateDir"), "%v; set stateDir to a directory that the agent can write to", err)
		}
	}
	for i := range f.Services {
		p.inspectCommand(fieldNode(fieldNode(itemNode(p.root, "services", i), "check"), "command"), f.Services[i].Check.Command)
	}
	for i := range f.Configs {
		c, n := &f.Configs[i], itemNode(p.root, "configs", i)
		p.inspectPath(fieldNode(n, "path"), c.Path)
		p.inspectCommand(fieldNode(n, "verify"), c.Verify)
		p.inspectCommand(fieldNode(n, "reload"), c.Reload)
	}
	if f.Kubernetes != nil {
		if _, _, err := f.Kubernetes.api().Credentials(ctx); err != nil {
			p.warnf(fieldNode(p.root, "kubernetes"), "%v", err)
		}
	}
	if f.DNS != nil {
		p.inspectDNS(ctx, fieldNode(p.root, "dns"), f.DNS)
	}
}

func (p *fileParser) inspectCommand(n *yaml.Node, command []string) {
	if len(command) == 0 || command[0] == "%s" { // verify may run the new file itself
		return
	}
	program := command[0]
	if filepath.Base(program) != program && !filepath.IsAbs(program) {
		program = filepath.Join(p.file.dir, program)
	}
	switch _, err := exec.LookPath(program); {
	case err == nil:
	case strings.ContainsAny(command[0], " \t"):
		p.warnf(n, "commands run without a shell, so each argument must be a separate list item: use [%s, ...] or [sh, -c, \"...\"]", firstWord(command[0]))
	case errors.Is(err, exec.ErrNotFound), errors.Is(err, fs.ErrNotExist):
		p.warnf(n, "executable %q not found; install it or specify its full path", command[0])
	default:
		p.warnf(n, "cannot execute %q: %v", command[0], errors.Unwrap(err))
	}
}

func firstWord(text string) string {
	word, _, _ := strings.Cut(strings.TrimSpace(text), " ")
	return word
}

func (p *fileParser) inspectPath(n *yaml.Node, path string) {
	if path == "" {
		return
	}
	if target, err := filepath.EvalSymlinks(path); err == nil {
		path = target
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		p.warnf(n, "%s is a directory; path must include the file name", path)
	} else if err := checkWritable(filepath.Dir(path)); err != nil {
		p.warnf(n, "%v; the agent needs write access to this directory to update %s", err, filepath.Base(path))
	}
}

// checkWritable tries to create a file in dir or, if dir does not exist, in its nearest existing
// ancestor.
func checkWritable(dir string) error {
	for filepath.Dir(dir) != dir {
		if _, err := os.Lstat(dir); err == nil {
			break
		}
		dir = filepath.Dir(dir)
	}
	f, err := os.CreateTemp(dir, ".pharos-agent-*")
	if err != nil {
		return fmt.Errorf("cannot create files in %s: %w", dir, errors.Unwrap(err))
	}
	return errors.Join(f.Close(), os.Remove(f.Name()))
}

// inspectDNS checks the listen address and forwarders. A port in use is not a problem, because the
// agent that is about to be restarted may hold it.
func (p *fileParser) inspectDNS(ctx context.Context, n *yaml.Node, d *DNS) {
	address := d.Listen
	if strings.HasPrefix(address, ":") {
		address = "0.0.0.0" + address
	}
	own, err := netip.ParseAddrPort(address)
	if err != nil {
		return // skip the checks, because a host name would require a lookup
	}
	const privileged = 1024
	if err := tryListen(ctx, netip.AddrPortFrom(own.Addr(), 0)); err != nil {
		p.warnf(fieldNode(n, "listen"), "cannot listen on %s, which must be an address of this host: %v", own.Addr(), err)
	} else if own.Port() < privileged && errors.Is(tryListen(ctx, own), fs.ErrPermission) {
		p.warnf(fieldNode(n, "listen"), "permission denied to listen on port %d; grant CAP_NET_BIND_SERVICE or use port %d or higher", own.Port(), privileged)
	}
	for _, servers := range d.rules {
		for _, server := range servers {
			if to, _ := netip.ParseAddrPort(server); to == own || (to.Port() == own.Port() && own.Addr().IsUnspecified() && to.Addr().IsLoopback()) {
				p.warnf(fieldNode(n, "forward"), "%s is the agent's own address; forward to a different DNS server", server)
			}
		}
	}
}

func tryListen(ctx context.Context, address netip.AddrPort) error {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address.String())
	if err != nil {
		return err
	}
	return l.Close()
}
