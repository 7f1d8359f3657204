package agent

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/base/textfile"
)

// requestTimeout limits a request to one server. It matches the Nacos SDKs.
const requestTimeout = 3 * time.Second

// minLoginInterval is the minimum time between two logins at one server.
const minLoginInterval = 5 * time.Second

// serverPool sends requests to one server and fails over to the next when that server stops
// responding.
type serverPool struct {
	file         *File
	http         *http.Client
	log          *slog.Logger
	endpoints    []*endpoint
	session      atomic.Pointer[session]
	currentIndex atomic.Int64
	ip           atomic.Pointer[string]
}

// endpoint is one server in the pool.
type endpoint struct {
	name        string       // URL with the password redacted
	lastWarning atomic.Int64 // time of the last failover warning, in Unix seconds
}

// session holds the clients that log in with one password, in the order of the pool's endpoints.
type session struct {
	password string
	clients  []*client.Client
}

// password returns the content of PasswordFile if that field is set, and fallback otherwise. It
// returns an error if User is set and the password is empty.
func (f *File) password(ctx context.Context, fallback string) (string, error) {
	if f.PasswordFile != "" {
		text, err := textfile.Read(ctx, f.PasswordFile, maxFileBytes)
		if err != nil {
			return "", fmt.Errorf("passwordFile: %w", err)
		}
		fallback = strings.TrimRight(text, "\r\n")
	}
	if f.User != "" && fallback == "" {
		return "", errors.New("user is set but has no password; set passwordFile or PHAROS_PASSWORD")
	}
	return fallback, nil
}

// tlsConfig returns the TLS configuration for server connections.
func (f *File) tlsConfig(ctx context.Context) (*tls.Config, error) {
	c := &tls.Config{MinVersion: tls.VersionTLS12}
	if f.CAFile == "" {
		return c, nil
	}
	c.RootCAs = x509.NewCertPool()
	if text, err := textfile.Read(ctx, f.CAFile, maxFileBytes); err != nil || !c.RootCAs.AppendCertsFromPEM([]byte(text)) {
		return nil, fmt.Errorf("caFile: %w", cmp.Or(err, errors.New("no PEM certificate found")))
	}
	return c, nil
}

func newServerPool(ctx context.Context, f *File, o Options) (*serverPool, error) {
	password, passwordErr := f.password(ctx, o.Password)
	tlsConfig, tlsErr := f.tlsConfig(ctx)
	if err := errors.Join(passwordErr, tlsErr); err != nil {
		return nil, err
	}
	t := &http.Transport{
		DialContext: o.Dial, MaxIdleConnsPerHost: maxConcurrentFetches, IdleConnTimeout: 15 * time.Second,
		TLSClientConfig: tlsConfig, TLSHandshakeTimeout: requestTimeout,
	}
	if o.Dial == nil {
		t.DialContext = (&net.Dialer{Timeout: requestTimeout}).DialContext
	}
	// Do not follow redirects, because the target may be a login page that would end up in a config
	// file.
	p := &serverPool{file: f, log: o.Log, http: &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error {
		return errors.New("server responded with a redirect; list the redirect target in servers instead")
	}}}
	s, err := p.newSession(password)
	if err != nil {
		return nil, err
	}
	p.session.Store(s)
	for _, address := range f.Servers {
		u, _ := url.Parse(address) // validated by client.New
		p.endpoints = append(p.endpoints, &endpoint{name: u.Redacted()})
	}
	p.currentIndex.Store(rand.Int64N(int64(len(p.endpoints)))) //nolint:gosec // spreads agents over the servers
	return p, nil
}

func (p *serverPool) newSession(password string) (*session, error) {
	s, user := &session{password: password}, p.file.User
	if user == "" && auth.IsNamed(password) { // a named token needs no user name
		user = "token"
	}
	for _, address := range p.file.Servers {
		c, err := client.New(client.Options{Server: address, User: user, Password: password, Program: cmp.Or(p.file.program, "pharos agent"), HTTP: p.http, LoginV1: true, LoginPause: minLoginInterval})
		if err != nil {
			return nil, err
		}
		s.clients = append(s.clients, c)
	}
	return s, nil
}

