package doctor

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"path"
	"runtime/debug"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/monitoring/alarm"
	"github.com/pharos-registry/pharos/service/operations/admin"
)

const minOpenFiles = 4096

// Machine describes the local resources of a node that the doctor checks.
type Machine struct {
	Node         string
	Dir          string // data directory
	NetworkFS    string // Dir's network file system type; "" if it is local
	MinFree      uint64 // required free bytes in Dir
	OpenFiles    int    // open file limit; 0 if the system has none
	Certificates []Certificate
	ReadOnly     bool // do not test Dir by writing to it
}

// Certificate is a TLS certificate that a node presents.
type Certificate struct {
	Use           string // whether it is presented to clients or to peers
	File, KeyFile string
	Served        *x509.Certificate // the certificate in use; if nil, the dates of File are checked instead
}

// Machine checks a node's data directory, open file limit and certificates.
func (list *Findings) Machine(m *Machine) {
	if !m.ReadOnly {
		if err := tryWrite(m.Dir); err != nil {
			list.Add("data_unwritable", m.Node, "dir", m.Dir, "error", err.Error())
		}
	}
	list.Disk(m)
	if m.NetworkFS != "" {
		list.Add("network_disk", m.Node, "type", m.NetworkFS)
	}
	if m.OpenFiles > 0 && m.OpenFiles < minOpenFiles {
		list.Add("open_files", m.Node, "limit", strconv.Itoa(m.OpenFiles))
	}
	for _, c := range m.Certificates {
		list.checkCertificate(m.Node, c)
	}
}

// Disk adds a finding if the data directory is low on free space.
func (list *Findings) Disk(m *Machine) {
	if free, known := FreeBytes(m.Dir); known && free < m.MinFree {
		list.Add("disk_low", m.Node, "dir", m.Dir, "free", formatMegabytes(free))
	}
}

func tryWrite(dir string) error {
	f, err := os.CreateTemp(dir, ".doctor-")
	if err == nil {
		_, err = f.WriteString("probe")
		err = errors.Join(err, f.Close(), os.Remove(f.Name()))
	}
	if e, ok := errors.AsType[*fs.PathError](err); ok {
		return e.Err // omit the random file name
	}
	return err
}

func (list *Findings) checkCertificate(node string, c Certificate) {
	pair, err := tls.LoadX509KeyPair(c.File, c.KeyFile)
	if err != nil {
		list.Add("certificate_files", node, "file", c.File, "error", err.Error())
	}
	leaf := c.Served
	if leaf == nil {
		leaf = pair.Leaf
	}
	if leaf == nil {
		return
	}
	params := []string{"file", c.File, "from", leaf.NotBefore.Format(time.RFC3339), "until", leaf.NotAfter.Format(time.RFC3339)}
	switch {
	case time.Now().After(leaf.NotAfter) || time.Now().Before(leaf.NotBefore):
		list.Add("certificate_invalid", node, params...)
	case alarm.ExpiresSoon(leaf):
		list.Add("certificate_expiring", node, params...)
	}
}

// Load adds findings if this process is close to its connection limit or its memory limit.
func (list *Findings) Load(node string, open, maxOpen int) {
	if open > maxOpen-maxOpen*3/10 { // a single port may be limited to 80% of the total
		list.Add("connections_high", node, "open", strconv.Itoa(open), "limit", strconv.Itoa(maxOpen))
	}
	limit := memoryLimit(os.DirFS("/"))
	if used := admin.ProcessMemory(); used > limit/10*9 {
		list.Add("memory_high", node, "used", formatMegabytes(used), "limit", formatMegabytes(limit))
	}
}

// UsableMemory returns the lowest of the container's memory limit, GOMEMLIMIT and the machine's
// memory, in bytes. It returns 0 if none of them is known.
func UsableMemory() int64 { return usableMemory(os.DirFS("/")) }

func usableMemory(root fs.FS) int64 {
	limit := memoryLimit(root)
	info, _ := fs.ReadFile(root, "proc/meminfo") // Linux only
	var kilobytes uint64
	if _, err := fmt.Sscanf(string(info), "MemTotal: %d", &kilobytes); err == nil {
		limit = min(limit, kilobytes<<10)
	}
	if limit >= math.MaxInt64 {
		return 0
	}
	return int64(limit)
}

func memoryLimit(root fs.FS) uint64 {
	return min(cgroupMemoryLimit(root), uint64(max(debug.SetMemoryLimit(-1), 0)))
}

// cgroupMemoryLimit returns the lowest memory limit of this process's cgroup and its ancestors, in
// bytes, or math.MaxUint64 if there is none.
func cgroupMemoryLimit(root fs.FS) uint64 {
	files := []string{"memory/memory.limit_in_bytes", "memory.max"} // cgroup v1 and v2, as seen inside a container
	own, _ := fs.ReadFile(root, "proc/self/cgroup")                 // Linux only
	for line := range strings.Lines(string(own)) {
		dir, ok := strings.CutPrefix(line, "0::")
		base, name := "", "memory.max"
		if !ok {
			_, dir, _ = strings.Cut(line, ":memory:")
			base, name = "memory", "memory.limit_in_bytes"
		}
		for dir = strings.TrimSpace(dir); len(dir) > 1; dir = path.Dir(dir) {
			files = append(files, path.Join(base, dir, name))
		}
	}
	limit := uint64(math.MaxUint64)
	for _, name := range files {
		text, _ := fs.ReadFile(root, path.Join("sys/fs/cgroup", name)) // a missing file means no limit
		if n, err := strconv.ParseUint(strings.TrimSpace(string(text)), 10, 64); err == nil {
			limit = min(limit, n)
		}
	}
	return limit
}
