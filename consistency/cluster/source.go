package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/persistence/textutil"
)

// Source provides the configured member list.
type Source interface {
	// Name returns the source's name, as shown by the lookup endpoints.
	Name() string
	// Load returns the current member addresses. It may block until ctx is canceled.
	Load(ctx context.Context) ([]string, error)
	// Every returns the polling interval, or 0 if the source is never polled.
	Every() time.Duration
	// Decides reports whether the source is authoritative, as a list written by an operator is.
	// Dropping an address from an authoritative source removes the member from the cluster. With
	// any other source, the member is dropped only once it is also down.
	Decides() bool
}

// Polling intervals of the sources.
const (
	filePollInterval          = time.Second
	dnsPollInterval           = 5 * time.Second
	addressServerPollInterval = 5 * time.Second // as in Nacos
)

// Static is a fixed member list from the settings.
type Static []string

var _ Source = Static(nil)

// Name implements Source.
func (Static) Name() string { return "static" }

// Load implements Source.
func (s Static) Load(context.Context) ([]string, error) { return s, nil }

// Every implements Source.
func (Static) Every() time.Duration { return 0 }

// Decides implements Source.
func (Static) Decides() bool { return true }

// File is a member list in a cluster.conf file.
type File struct {
	Path string
	Port int // default port for entries without one
}

var _ Source = File{}

// Name implements Source.
func (File) Name() string { return "file" }

// Load implements Source. An empty list is an error, because an editor may have truncated the file
// before rewriting it.
func (f File) Load(context.Context) ([]string, error) {
	r, err := os.Open(f.Path)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(io.LimitReader(r, maxListBytes+1))
	if err := errors.Join(err, r.Close()); err != nil {
		return nil, err
	}
	text, err := textutil.Decode(b)
	if err != nil && !errors.Is(err, textutil.ErrNotUTF8) { // comments can have any encoding, and ParseList accepts only ASCII addresses
		return nil, fmt.Errorf("%s: %w", f.Path, err)
	}
	list, err := ParseList(text, f.Port)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s: %w", f.Path, err)
	case len(list) == 0:
		return nil, fmt.Errorf("member list %s is empty", f.Path)
	default:
		return list, nil
	}
}

// Every implements Source.
func (File) Every() time.Duration { return filePollInterval }

// Decides implements Source.
func (File) Decides() bool { return true }

// DNS is a source that resolves one host name to all members, such as a Kubernetes headless
// service.
type DNS struct {
	Host     string
	Port     int
	Interval time.Duration // polling interval; default 5 s
	Resolver Resolver      // nil means the system resolver
}

var _ Source = DNS{}

// Name implements Source.
func (DNS) Name() string { return "dns" }

// Load implements Source.
func (d DNS) Load(ctx context.Context) ([]string, error) {
	r := d.Resolver
	if r == nil {
		r = net.DefaultResolver
	}
	ips, err := r.LookupHost(ctx, d.Host)
	if err != nil {
		return nil, err
	}
	out := make([]string, 0, len(ips))
	for _, ip := range ips {
		out = append(out, net.JoinHostPort(ip, strconv.Itoa(d.Port)))
	}
	return out, nil
}

// Every implements Source.
func (d DNS) Every() time.Duration { return cmp.Or(d.Interval, dnsPollInterval) }

// Decides implements Source. DNS is not authoritative, because it omits a node while that node
// restarts.
func (DNS) Decides() bool { return false }

// AddressServer is a source that fetches the member list from an HTTP server.
type AddressServer struct {
	URL    string
	Port   int          // default port for entries without one
	Client *http.Client // its dialer enforces which addresses are allowed
}

var _ Source = (*AddressServer)(nil)

// Name implements Source.
func (*AddressServer) Name() string { return "address-server" }

// Load implements Source.
func (a *AddressServer) Load(ctx context.Context) ([]string, error) {
	list, err := a.load(ctx)
	if err != nil {
		return nil, fmt.Errorf("address server: %w", err)
	}
	return list, nil
}

func (a *AddressServer) load(ctx context.Context) ([]string, error) {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Second)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, a.URL, nil)
	if err != nil {
		return nil, err
	}
	resp, err := a.Client.Do(req)
	if err != nil {
		return nil, err
	}
	b, err := io.ReadAll(io.LimitReader(resp.Body, maxListBytes+1))
	if err := errors.Join(err, resp.Body.Close()); err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("unexpected HTTP status %s", resp.Status)
	}
	list, err := ParseList(string(b), a.Port)
	if err == nil && len(list) == 0 {
		err = errors.New("the member list is empty")
	}
	return list, err
}

// Every implements Source.
func (*AddressServer) Every() time.Duration { return addressServerPollInterval }

// Decides implements Source. An address server is not authoritative.
func (*AddressServer) Decides() bool { return false }