// callServer runs attempt against one server. If the server denies access, it rereads the password
// file, and tries again if the password has changed.
func (p *serverPool) callServer(ctx context.Context, at int64, attempt func(context.Context, *client.Client) error) error {
	old := p.session.Load()
	result := attempt(ctx, old.clients[at])
	if !errors.Is(result, client.ErrDenied) {
		return result
	}
	password, err := p.file.password(ctx, old.password)
	if err != nil {
		return errors.Join(result, err)
	}
	if password == old.password || password == "" { // the file is empty while it is being rewritten
		return result
	}
	s, err := p.newSession(password)
	if err != nil {
		return err
	}
	if p.session.CompareAndSwap(old, s) {
		p.log.Info("password file changed; logging in again", "file", p.file.PasswordFile)
	}
	return attempt(ctx, p.session.Load().clients[at])
}

// call runs attempt against each server in turn until one succeeds or returns client.ErrNotFound,
// or until ctx is canceled. timeout applies to each attempt. A 400 or 403 response may come from a
// proxy, so it is returned only if all other servers fail too.
func (p *serverPool) call(ctx context.Context, timeout time.Duration, attempt func(context.Context, client.SDK) error) error {
	return p.callClient(ctx, timeout, func(ctx context.Context, c *client.Client) error { return attempt(ctx, c.SDK()) })
}

// callClient is like call, for requests that client.SDK does not provide.
func (p *serverPool) callClient(ctx context.Context, timeout time.Duration, attempt func(context.Context, *client.Client) error) error {
	first, n := p.currentIndex.Load(), int64(len(p.endpoints))
	var failures []error
	var rejected error
	for i := range n {
		at := (first + i) % n
		limited, cancel := context.WithTimeout(ctx, timeout)
		err := p.callServer(limited, at, attempt)
		cancel()
		switch {
		case ctx.Err() != nil:
			return err
		case err == nil || errors.Is(err, client.ErrNotFound):
			p.failOver(first, failures)
			return err
		case rejectionError(err) != nil:
			rejected = cmp.Or(rejected, rejectionError(err))
		default:
			p.currentIndex.CompareAndSwap(at, (at+1)%n) // concurrent requests skip this server
		}
		failures = append(failures, fmt.Errorf("%s: %w", p.endpoints[at].name, err))
	}
	return cmp.Or(rejected, errors.Join(failures...))
}

// rejectionError returns err if it is a 400 or 403 response, adding a hint for 403. Otherwise it
// returns nil.
func rejectionError(err error) error {
	switch e, ok := errors.AsType[*client.Error](err); {
	case ok && e.Status == http.StatusForbidden:
		return fmt.Errorf("%w (check the agent's user name, password and permissions)", err)
	case ok && e.Status == http.StatusBadRequest:
		return err
	}
	return nil
}

// failOver switches to the server that responded. failures holds the errors of the servers tried
// before it, starting with endpoints[first]. Each failed server is logged at most once a minute.
func (p *serverPool) failOver(first int64, failures []error) {
	n, now := int64(len(p.endpoints)), time.Now()
	next := (first + int64(len(failures))) % n
	for i, err := range failures {
		failed := p.endpoints[(first+int64(i))%n]
		p.currentIndex.Store(next)
		if last := failed.lastWarning.Load(); now.Sub(time.Unix(last, 0)) >= time.Minute && failed.lastWarning.CompareAndSwap(last, now.Unix()) {
			p.log.Warn("server request failed; switching to the next server", "error", err, "next", p.endpoints[next].name)
		}
	}
}

// ownIP returns the configured IP address or, if unset, the local address used to reach the
// servers. It finds that address by connecting a UDP socket, which sends no packet.
func (p *serverPool) ownIP(ctx context.Context) (ip string, err error) {
	if p.file.IP != "" {
		return p.file.IP, nil
	}
	if known := p.ip.Load(); known != nil {
		return *known, nil
	}
	for _, server := range p.file.Servers {
		u, _ := url.Parse(server) // validated by Read
		var c net.Conn
		if c, err = (&net.Dialer{Timeout: requestTimeout}).DialContext(ctx, "udp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "80"))); err == nil {
			ip, _, _ = net.SplitHostPort(c.LocalAddr().String())
			p.ip.Store(new(ip))
			return ip, c.Close()
		}
	}
	return "", fmt.Errorf("cannot detect the IP address of this host (set ip in the agent configuration file): %w", err)
}
