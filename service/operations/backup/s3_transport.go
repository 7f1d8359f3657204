package backup

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"

	"github.com/pharos-registry/pharos/service/base/egress"
)

const (
	// placeholderHost is the endpoint, region and key passed to the S3 library. The library rejects
	// endpoints with a path and rewrites Amazon endpoints, so signingTransport substitutes the real
	// values.
	placeholderHost = "store.invalid"

	connectTimeout  = 15 * time.Second
	stallTimeout    = time.Minute // how long a request may go without progress
	maxResponseSize = 4 << 20     // limit in bytes on listing and credential responses
)

// signingTransport redirects the requests of the S3 library to the configured endpoint and signs
// them.
type signingTransport struct {
	endpoint  *url.URL
	region    string
	creds     *credentials.Credentials
	lastCreds atomic.Pointer[credentials.Value] // credentials of the last request
	next      http.RoundTripper
}

func newSigningTransport(endpoint *url.URL, o *S3Options, rule egress.Rule) (*signingTransport, error) {
	roots, err := egress.Roots(o.CAFile)
	if err != nil {
		return nil, fmt.Errorf("pharos.backup.s3.ca-file: %w", err)
	}
	tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots}
	w := &signingTransport{endpoint: endpoint, region: o.Region, next: newEgressTransport(rule, tlsConfig)}
	switch {
	case o.RoleEndpoint != "" && o.AccessKey+o.SecretKey+o.SessionToken != "":
		err = errors.New("pharos.backup.s3.role-endpoint cannot be combined with an access key, secret key or session token; set either the endpoint or the keys")
	case o.RoleEndpoint != "":
		w.creds, err = roleCredentials(o.RoleEndpoint, rule, tlsConfig)
	case o.AccessKey == "" || o.SecretKey == "":
		err = errors.New("an S3 backup target requires either pharos.backup.s3.access-key and pharos.backup.s3.secret-key, or pharos.backup.s3.role-endpoint")
	default:
		w.creds = credentials.NewStaticV4(o.AccessKey, o.SecretKey, o.SessionToken)
	}
	return w, err
}

func newEgressTransport(rule egress.Rule, tlsConfig *tls.Config) http.RoundTripper {
	return rule.Client(egress.ClientOptions{Connect: connectTimeout, TLS: tlsConfig}).Transport
}

func (t *signingTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	key, err := t.creds.GetWithContext(&credentials.CredContext{Context: req.Context()})
	if err == nil && (key.AccessKeyID == "" || key.SecretAccessKey == "") {
		err = errors.New("the response is missing the access key or the secret key")
	}
	if err != nil {
		t.creds.Expire()
		return nil, fmt.Errorf("failed to get credentials from pharos.backup.s3.role-endpoint: %w", egress.WithoutURL(err))
	}
	t.lastCreds.Store(&key)
	out := req.Clone(req.Context())
	out.Host, out.URL.Host, out.URL.Scheme = t.endpoint.Host, t.endpoint.Host, t.endpoint.Scheme
	out.URL.Path, out.URL.RawPath = t.endpoint.Path+req.URL.Path, ""
	resp, err := egress.LimitStalls(t.next, stallTimeout).RoundTrip(signer.SignV4(*out, key.AccessKeyID, key.SecretAccessKey, key.SessionToken, t.region))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode == http.StatusBadRequest || resp.StatusCode == http.StatusForbidden {
		t.creds.Expire() // the credentials may have expired earlier than the local clock indicates
	}
	if req.URL.Query().Has("list-type") {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponseSize)
	}
	return resp, nil
}

// redact collapses text from the store into one line and masks any credentials that it echoes.
func (t *signingTransport) redact(text string) string {
	if key := t.lastCreds.Load(); key != nil {
		for _, secret := range []string{key.SessionToken, key.SecretAccessKey, key.AccessKeyID} {
			if secret != "" {
				text = strings.ReplaceAll(text, secret, "******")
			}
		}
	}
	return strings.Join(strings.Fields(text), " ")
}

// roleCredentials returns credentials that are fetched from endpoint and refreshed before they
// expire. The platform's environment variables select the method: web identity, container or
// instance credentials.
func roleCredentials(endpoint string, rule egress.Rule, tlsConfig *tls.Config) (*credentials.Credentials, error) {
	u, err := url.Parse(endpoint)
	if err != nil || u.Host == "" {
		return nil, errors.New("pharos.backup.s3.role-endpoint must be a URL such as https://sts.example.com")
	}
	// An IP address in the setting is allowed for credential requests only. Adding it to the
	// general egress rule would let clients point health checks at it.
	if a, notAddress := netip.ParseAddr(u.Hostname()); notAddress == nil {
		if rule, err = egress.New([]string{a.String()}, nil); err != nil {
			return nil, err
		}
	}
	client := &http.Client{Transport: originTransport{u, newEgressTransport(rule, tlsConfig)}, Timeout: connectTimeout}
	return credentials.New(&credentials.IAM{Client: client, Endpoint: strings.TrimRight(endpoint, "/")}), nil
}

// originTransport restricts requests to one origin, regardless of environment variables and
// redirects.
type originTransport struct {
	origin *url.URL
	next   http.RoundTripper
}

func (t originTransport) RoundTrip(req *http.Request) (*http.Response, error) {
	if req.URL.Scheme != t.origin.Scheme || req.URL.Host != t.origin.Host {
		return nil, errors.New("blocked a request to an address other than the configured endpoint")
	}
	resp, err := t.next.RoundTrip(req)
	if err == nil {
		resp.Body = http.MaxBytesReader(nil, resp.Body, maxResponseSize)
	}
	return resp, err
}
