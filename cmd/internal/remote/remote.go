// Package remote opens the source or target of a migration or replication link: a running Nacos,
// r-nacos or Pharos server, a server's database, or an export directory.
package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/http"
	"net/url"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/jdbc"
	"github.com/pharos-registry/pharos/service/operations/replication"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// Endpoint holds the address and credentials of a link's source or target.
type Endpoint struct {
	Name    string `yaml:"name"`   // defaults to host:port
	Address string `yaml:"server"` // a URL, a JDBC URL or a directory
	User    string `yaml:"user"`
	CA      string `yaml:"ca"`

	Password, Token string        `yaml:"-"`
	Database        jdbc.Source   `yaml:"-"` // if set, read from the server's database instead of its API
	Timeout         time.Duration `yaml:"-"` // response header timeout; the dial timeout is half of it, and the request timeout 6 times it
}

// IsServer reports whether e.Address is an HTTP or HTTPS URL, rather than a JDBC URL or a
// directory.
func (e Endpoint) IsServer() bool {
	return strings.HasPrefix(e.Address, "http://") || strings.HasPrefix(e.Address, "https://")
}

const noServicesLimit = "services and instances: they can only be read from a running server"

// Open connects to an endpoint and detects its product and capabilities. The returned replication.Side is
// usable until ctx is canceled.
func Open(ctx context.Context, e Endpoint) (*replication.Side, error) {
	switch {
	case strings.HasPrefix(e.Address, "jdbc:"):
		e.Database.URL = e.Address
		return openDatabase(ctx, e.Database)
	case !e.IsServer():
		return openDirectory(e.Address)
	}
	side, err := openServer(ctx, e)
	if err != nil || e.Database.URL == "" {
		return side, err
	}
	db, err := openDatabase(ctx, e.Database)
	if err != nil {
		return nil, err
	}
	side.Source = databaseBackedSource{db.Source, side.Source}
	side.Product += " backed by " + db.Product
	side.Kinds = slices.Concat(side.Kinds, db.Kinds)
	side.BetaOnly = false
	side.Pharos = false
	side.Batches = nil
	// Report only the limits that neither the database nor the server makes up for.
	side.Limits = slices.DeleteFunc(side.Limits, func(s string) bool { return strings.HasSuffix(s, useDatabaseHint) || s == uncountedAILimit })
	side.Limits = append(side.Limits, slices.DeleteFunc(db.Limits, func(s string) bool { return s == noServicesLimit })...)
	return side, nil
}

