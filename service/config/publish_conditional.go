package config

import (
	"context"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
)

// Preconditions that a write can specify instead of an MD5.
const (
	ExpectAny    = "any"
	ExpectAbsent = "absent"
)

// Present is the current state of a config. It is returned after a conflict, so that the caller can
// merge.
type Present struct {
	Exists   bool   `json:"exists"`
	MD5      string `json:"md5"`
	Content  string `json:"content"`
	Type     string `json:"type"`
	User     string `json:"user"`
	Modified int64  `json:"modified"`
	Version  string `json:"version"`
	Gray     string `json:"grayName,omitempty"` // set if this describes a canary version
}

// OvertakenError is a write conflict: the config was not in the state that the write expected. It
// wraps a service.Conflict error.
type OvertakenError struct{ Now Present }

// Error implements the error interface.
func (e *OvertakenError) Error() string { return "modified or deleted by another request" }

// Unwrap returns an error with the code service.Conflict.
func (e *OvertakenError) Unwrap() error {
	return service.Errorf(service.Conflict, "%s", e.Error()).Because("changed")
}

// Overtaken returns an [OvertakenError] with the current state of the config, or the error from
// reading that state. If gray is not empty, the error describes that canary version.
func (s *Service) Overtaken(ctx context.Context, k Key, gray string) error {
	if gray != "" {
		g, err := s.Gray(ctx, k, gray)
		switch {
		case err != nil:
			return err
		case g == nil:
			return &OvertakenError{Present{Gray: gray}}
		}
		return &OvertakenError{Present{Exists: true, Gray: gray, MD5: g.MD5, Content: g.Content, User: textutil.Deref(g.SrcUser), Modified: g.Modified.UnixMilli()}}
	}
	r, err := s.Detail(ctx, k)
	switch {
	case err != nil:
		return err
	case r == nil:
		return &OvertakenError{}
	}
	now := Present{Exists: true, MD5: r.MD5, Content: r.Content, Type: textutil.Deref(r.Type), User: textutil.Deref(r.SrcUser), Modified: r.Modified.UnixMilli()}
	if now.Version, err = s.NewestRelease(ctx, k); err != nil {
		return err
	}
	return &OvertakenError{now}
}

// Published is the result of a publish.
type Published struct {
	ID       string `json:"id"`
	MD5      string `json:"md5"`
	Modified int64  `json:"modified"`
	Version  string `json:"version"`
}

// PublishExpecting is a conditional publish. expect is the required state of the version that p
// targets: an MD5, ExpectAbsent or ExpectAny. On a mismatch, it returns an [OvertakenError].
func (s *Service) PublishExpecting(ctx context.Context, p Publish, expect string) (*Published, error) {
	gray := GrayName(p.Tag, p.BetaIPs)
	if err := CheckTag(p.Tag); err != nil {
		return nil, err
	}
	old, err := s.Detail(ctx, p.Key)
	if err != nil {
		return nil, err
	}
	if gray != "" {
		if err := s.prepareGray(ctx, &p, old); err != nil {
			return nil, err
		}
	}
	switch expect {
	case ExpectAny: // no precondition
	case ExpectAbsent:
		exists := old != nil // old is the main version's row
		if gray != "" {
			exists = s.MD5(p.Key, gray) != ""
		}
		if exists {
			return nil, s.Overtaken(ctx, p.Key, gray)
		}
		p.Absent = true
	default: // expect is an MD5
		// The version must exist. A main version may be in the database although the cache lacks it.
		exists := s.MD5(p.Key, gray) != "" || (gray == "" && old != nil)
		if !exists {
			return nil, s.Overtaken(ctx, p.Key, gray)
		}
		p.CASMD5, p.Present = expect, true
	}
	err = s.Publish(ctx, p)
	if service.Is(err, service.Stale) || service.Is(err, service.Conflict) {
		return nil, s.Overtaken(ctx, p.Key, gray)
	}
	if err != nil {
		return nil, err
	}
	return s.publishResult(ctx, p.Key, gray)
}

// prepareGray validates the publish of a canary version and fills in its defaults. formal is the
// main version's row, or nil.
func (s *Service) prepareGray(ctx context.Context, p *Publish, formal *Row) (err error) {
	if !isBlank(p.BetaIPs) {
		if p.BetaIPs, err = normalizeTargetList(p.BetaIPs); err != nil {
			return err
		}
	}
	// A canary version edited from an older main version would silently undo the newer version.
	if p.BaseMD5 != "" && (formal == nil || (formal.MD5 != "" && formal.MD5 != p.BaseMD5)) {
		return s.Overtaken(ctx, p.Key, "")
	}
	if p.AppName == nil && formal != nil {
		p.AppName = &formal.AppName
	}
	return nil
}

