package backup

import (
	"context"
	"crypto/sha256"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/aws/smithy-go/aws-http-auth/credentials"
	"github.com/aws/smithy-go/aws-http-auth/sigv4"
	v4 "github.com/aws/smithy-go/aws-http-auth/v4"

	"github.com/pharos-registry/pharos/service/egress"
)

const (
	maxObject = 5 << 30 // of one PutObject
	maxAnswer = 4 << 20 // of a page of a listing, or of an error
	maxPages  = 100
)

// S3Options say how to reach an S3-compatible store. Credentials have no other source.
type S3Options struct {
	Endpoint, Region                   string
	AccessKey, SecretKey, SessionToken string
	VirtualHost                        bool // the bucket is part of the host name, not of the path
}

type bucket struct {
	o      S3Options
	target string
	base   string // the URL of the bucket, with a final slash
	prefix string // empty, or with a final slash
	http   *http.Client
}

// NewStore returns the store at a directory or at s3://bucket/prefix. It does not connect.
func NewStore(target string, o S3Options, rule egress.Rule) (Store, error) {
	if !strings.Contains(target, "://") {
		return Directory(target), nil
	}
	path := strings.TrimSuffix(strings.TrimPrefix(target, "s3://"), "/")
	u, err := url.Parse(strings.TrimRight(o.Endpoint, "/"))
	switch {
	case slices.ContainsFunc(strings.Split(path, "/"), func(s string) bool { return !plain(s) }):
		return nil, errors.New("pharos.backup.target must be a directory, or s3://bucket/prefix with letters, digits and ._- in the names")
	case err != nil || u.Host == "" || u.User != nil || u.RawQuery+u.Fragment != "":
		return nil, errors.New("pharos.backup.s3.endpoint must be the address of the store, such as https://s3.example.com")
	case o.AccessKey == "" || o.SecretKey == "":
		return nil, errors.New("a backup target in S3 needs pharos.backup.s3.access-key and pharos.backup.s3.secret-key")
	}
	name, prefix, _ := strings.Cut(path+"/", "/")
	if o.VirtualHost {
		u.Host = name + "." + u.Host
	} else {
		u.Path += "/" + name
	}
	const connect = 15 * time.Second
	t := &http.Transport{
		DialContext: rule.Dialer(connect).DialContext, TLSHandshakeTimeout: connect, ResponseHeaderTimeout: time.Minute, DisableKeepAlives: true,
	}
	return &bucket{o: o, target: target, base: u.String() + "/", prefix: prefix, http: egress.Client(t, Timeout)}, nil
}

func (b *bucket) String() string { return b.target }

func (b *bucket) Put(ctx context.Context, name string, r *io.SectionReader, sum []byte) error {
	if r.Size() > maxObject {
		return errors.New("the backup is over 5 GiB, the limit of one upload: use a directory, or keep less history")
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, b.base+b.prefix+name, r)
	if err != nil {
		return err
	}
	req.ContentLength = r.Size()
	body, err := b.send(req, sum)
	if err != nil {
		return err
	}
	return body.Close()
}

func (b *bucket) Get(ctx context.Context, name string) (io.ReadCloser, error) {
	return b.call(ctx, http.MethodGet, b.prefix+name)
}

func (b *bucket) Delete(ctx context.Context, name string) error {
	body, err := b.call(ctx, http.MethodDelete, b.prefix+name)
	if err != nil {
		return err
	}
	return body.Close()
}

func (b *bucket) List(ctx context.Context) (all []File, _ error) {
	query := url.Values{"list-type": {"2"}, "prefix": {b.prefix}, "delimiter": {"/"}}
	for range maxPages {
		body, err := b.call(ctx, http.MethodGet, "?"+query.Encode())
		if err != nil {
			return nil, err
		}
		var page struct {
			XMLName               xml.Name `xml:"ListBucketResult"`
			IsTruncated           bool
			NextContinuationToken string
			Contents              []struct {
				Key          string
				Size         int64
				LastModified time.Time
			}
		}
		if err := decodeXML(body, &page); err != nil {
			return nil, fmt.Errorf("the endpoint does not answer as S3 does: %w", err)
		}
		for _, c := range page.Contents {
			all = append(all, File{Name: strings.TrimPrefix(c.Key, b.prefix), Size: c.Size, Created: c.LastModified})
		}
		if !page.IsTruncated {
			return all, nil
		}
		query.Set("continuation-token", page.NextContinuationToken)
	}
	return nil, errors.New("there are too many objects: give the backups a prefix of their own")
}

func decodeXML(body io.ReadCloser, v any) error {
	defer release(body)
	return xml.NewDecoder(io.LimitReader(body, maxAnswer)).Decode(v)
}

func (b *bucket) call(ctx context.Context, method, path string) (io.ReadCloser, error) {
	req, err := http.NewRequestWithContext(ctx, method, b.base+path, http.NoBody)
	if err != nil {
		return nil, err
	}
	return b.send(req, sha256.New().Sum(nil))
}

func (b *bucket) send(req *http.Request, sum []byte) (io.ReadCloser, error) {
	signer := sigv4.New(func(o *v4.SignerOptions) { o.AddPayloadHashHeader, o.DisableDoublePathEscape = true, true })
	err := signer.SignRequest(&sigv4.SignRequestInput{
		Request: req, PayloadHash: sum, Service: "s3", Region: b.o.Region,
		Credentials: credentials.Credentials{AccessKeyID: b.o.AccessKey, SecretAccessKey: b.o.SecretKey, SessionToken: b.o.SessionToken},
	})
	if err != nil {
		return nil, err
	}
	resp, err := b.http.Do(req)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode < http.StatusMultipleChoices {
		return resp.Body, nil
	}
	var refusal struct{ Code string } // its other fields may repeat credentials
	if decodeXML(resp.Body, &refusal) == nil && refusal.Code == "NoSuchKey" {
		return nil, fs.ErrNotExist
	}
	return nil, fmt.Errorf("the store answers %s with %d %.64s", req.Method, resp.StatusCode, refusal.Code)
}