func openDatabase(ctx context.Context, s jdbc.Source) (*replication.Side, error) {
	targets, err := s.Targets()
	if err != nil {
		return nil, fmt.Errorf("invalid JDBC URL: %w", err)
	}
	db, err := persistence.OpenExternal(ctx, persistence.ExternalOptions{
		Sources: []jdbc.Source{s}, Pool: persistence.Pool{Max: 4, Idle: 4}, Foreign: true, Log: slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { _ = db.Close() }) // read-only
	return &replication.Side{
		Source: transfer.Rows{DB: db.DB}, Name: targets[0].Addr + "/" + targets[0].DBName, Product: db.Product(),
		Kinds: slices.DeleteFunc(transfer.Durable(), transfer.Kind.IsNaming), Limits: append(aiLimits(ctx, db.DB), noServicesLimit),
	}, nil
}

// uncountedAILimit applies to a source whose AI data cannot be counted.
const uncountedAILimit = "AI resources such as skills and prompts, if there are any: Pharos serves only MCP servers (--from-db counts them)"

// aiLimits describes the data of the Nacos 3 AI registry that a migration from db omits.
func aiLimits(ctx context.Context, db *persistence.DB) []string {
	switch n, err := db.AIData(ctx); {
	case err != nil:
		return []string{"AI resources, which cannot be counted: " + err.Error()}
	case n == persistence.AIData{}:
		return nil
	default:
		return []string{fmt.Sprintf("the AI registry, except MCP servers (rows of ai_resource: %d, omitted; "+
			"configs of agents: %d, treated as ordinary configs)", n.Resources, n.Configs)}
	}
}

// databaseBackedSource reads services and instances from the server, and everything else from its
// database.
type databaseBackedSource struct {
	replication.Source

	server replication.Source
}

// Namespaces returns the namespaces of both the database and the server. It ignores database errors
// so that instances are still mirrored; List reports those errors.
func (s databaseBackedSource) Namespaces(ctx context.Context) ([]string, error) {
	stored, _ := s.Source.Namespaces(ctx)
	declared, err := s.server.Namespaces(ctx)
	return append(stored, declared...), err
}

func (s databaseBackedSource) List(ctx context.Context, namespaces []string, kinds []transfer.Kind) ([]transfer.Entry, error) {
	stored, err := s.Source.List(ctx, namespaces, kinds)
	if err != nil {
		return nil, err
	}
	rest, err := s.server.List(ctx, namespaces, slices.DeleteFunc(slices.Clone(kinds), func(k transfer.Kind) bool { return !k.IsNaming() }))
	return append(rest, stored...), err
}

func (s databaseBackedSource) Get(ctx context.Context, k transfer.Key) (transfer.Record, error) {
	if k.Kind.IsNaming() {
		return s.server.Get(ctx, k)
	}
	return s.Source.Get(ctx, k)
}

func openServer(ctx context.Context, e Endpoint) (*replication.Side, error) {
	u, err := url.Parse(e.Address)
	if err != nil || u.User != nil || u.RawQuery != "" {
		return nil, errors.New("server address must be a URL such as http://old:8848/nacos, without credentials or a query string")
	}
	side := &replication.Side{Name: cmp.Or(e.Name, u.Host), Kinds: transfer.Durable(), Beat: 15 * time.Second, Anonymous: e.Password+e.Token == ""}
	if len(side.Name) > transfer.MaxOrigin {
		return nil, fmt.Errorf("server name is limited to %d bytes", transfer.MaxOrigin)
	}
	c, err := connect(ctx, e)
	if err == nil {
		err = detect(ctx, &apiClient{c: c}, side)
	}
	if errors.Is(err, client.ErrDenied) {
		err = fmt.Errorf("%w; provide an administrator's user name and password", client.ErrDenied)
	}
	if err != nil {
		return nil, fmt.Errorf("%s: %w", side.Name, err)
	}
	if e.Token == "" {
		side.User, side.Password = e.User, e.Password
	}
	return side, nil
}

// connect returns a client that uses the login endpoint that the server supports.
func connect(ctx context.Context, e Endpoint) (*client.Client, error) {
	t := http.DefaultTransport.(*http.Transport).Clone()
	t.MaxIdleConnsPerHost = 16
	t.ResponseHeaderTimeout = e.Timeout
	t.DialContext = (&net.Dialer{Timeout: e.Timeout / 2}).DialContext
	if e.CA != "" {
		roots := x509.NewCertPool()
		if pem, err := os.ReadFile(e.CA); !roots.AppendCertsFromPEM(pem) {
			return nil, cmp.Or(err, errors.New(e.CA+" contains no PEM certificate"))
		}
		t.TLSClientConfig = &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}
	}
	o := client.Options{Server: e.Address, Token: e.Token, Program: "pharos migrate or replicate", LoginV1: true, LoginPause: 10 * time.Second, HTTP: &http.Client{
		Transport: t, Timeout: 6 * e.Timeout,
		// Following a redirect would turn a write into a GET, which would appear to succeed.
		CheckRedirect: func(*http.Request, []*http.Request) error {
			return errors.New("server responded with a redirect; use the redirect target as the server address")
		},
	}}
	if e.Password != "" {
		o.User, o.Password = e.User, e.Password
	}
	c, err := client.New(o)
	if err != nil {
		return nil, err
	}
	if _, _, err = c.Token(ctx); isNoEndpoint(err) {
		o.LoginV1 = false
		return client.New(o)
	}
	return c, classifyError(err)
}
