package backup

import (
	"context"
	"crypto/md5" //nolint:gosec // S3 requires MD5 in addition to SHA-256
	"crypto/tls"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"slices"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/pharos-registry/pharos/persistence/panics"
	"github.com/pharos-registry/pharos/service/base/egress"
)

const (
	maxObjectSize    = 5 << 30 // S3 limit for a single PutObject, in bytes
	maxListedObjects = 100_000 // limit on the objects under the backup prefix
	maxAttempts      = 6       // attempts per S3 request, spread over about four seconds
)

// S3Options configures access to an S3-compatible store. No other source of credentials is used.
type S3Options struct {
	Endpoint, Region                   string
	AccessKey, SecretKey, SessionToken string
	VirtualHost                        bool   // put the bucket in the host name instead of the path
	RoleEndpoint                       string // URL that issues temporary credentials; replaces the static keys
	CAFile                             string // CA certificates to trust in addition to the system roots
}

type s3Store struct {
	s3        minio.Core
	transport *signingTransport
	target    string
	name      string
	prefix    string // object key prefix; empty, or ends with a slash
}

// NewStore returns the Store for target, which is a directory or s3://bucket/prefix. It does not
// connect.
func NewStore(target string, o S3Options, rule egress.Rule) (Store, error) {
	if !strings.Contains(target, "://") {
		return Directory(target), nil
	}
	path := strings.TrimSuffix(strings.TrimPrefix(target, "s3://"), "/")
	u, err := url.Parse(strings.TrimRight(o.Endpoint, "/"))
	switch {
	case slices.ContainsFunc(strings.Split(path, "/"), func(s string) bool { return !isSafeName(s) }):
		return nil, errors.New("pharos.backup.target must be a directory or s3://bucket/prefix; the bucket and prefix can contain only letters, digits, dots, underscores and hyphens")
	case err != nil || u.Host == "" || u.User != nil || u.RawQuery+u.Fragment != "":
		return nil, errors.New("pharos.backup.s3.endpoint must be the URL of the S3 service, such as https://s3.example.com")
	}
	b, lookup := &s3Store{target: target}, minio.BucketLookupPath
	b.name, b.prefix, _ = strings.Cut(path+"/", "/")
	if o.VirtualHost {
		u.Host, lookup = b.name+"."+u.Host, minio.BucketLookupDNS
	}
	if b.transport, err = newSigningTransport(u, &o, rule); err != nil {
		return nil, err
	}
	b.s3.Client, err = minio.New(placeholderHost, &minio.Options{
		Transport: b.transport, Secure: true, BucketLookup: lookup, MaxRetries: maxAttempts,
		Region: placeholderHost, Creds: credentials.NewStaticV4(placeholderHost, placeholderHost, ""),
	})
	if err != nil {
		return nil, err
	}
	return b, nil
}

func (s *s3Store) String() string { return s.target }

func (s *s3Store) Put(ctx context.Context, name string, r *io.SectionReader, sum []byte) (err error) {
	defer panics.AsError(&err)
	if r.Size() > maxObjectSize {
		return errors.New("the backup exceeds the S3 upload limit of 5 GiB; back up to a directory or retain less config history")
	}
	h := md5.New() //nolint:gosec // buckets with Object Lock require Content-MD5
	if _, err := io.Copy(h, io.NewSectionReader(r, 0, r.Size())); err != nil {
		return err
	}
	_, err = s.s3.PutObject(ctx, s.name, s.prefix+name, r, r.Size(), base64.StdEncoding.EncodeToString(h.Sum(nil)), hex.EncodeToString(sum),
		minio.PutObjectOptions{ContentType: "application/zip"})
	return s.translateError(http.MethodPut, err)
}

func (s *s3Store) Get(ctx context.Context, name string) (_ io.ReadCloser, err error) {
	defer panics.AsError(&err)
	body, _, _, err := s.s3.GetObject(ctx, s.name, s.prefix+name, minio.GetObjectOptions{})
	return body, s.translateError(http.MethodGet, err)
}

func (s *s3Store) Delete(ctx context.Context, name string) (err error) {
	defer panics.AsError(&err)
	return s.translateError(http.MethodDelete, s.s3.RemoveObject(ctx, s.name, s.prefix+name, minio.RemoveObjectOptions{}))
}

func (s *s3Store) List(ctx context.Context) (all []File, err error) {
	defer panics.AsError(&err)
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	for o := range s.s3.ListObjectsIter(ctx, s.name, minio.ListObjectsOptions{Prefix: s.prefix}) {
		switch {
		case o.Err != nil:
			return nil, s.translateError(http.MethodGet, o.Err)
		case len(all) == maxListedObjects:
			return nil, errors.New("the S3 backup target contains too many objects; use a dedicated prefix for backups")
		case !strings.HasSuffix(o.Key, "/"):
			all = append(all, File{Name: strings.TrimPrefix(o.Key, s.prefix), Size: o.Size, Created: o.LastModified})
		}
	}
	return all, ctx.Err() // the library ends a canceled listing without an error
}

// translateError converts an error of the S3 library into one that is safe and useful to show.
func (s *s3Store) translateError(method string, err error) error {
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		return fmt.Errorf("%w; to trust a private certificate authority, set pharos.backup.s3.ca-file", e)
	}
	if e, ok := errors.AsType[*url.Error](err); ok { // omit the error's URL, which contains the placeholder host
		return fmt.Errorf("%s %s: %w", method, s.transport.endpoint.Host, e.Err)
	}
	e, ok := errors.AsType[minio.ErrorResponse](err)
	switch {
	case !ok || e.StatusCode == 0:
		return err
	case e.Code == minio.NoSuchKey:
		return fs.ErrNotExist
	}
	return fmt.Errorf("S3 %s request failed with status %d %.64s: %.200s", method, e.StatusCode, s.transport.redact(e.Code), s.transport.redact(e.Message))
}
