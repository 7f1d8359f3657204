// Package preflight tests that pharos preflight predicts what the server does, and writes nothing.
package preflight

import (
	"bytes"
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	st "github.com/pharos-registry/pharos/service/servicetest"
	"github.com/pharos-registry/pharos/test/support/database"
	"github.com/pharos-registry/pharos/test/support/server"
	"github.com/pharos-registry/pharos/test/support/wait"
)

const (
	dbName     = "rehearsal"
	wouldStart = "The server would start."
	password   = "first-Lamp-17"
)

// setup is an installation: settings, files and an optional external database.
type setup struct {
	t        *testing.T
	root     string // contains the data directory and all other files
	port     int
	settings map[string]string
	db       database.Server // nil for embedded storage
}

func newSetup(t *testing.T) *setup {
	t.Helper()
	return &setup{t: t, root: t.TempDir(), port: server.FreePort(t), settings: map[string]string{"pharos.doctor.min-free-disk": "0", authMode: "observe"}}
}

// useDatabase creates the database, and loads a dump of persistence/testdata unless dump is "".
func (s *setup) useDatabase(db database.Server, dump string) {
	s.db = db
	maps.Copy(s.settings, db.Settings(db.Create(dbName)))
	if dump != "" {
		db.Load(dbName, filepath.Join(server.Root(), "persistence", "testdata", dump))
	}
}

func (s *setup) dir() string { return filepath.Join(s.root, "data") }

// set adds settings, given as alternating keys and values.
func (s *setup) set(pairs ...string) {
	for pair := range slices.Chunk(pairs, 2) {
		s.settings[pair[0]] = pair[1]
		if pair[0] == "nacos.core.auth.enabled" {
			delete(s.settings, authMode) // it would take precedence
		}
	}
}

// write creates a file under the root, and returns its path.
func (s *setup) write(name, content string) string {
	path := filepath.Join(s.root, name)
	st.Must(s.t, os.MkdirAll(filepath.Dir(path), 0o700))
	st.Must(s.t, os.WriteFile(path, []byte(content), 0o600))
	return path
}

func (s *setup) exec(statements ...string) {
	db := s.db.DB(dbName)
	for _, statement := range statements {
		_, err := db.ExecContext(s.t.Context(), statement)
		st.Must(s.t, err)
	}
}

// occupy listens on a port until the test ends.
func (s *setup) occupy(port int) {
	l, err := new(net.ListenConfig).Listen(s.t.Context(), "tcp", loopback(port))
	st.Must(s.t, err)
	s.t.Cleanup(func() { _ = l.Close() })
}

func loopback(port int) string { return "127.0.0.1:" + strconv.Itoa(port) }

// run runs a command that accepts the server's flags.
func (s *setup) run(command string, flags ...string) (code int, output string) {
	s.t.Helper()
	args := append(strings.Fields(command), "--bind", "127.0.0.1", "--port", strconv.Itoa(s.port), "--data", s.dir())
	for key, value := range s.settings {
		args = append(args, "--set", key+"="+value)
	}
	return server.Run(s.t, nil, append(args, flags...)...)
}

// preflight runs the command, and checks that it changes no file and no table.
func (s *setup) preflight(flags ...string) (code int, output string) {
	s.t.Helper()
	before := s.snapshot()
	code, output = s.run("preflight", flags...)
	if diff := cmp.Diff(before, s.snapshot()); diff != "" {
		s.t.Errorf("preflight changed the installation (-before +after):\n%s", diff)
	}
	return code, output
}

// launch starts the server, and waits until it is ready or has exited.
func (s *setup) launch() *server.Server {
	s.t.Helper()
	srv := server.New(s.t, server.Options{Dir: s.dir(), Port: s.port, Settings: maps.Clone(s.settings)})
	srv.Launch()
	ready := "server started"
	if s.settings["nacos.member.list"] != "" {
		ready = "this node is ready"
	}
	st.Must(s.t, wait.Poll(s.t.Context(), func() error {
		if srv.Running() && !strings.Contains(srv.Log(), ready) {
			return fmt.Errorf("the server neither starts nor exits:\n%s", srv.Log())
		}
		return nil
	}))
	return srv
}

// snapshot describes all files, databases and rows.
func (s *setup) snapshot() (all []string) {
	st.Must(s.t, filepath.WalkDir(s.root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err != nil {
			return err
		}
		content, _ := os.ReadFile(path) // a directory has none
		all = append(all, fmt.Sprintf("%s %v %v %x", path, info.Mode(), info.ModTime(), sha256.Sum256(content)))
		return nil
	}))
	if s.db == nil {
		return all
	}
	schema, objects := "DATABASE()", "SELECT schema_name FROM information_schema.schemata"
	if database.Of(s.db) == database.PostgreSQL {
		schema, objects = "current_schema()", "SELECT sequencename, last_value FROM pg_sequences"
	}
	all = append(all, s.rows(objects)...)
	for _, table := range s.rows("SELECT table_name FROM information_schema.tables WHERE table_schema = " + schema) {
		all = append(append(all, table), s.rows("SELECT * FROM "+table)...)
	}
	return all
}

// rows returns the sorted rows of a query, each as one string.
func (s *setup) rows(query string) (all []string) {
	db := s.db.DB(dbName)
	defer func() { _ = db.Close() }()
	rows, err := db.QueryContext(s.t.Context(), query)
	st.Must(s.t, err)
	defer func() { _ = rows.Close() }()
	columns, err := rows.Columns()
	st.Must(s.t, err)
	for rows.Next() {
		values, targets := make([][]byte, len(columns)), make([]any, len(columns))
		for i := range values {
			targets[i] = &values[i]
		}
		st.Must(s.t, rows.Scan(targets...))
		all = append(all, string(bytes.Join(values, []byte("|"))))
	}
	st.Must(s.t, rows.Err())
	slices.Sort(all)
	return all
}

func checkContains(t *testing.T, text string, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			t.Errorf("missing %q in:\n%s", part, text)
		}
	}
}
