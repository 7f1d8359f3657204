package kubesync

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service/base/textfile"
)

const (
	connectTimeout = 5 * time.Second
	maxFileBytes   = 1 << 20
	maxErrorBytes  = 4 << 10
	maxBodyBytes   = 256 << 20
)

// API is a Kubernetes API server.
type API struct {
	Server, TokenFile, CAFile string

	Dial func(ctx context.Context, network, address string) (net.Conn, error) // nil means TCP
}

// Credentials reads the token and the CA certificates.
func (a API) Credentials(ctx context.Context) (token string, roots *x509.CertPool, err error) {
	if token, err = textfile.Read(ctx, a.TokenFile, maxFileBytes); err != nil {
		return "", nil, fmt.Errorf("kubernetes.tokenFile: %w", err)
	}
	pem, err := textfile.Read(ctx, a.CAFile, maxFileBytes)
	if err != nil {
		return "", nil, fmt.Errorf("kubernetes.caFile: %w", err)
	}
	roots = x509.NewCertPool()
	if !roots.AppendCertsFromPEM([]byte(pem)) {
		return "", nil, errors.New("kubernetes.caFile: no PEM certificate found")
	}
	return strings.TrimSpace(token), roots, nil
}

// get passes the body of a successful response to read. ctx must have a deadline.
func (a API) get(ctx context.Context, path string, query url.Values, accept string, read func(io.Reader) error) error {
	return a.send(ctx, http.MethodGet, path+"?"+query.Encode(), http.Header{"Accept": {accept}}, http.NoBody, read)
}

// send is like get, for any method. Requests are rare, so each one rereads the credentials, which
// Kubernetes rotates, and opens its own connection, because an earlier connection may be dead.
// Redirects are not followed.
func (a API) send(ctx context.Context, method, target string, header http.Header, body io.Reader, read func(io.Reader) error) error {
	token, roots, err := a.Credentials(ctx)
	if err != nil {
		return err
	}
	req, err := http.NewRequestWithContext(ctx, method, strings.TrimRight(a.Server, "/")+target, body)
	if err != nil {
		return err
	}
	req.Header = http.Header{"Authorization": {"Bearer " + token}, "User-Agent": {"pharos-agent"}}
	maps.Copy(req.Header, header)
	t := &http.Transport{
		DialContext: a.Dial, DisableKeepAlives: true, TLSHandshakeTimeout: connectTimeout,
		TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12},
	}
	if a.Dial == nil {
		t.DialContext = (&net.Dialer{Timeout: connectTimeout}).DialContext
	}
	resp, err := t.RoundTrip(req)
	if err != nil {
		return err
	}
	defer func() { _ = resp.Body.Close() }()
	if resp.StatusCode != http.StatusOK {
		var status struct{ Message string }
		_ = json.NewDecoder(io.LimitReader(resp.Body, maxErrorBytes)).Decode(&status) // a proxy may not send JSON
		return fmt.Errorf("the API server responded with %s: %s", resp.Status, status.Message)
	}
	return read(io.LimitReader(resp.Body, maxBodyBytes))
}

// object holds the fields that the sync uses from a Service, an EndpointSlice or a pod.
type object struct {
	Metadata struct {
		Namespace, Name, ResourceVersion string

		Labels      labels
		Annotations struct {
			Service string `json:"pharos.service"`
			Port    string `json:"pharos.port"`
		}
	}
	Spec struct { // of a Service
		IPFamilies []string
		Ports      []port
	}

	// The fields of an EndpointSlice.
	AddressType string
	Ports       []port
	Endpoints   []endpoint
}

func (o *object) key() string { return o.Metadata.Namespace + "/" + o.Metadata.Name }

type port struct {
	Name, Protocol string
	Port           uint16
}

type endpoint struct {
	Addresses  []string
	Conditions struct {
		Ready       *bool // nil means ready
		Terminating bool
	}
	TargetRef struct{ Kind, Name, UID string }
}

// labels is an undecoded JSON object, which is smaller than a map and can be a map key.
type labels string

// UnmarshalJSON implements json.Unmarshaler.
func (l *labels) UnmarshalJSON(b []byte) error {
	*l = labels(b)
	return nil
}

func (l *labels) decode() (all map[string]string) {
	_ = json.Unmarshal([]byte(*l), &all) // fails if the object has no labels
	return all
}
