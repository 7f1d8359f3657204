// Package bundle creates support bundles: zip files with diagnostics from all nodes. A bundle
// contains no secrets, config content or instance metadata.
package bundle

import (
	"archive/zip"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"runtime"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/common/expfmt"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

const (
	rpcFiles    = "bundle.files"
	peerTimeout = 10 * time.Second
)

// Options configures a Service.
type Options struct {
	Peers    *peers.Nodes
	Version  string
	Doctor   *doctor.Service
	Nodes    *nodes.Service
	Metrics  prometheus.Gatherer
	Warnings *Tail
	Settings func() (text string, secrets []string) // returns the settings, and the secrets to redact
}

// Service creates support bundles.
type Service struct {
	o     Options
	files *peers.Query[struct{}, fileSet]
}

// fileSet maps file names to their content.
type fileSet map[string]string

// New returns a Service. It registers a peer handler, so it must be called before the node serves
// requests.
func New(o Options) *Service {
	s := &Service{o: o}
	s.files = peers.NewQueryRPC(o.Peers, rpcFiles, peerTimeout, func(struct{}) fileSet { return s.localFiles() })
	return s
}

// Write writes a bundle with the doctor report, the node states and the files of each node. A node
// that is down or does not respond gets an error.txt file instead.
func (s *Service) Write(ctx context.Context, w io.Writer, viewer auth.Viewer) error {
	states, _ := s.o.Nodes.All(ctx)
	_, secrets := s.o.Settings()
	files := fileSet{}
	for name, v := range map[string]any{"doctor.json": s.o.Doctor.Examine(ctx, viewer), "nodes.json": states} {
		text, err := json.MarshalIndent(v, "", "  ")
		if err != nil {
			return err
		}
		files[name] = Scrub(string(text), secrets)
	}
	responses, statuses := s.files.All(ctx, struct{}{})
	for _, a := range statuses {
		if !a.OK {
			responses = append(responses, peers.Response[fileSet]{Address: a.Address, Value: fileSet{"error.txt": a.Error}})
		}
	}
	for _, a := range responses {
		for name, text := range a.Value {
			files[strings.ReplaceAll(a.Address, ":", "_")+"/"+name] = text // Windows forbids colons in file names
		}
	}
	return files.writeZip(w)
}

func (files fileSet) writeZip(w io.Writer) error {
	z := zip.NewWriter(w)
	for _, name := range slices.Sorted(maps.Keys(files)) {
		f, err := z.CreateHeader(&zip.FileHeader{Name: name, Method: zip.Deflate, Modified: time.Now()})
		if err == nil {
			_, err = io.WriteString(f, files[name])
		}
		if err != nil {
			return err
		}
	}
	return z.Close()
}

// localFiles returns this node's files. Each node redacts its own files, because only that node has
// its secrets.
func (s *Service) localFiles() fileSet {
	settings, secrets := s.o.Settings()
	return fileSet{
		"version.txt":    fmt.Sprintf("pharos %s, %s, %s/%s, %d CPUs\n", s.o.Version, runtime.Version(), runtime.GOOS, runtime.GOARCH, runtime.GOMAXPROCS(0)),
		"settings.txt":   Scrub(settings, secrets),
		"warnings.log":   Scrub(s.o.Warnings.String(), secrets),
		"metrics.txt":    s.metricsText(),
		"goroutines.txt": goroutineProfile(),
	}
}

func (s *Service) metricsText() string {
	var b strings.Builder
	families, err := s.o.Metrics.Gather()
	if err != nil {
		fmt.Fprintf(&b, "# incomplete: %q\n", err)
	}
	for _, f := range families {
		_, _ = expfmt.MetricFamilyToText(&b, f) // Gather has already validated f
	}
	return b.String()
}

// goroutineProfile returns goroutine counts grouped by stack. This format omits function arguments.
func goroutineProfile() string {
	var b strings.Builder
	_ = pprof.Lookup("goroutine").WriteTo(&b, 1) // writing to a Builder never fails
	return b.String()
}
