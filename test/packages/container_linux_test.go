package packages

import (
	"bytes"
	"fmt"
	"net"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/miekg/dns"

	"github.com/pharos-registry/pharos/test/support/wait"
)

// image is an unpacked container image.
type image struct {
	root, tag  string
	Entrypoint []string
	Env        []string
	Check      []string
	User, Dir  string
}

func unpack(t *testing.T, r release) image {
	t.Helper()
	i := image{root: t.TempDir()}
	sh := hostShell(t).forRelease(r).withEnv("T="+t.TempDir(), "ROOT="+i.root)
	sh.decode(`tar -xf $LINUX.image.tar -C "$T"; cd "$T"; chmod 755 "$ROOT"
		tar --numeric-owner -xzf $(jq -r '.[0].Layers[0]' manifest.json) -C "$ROOT"
		jq '.config | {entrypoint: .Entrypoint, env: .Env, check: .Healthcheck.Test[1:], user: .User, dir: .WorkingDir}' $(jq -r '.[0].Config' manifest.json)`, &i)
	i.tag = sh.run(`jq -r '.[0].RepoTags[0]' "$T/manifest.json"`)
	return i
}

const (
	subnet  = "198.51.100."
	gateway = subnet + "1"
)

// network is a Linux bridge with a DNS server for container names. It never reuses an IP address.
type network struct {
	names sync.Map // IP address of each running container, by name
	used  int
}

func newNetwork(t *testing.T) *network {
	t.Helper()
	// Set a fixed MAC address. Otherwise the bridge uses the address of one of its ports, and
	// changes it when that port is removed.
	hostShell(t).run("ip link add pods address 02:00:00:00:00:01 type bridge; ip address add " + gateway + "/24 dev pods; ip link set pods up")
	t.Cleanup(func() { hostShell(t).run("ip link delete pods") })
	conn, err := net.ListenPacket("udp", gateway+":53")
	must(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	n := &network{used: 1}
	go func() { _ = dns.ActivateAndServe(nil, conn, n) }()
	return n
}

func (n *network) ServeDNS(w dns.ResponseWriter, query *dns.Msg) {
	q, answer := query.Question[0], new(dns.Msg).SetReply(query)
	answer.Authoritative = true
	if ip, ok := n.names.Load(strings.TrimSuffix(q.Name, ".")); !ok {
		answer.Rcode = dns.RcodeNameError
	} else if q.Qtype == dns.TypeA {
		answer.Answer = []dns.RR{&dns.A{Hdr: dns.RR_Header{Name: q.Name, Rrtype: dns.TypeA, Class: dns.ClassINET}, A: net.ParseIP(ip.(string))}}
	}
	_ = w.WriteMsg(answer)
}

// container runs an image in Linux namespaces, with a read-only root file system.
type container struct {
	image          image
	name           string // DNS name; the first label is the host name
	env            []string
	volume, target string // host directory (copied from the image if missing) and its mount point

	// network.start sets the following fields.
	ip   string
	pid  string // shell expression for the server's process ID
	exec string // command prefix that runs a command in the container
	stop func(syscall.Signal)
	out  bytes.Buffer // all output; read only after stop
}

func (n *network) start(t *testing.T, c *container) {
	t.Helper()
	n.used++
	c.ip = fmt.Sprint(subnet, n.used)
	root := t.TempDir() + "/root"
	name, _, _ := strings.Cut(c.name, ".")
	uid, gid, _ := strings.Cut(c.image.User, ":")
	inside := slices.Concat(c.image.Env, c.env, []string{"/usr/bin/unshare", "--root", root, "--wd", c.image.Dir, "--setuid", uid, "--setgid", gid})
	cmd := exec.Command("testdata/contain", slices.Concat(inside, c.image.Entrypoint)...)
	cmd.Env = hostShell(t).withEnv("IMAGE="+c.image.root, "ROOT="+root, "VOLUME="+c.volume, "TARGET="+c.target,
		"NAME="+name, "FQDN="+c.name, "IP="+c.ip, "GATEWAY="+gateway).env
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWNET | syscall.CLONE_NEWUTS | syscall.CLONE_NEWPID, Pdeathsig: syscall.SIGKILL,
	}
	log := &c.out
	cmd.Stdout, cmd.Stderr = log, log
	proceed, err := cmd.StdinPipe()
	must(t, err)
	must(t, cmd.Start())
	c.pid = fmt.Sprintf("$(pgrep -P %d)", cmd.Process.Pid)
	c.exec = fmt.Sprintf("nsenter -m -n -u -p -t %d env -i '%s' ", cmd.Process.Pid, strings.Join(inside, "' '"))
	c.stop = func(sig syscall.Signal) {
		if cmd.ProcessState != nil {
			return
		}
		_ = cmd.Process.Signal(sig) // Wait reports an earlier exit
		defer time.AfterFunc(wait.Limit, func() { _ = cmd.Process.Kill() }).Stop()
		if err := cmd.Wait(); err != nil && sig != syscall.SIGKILL {
			t.Errorf("%s: %v", c.name, err)
		}
		n.names.Delete(c.name)
	}
	t.Cleanup(func() {
		c.stop(syscall.SIGKILL)
		if t.Failed() {
			t.Logf("%s at %s:\n%s", c.name, c.ip, log.Bytes()[max(0, log.Len()-2500):])
		}
	})
	hostShell(t).run(fmt.Sprintf("ip link add port%d up master pods type veth peer name eth0 netns %d", cmd.Process.Pid, cmd.Process.Pid))
	n.names.Store(c.name, c.ip)
	_, err = fmt.Fprintln(proceed)
	must(t, err)
}