func (s *Service) publishResult(ctx context.Context, k Key, gray string) (*Published, error) {
	r, err := s.Detail(ctx, k)
	if err != nil {
		return nil, err
	}
	out := &Published{MD5: s.MD5(k, gray), Modified: time.Now().UnixMilli()}
	if r != nil {
		out.ID = strconv.FormatInt(r.ID, 10)
		if gray == "" {
			out.Modified = r.Modified.UnixMilli()
		}
	}
	out.Version, err = s.NewestRelease(ctx, k)
	return out, err
}

// RemoveExpecting removes a config and its canary versions if expect is ExpectAny or the main
// version's MD5. On a mismatch, it returns an [OvertakenError].
func (s *Service) RemoveExpecting(ctx context.Context, k Key, expect string, author Author) error {
	if expect == ExpectAny {
		expect = ""
	}
	err := s.RemoveExactly(ctx, k, expect, author)
	if service.Is(err, service.Stale) {
		return s.Overtaken(ctx, k, "")
	}
	return err
}

// Promote publishes the content of a canary version as the main version, and then removes the
// canary version. canaryMD5, if not empty, is the MD5 that the canary version must have. expect is
// the required state of the main version: an MD5, ExpectAbsent or ExpectAny. Promote returns
// service.Conflict if the canary's Base is outdated.
//
// If the server stops between the two writes, both versions have the same content, and the canary
// version can be removed later.
func (s *Service) Promote(ctx context.Context, k Key, name, canaryMD5, expect string, author Author) (*Published, error) {
	if err := s.o.Store.Current(ctx); err != nil {
		return nil, service.Stored(err)
	}
	g, err := s.Gray(ctx, k, name)
	switch {
	case err != nil:
		return nil, err
	case g == nil:
		return nil, service.Errorf(service.NotFound, "rollout not found").Because("rollout_missing")
	case canaryMD5 != "" && canaryMD5 != g.MD5:
		return nil, s.Overtaken(ctx, k, name)
	}
	if expect, err = s.checkPromotion(ctx, g, expect); err != nil {
		return nil, err
	}
	out, err := s.PublishExpecting(ctx, Publish{Key: k, Content: g.Content, EncryptedKey: g.EncryptedDataKey, By: author}, expect)
	if err != nil {
		return nil, err
	}
	// A canary version that changed in the meantime is retained, because its new content was not
	// promoted.
	if err := s.RemoveGray(ctx, k, name, g.MD5, author); err != nil && !service.Is(err, service.Stale) {
		return nil, err
	}
	return out, nil
}

// Restore publishes the content of the version nid as the main version. expect is the required
// state of the main version: an MD5, ExpectAbsent or ExpectAny.
func (s *Service) Restore(ctx context.Context, k Key, nid int64, expect string, secrets SecretsChoice, author Author) (*Published, error) {
	h, baseline, err := s.versionRow(ctx, k, nid)
	if err != nil {
		return nil, err
	}
	v, err := s.versionOf(ctx, h, baseline)
	if err != nil {
		return nil, err
	}
	p := Publish{Key: k, Content: v.Content, EncryptedKey: v.EncryptedKey, By: author}
	n := parseExtInfo(v.ExtInfo)
	p.Type = n.Type
	p.ExactType, p.ExactTags = true, true
	p.NewType = typeFromExtension(k.DataID)
	if s.Copy(k, "") == nil { // the config was deleted, so restore its metadata too
		p.AppName = &h.AppName
		p.Tags = n.Tags
		p.Desc = n.Desc
		p.Use = n.Use
		p.Effect = n.Effect
		p.Schema = n.Schema
	}
	if expect, err = s.keepSecrets(ctx, &p, expect, secrets); err != nil {
		return nil, err
	}
	return s.PublishExpecting(ctx, p, expect)
}

// versionOf returns the content that the change in h published or, for a removal or a baseline,
// replaced.
func (s *Service) versionOf(ctx context.Context, h *HistoryRow, baseline bool) (*After, error) {
	if baseline || strings.TrimSpace(h.Op) != "U" {
		return &After{MD5: h.MD5, Content: h.Content, EncryptedKey: h.EncryptedDataKey, ExtInfo: h.ExtInfo}, checkNotPurged(h)
	}
	after, err := s.ReplacedBy(ctx, h)
	if err == nil && after == nil {
		err = service.Errorf(service.NotFound, "the content of this config version is no longer available").Because("version_missing")
	}
	return after, err
}
