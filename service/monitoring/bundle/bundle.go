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

	"github.com/pharos-registry/pharos/consistency/cluster"
	"github.com/pharos-registry/pharos/consistency/peer"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/monitoring/doctor"
	"github.com/pharos-registry/pharos/service/operations/nodes"
)

const (
	rpcFiles    = "bundle.files"
	peerTimeout = 10 * time.Second
)

// Options configures a Service.
type Options struct {
	Self     string
	Version  string
	Doctor   *doctor.Service
	Nodes    *nodes.Service
	Metrics  prometheus.Gatherer
	Warnings *Tail
	Settings func() (text string, secrets []string) // returns the settings, and the secrets to redact

	Members *cluster.Membership // Members and Peer are nil on a standalone server
	Peer    *peer.Node
}

// Service creates support bundles.
type Service struct{ o Options }

// fileSet maps file names to their content.
type fileSet map[string]string

// New returns a Service. It registers a peer handler, so it must be called before the node serves
// requests.
func New(o Options) *Service {
	s := &Service{o}
	if o.Peer != nil {
		peer.Handle(o.Peer, rpcFiles, func(context.Context, struct{}) (fileSet, error) { return s.localFiles(), nil })
	}
	return s
}

// Write writes a bundle with the doctor report, the node states and the files of each node. A node
// whose request fails gets an error.txt file instead.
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
	responses := []cluster.Answer[fileSet]{{Address: s.o.Self, Value: s.localFiles()}}
	if s.o.Peer != nil {
		ctx, cancel := context.WithTimeout(ctx, peerTimeout)
		defer cancel()
		responses = append(responses, cluster.Ask[struct{}, fileSet](ctx, s.o.Members, s.o.Peer, rpcFiles, struct{}{})...)
	}
	for _, a := range responses {
		if a.Err != nil {
			a.Value = fileSet{"error.txt": a.Err.Error()}
		}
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
