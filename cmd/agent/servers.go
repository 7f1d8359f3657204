package agent

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
)

// callTime is how long one server has for a call, as with the SDKs.
const callTime = 3 * time.Second

// loginPause is the least time between two logins at one server.
const loginPause = 5 * time.Second

// servers calls one server for as long as it answers, then the next.
type servers struct {
	file    *File
	http    *http.Client
	all     []client.SDK
	current atomic.Int64
	ip      atomic.Pointer[string]
}

func newServers(f *File, o Options) (*servers, error) {
	if f.PasswordFile != "" {
		text, err := readText(f.PasswordFile)
		if err != nil {
			return nil, fmt.Errorf("passwordFile: %w", err)
		}
		o.Password = strings.TrimRight(text, "\n")
	}
	if f.User != "" && o.Password == "" {
		return nil, errors.New("the user needs a password: set passwordFile or PHAROS_PASSWORD")
	}
	t := &http.Transport{DialContext: o.Dial, MaxIdleConnsPerHost: fetchers, IdleConnTimeout: 15 * time.Second, TLSHandshakeTimeout: callTime}
	if o.Dial == nil {
		t.DialContext = (&net.Dialer{Timeout: callTime}).DialContext
	}
	if f.CAFile != "" {
		t.TLSClientConfig = &tls.Config{RootCAs: x509.NewCertPool(), MinVersion: tls.VersionTLS12}
		if text, err := readText(f.CAFile); err != nil || !t.TLSClientConfig.RootCAs.AppendCertsFromPEM([]byte(text)) {
			return nil, fmt.Errorf("caFile: %w", cmp.Or(err, errors.New("it has no certificate in PEM")))
		}
	}
	// A redirect leads to some login page, which must not end up in a config file.
	s := &servers{file: f, http: &http.Client{Transport: t, CheckRedirect: func(*http.Request, []*http.Request) error {
		return errors.New("the server redirects: name its final address in servers")
	}}}
	for _, address := range f.Servers {
		c, err := client.New(client.Options{Server: address, User: f.User, Password: o.Password, HTTP: s.http, LoginV1: true, LoginPause: loginPause})
		if err != nil {
			return nil, err
		}
		s.all = append(s.all, c.SDK())
	}
	s.current.Store(rand.Int64N(int64(len(s.all)))) //nolint:gosec // spreads agents over the servers
	return s, nil
}

// call runs do with each server in turn until one answers. A refusal is an answer.
func (s *servers) call(ctx context.Context, limit time.Duration, do func(context.Context, client.SDK) error) (err error) {
	first, n := s.current.Load(), int64(len(s.all))
	for i := range n {
		at := (first + i) % n
		limited, cancel := context.WithTimeout(ctx, limit)
		err = do(limited, s.all[at])
		cancel()
		if e, ok := errors.AsType[*client.Error](err); ok && e.Status == http.StatusForbidden {
			return fmt.Errorf("%w (check user, its password and its permissions)", err)
		} else if err == nil || ctx.Err() != nil || errors.Is(err, client.ErrNotFound) || ok && e.Status == http.StatusBadRequest {
			return err
		}
		s.current.CompareAndSwap(at, (at+1)%n)
	}
	return err
}

// ownIP returns the address of this host: that of the file, else the one from which it reaches
// the servers. Connecting a UDP socket only asks the routing table.
func (s *servers) ownIP(ctx context.Context) (ip string, err error) {
	if s.file.IP != "" {
		return s.file.IP, nil
	}
	if known := s.ip.Load(); known != nil {
		return *known, nil
	}
	for _, server := range s.file.Servers {
		u, _ := url.Parse(server) // Load has checked it
		var c net.Conn
		if c, err = (&net.Dialer{Timeout: callTime}).DialContext(ctx, "udp", net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), "80"))); err == nil {
			ip, _, _ = net.SplitHostPort(c.LocalAddr().String())
			s.ip.Store(new(ip))
			return ip, c.Close()
		}
	}
	return "", fmt.Errorf("the address of this host is unknown, set ip: %w", err)
}
