package config

import (
	"cmp"
	"context"
	"crypto/md5" //nolint:gosec // the digest that configs have on the wire
	"encoding/hex"
	"errors"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Author is the author of a write.
type Author struct {
	User string // "" if unknown
	IP   string
	Note string // what the change is for; "" is none

	Message string // the same from a program: changeMessage of Nacos 3.3

	Draft, Approver string // of a change that has passed a review
}

// An approval is kept in the history as a message beside a note. No request can give both, so
// it cannot be forged, and nodes of earlier releases write the same row.
const (
	approvalDraft = "draft "
	approvalBy    = ", approved by "
)

func (a Author) writer() persistence.Writer {
	w := persistence.Writer{SrcIP: a.IP, Time: time.Now(), Note: a.Note, Message: a.Message}
	switch {
	case a.Approver != "":
		w.Message = approvalDraft + a.Draft + approvalBy + a.Approver
		w.Note = strings.TrimSpace(a.Note + " (" + w.Message + ")")
	case a.Note != "":
		w.Message = ""
	}
	if a.User != "" {
		w.SrcUser = &a.User
	}
	return w
}

// Publish is a version of a config to be written. A field that is nil was not given, and
// stays as it is.
type Publish struct {
	Key          Key
	Content      string
	Tag          string // if not blank: the copy for clients with the tag
	BetaIPs      string // if not blank: the copy for these addresses; takes precedence over Tag
	AppName      *string
	Tags         *string // of the config, joined by commas
	Type         *string
	Desc         *string
	Use          *string
	Effect       *string
	Schema       *string
	NewType      string // of a new config without a Type; "" is text
	Whole        bool   // fields that were not given are removed instead
	EncryptedKey string // if not "": the content was encrypted by the client
	CASMD5       string // if not "": the digest that the config must have; see expectsContent
	BaseMD5      string // if not "": the digest that the formal copy must have, for a gray one of PublishExpecting
	Absent       bool   // there must be no config, else service.Conflict
	Present      bool   // there must be a config, else service.Stale
	By           Author
}

// Publish writes a version of a config. When it returns, the version can be read, and its
// waiters are being notified.
func (s *Service) Publish(ctx context.Context, p Publish) error {
	s.countPublish(ctx)
	if err := p.check(s.o.MaxContent); err != nil {
		return err
	}
	if p.Type != nil {
		t := validType(*p.Type)
		p.Type = &t
	}
	if !blank(p.BetaIPs) {
		return s.publishGray(ctx, p, persistence.BetaName, persistence.BetaRule(p.BetaIPs))
	}
	if !blank(p.Tag) {
		tag := strings.TrimSpace(p.Tag)
		return s.publishGray(ctx, p, persistence.TagPrefix+tag, persistence.TagRule(tag))
	}
	return s.publishFormal(ctx, p, p.Absent)
}

func (s *Service) countPublish(ctx context.Context) {
	if service.DryRunOf(ctx) == nil {
		s.publishes.Add(1)
	}
}

// PublishGray writes a gray copy with a name and a rule of the caller's choice.
func (s *Service) PublishGray(ctx context.Context, p Publish, name string, rule GrayRule) error {
	s.countPublish(ctx)
	if err := cmp.Or(p.check(s.o.MaxContent), checkGray(name, rule)); err != nil {
		return err
	}
	return s.publishGray(ctx, p, name, rule)
}

// Describe changes the description and the tags of a config, where they are not nil. It makes
// no version and notifies no listener. It returns service.NotFound if there is no such config.
func (s *Service) Describe(ctx context.Context, k Key, desc, tags *string) error {
	if err := cmp.Or(CheckKey(k), (&Publish{Desc: desc, Tags: tags}).CheckAbout()); err != nil {
		return err
	}
	_, err := s.o.Write(ctx, persistence.UpdateMetadata{ConfigKey: k, Desc: desc, Tags: tags})
	if errors.Is(err, persistence.ErrNotFound) {
		return service.Errorf(service.NotFound, "config not found; publish it first")
	}
	return service.Stored(err)
}

// CheckNamed checks the key and the content of a publish, as Publish does too: some
// protocols distinguish these two errors from the others.
func (s *Service) CheckNamed(k Key, content string) error {
	return checkNamed(k, content, s.o.MaxContent)
}

// Digest returns the MD5 of a content, by which clients know a version.
func Digest(s string) string {
	h := md5.New()       //nolint:gosec // as above
	var piece [1024]byte // on the stack: []byte(s) would be a copy of the whole content on the heap
	for s != "" {
		n := copy(piece[:], s)
		_, _ = h.Write(piece[:n]) // a hash takes all
		s = s[n:]
	}
	return hex.EncodeToString(h.Sum(piece[:0]))
}

// expectsContent reports whether the digest of a compare-and-set is that of an existing config.
// Clients say "there is none yet" by zeros, or by the digest of the empty text. A gray copy is
// created with any digest, as the console of Nacos sends that of the formal one.
func expectsContent(md5 string) bool {
	return strings.Trim(md5, "0 ") != "" && !strings.EqualFold(md5, Digest(""))
}

// publishFormal writes the formal copy. With insertOnly it refuses to replace an existing
// one with service.Conflict.
func (s *Service) publishFormal(ctx context.Context, p Publish, insertOnly bool) error {
	if err := s.checkQuotas(ctx, p); err != nil {
		return err
	}
	_, err := s.o.Write(ctx, persistence.PublishConfig{
		ConfigKey: p.Key, Writer: p.By.writer(),
		Content: p.Content, MD5: Digest(p.Content), EncryptedDataKey: p.EncryptedKey,
		AppName: p.AppName, Tags: p.Tags, Type: p.Type, Desc: p.Desc, Use: p.Use, Effect: p.Effect, Schema: p.Schema,
		CAS: p.CASMD5, InsertOnly: insertOnly, UpdateOnly: p.Present || expectsContent(p.CASMD5), Count: s.quotas(),
		Keep: !p.Whole, NewType: p.newType(),
	})
	switch {
	case errors.Is(err, persistence.ErrConflict):
		return service.Errorf(service.Stale, "Cas publish fail, server md5 may have changed.")
	case errors.Is(err, persistence.ErrExists):
		return service.Errorf(service.Conflict, "config already exist")
	}
	return service.Stored(err)
}

func (s *Service) publishGray(ctx context.Context, p Publish, name string, rule persistence.GrayRule) error {
	app, err := s.grayApp(ctx, p, name)
	if err != nil {
		return err
	}
	_, err = s.o.Write(ctx, persistence.PublishGray{
		ConfigKey: p.Key, Writer: p.By.writer(),
		Name: name, Rule: rule, Content: p.Content, MD5: Digest(p.Content), EncryptedDataKey: p.EncryptedKey,
		AppName: app, CAS: p.CASMD5, InsertOnly: p.Absent, UpdateOnly: p.Present, Max: s.o.MaxGray,
	})
	switch {
	case errors.Is(err, persistence.ErrConflict):
		return service.Errorf(service.Stale, "Cas publish gray config fail, server md5 may have changed.")
	case errors.Is(err, persistence.ErrExists):
		return service.Errorf(service.Conflict, "the rollout already exists")
	case errors.Is(err, persistence.ErrTooMany):
		return service.Errorf(service.GrayFull, "gray config version is over max count :%d", s.o.MaxGray)
	}
	return service.Stored(err)
}

// newType returns the type of a new config without one.
func (p *Publish) newType() string {
	if p.Whole {
		return ""
	}
	return cmp.Or(p.NewType, defaultedType)
}

// grayApp returns the application of a gray copy that is published: the given one, or
// else the one that it had.
func (s *Service) grayApp(ctx context.Context, p Publish, name string) (string, error) {
	if p.AppName != nil {
		return *p.AppName, nil
	}
	g, err := s.Gray(ctx, p.Key, name)
	if err != nil || g == nil {
		return "", err
	}
	return g.AppName, nil
}

// quotas returns the quotas with which the usage counters are kept, nil if they are not.
func (s *Service) quotas() *persistence.Quotas {
	if !s.o.CountUsage {
		return nil
	}
	return &s.o.Quotas
}

// Remove removes a config with its gray copies or, if tag is not blank, its copy for the
// tag. It is no error if there is none. A tag may also be the name under which its copy
// is stored, as in the reference.
func (s *Service) Remove(ctx context.Context, k Key, tag string, by Author) error {
	if err := CheckKey(k); err != nil {
		return err
	}
	if blank(tag) {
		_, err := s.o.Write(ctx, persistence.RemoveConfig{ConfigKey: k, Writer: by.writer(), Count: s.quotas(), Grays: true})
		return absentIsFine(err)
	}
	tag = strings.TrimSpace(tag)
	names := []string{persistence.TagPrefix + tag}
	if tag == persistence.BetaName || strings.HasPrefix(tag, persistence.TagPrefix) {
		names = []string{tag, persistence.TagPrefix + tag}
	}
	for _, name := range names {
		_, err := s.o.Write(ctx, persistence.RemoveGray{ConfigKey: k, Writer: by.writer(), Name: name})
		if !errors.Is(err, persistence.ErrNotFound) {
			return service.Stored(err)
		}
	}
	return nil
}

// RemoveExactly removes a config whose content still has the digest md5, "" is any.
// Otherwise it returns service.Stale.
func (s *Service) RemoveExactly(ctx context.Context, k Key, md5 string, by Author) error {
	if err := CheckKey(k); err != nil {
		return err
	}
	_, err := s.o.Write(ctx, persistence.RemoveConfig{ConfigKey: k, Writer: by.writer(), Count: s.quotas(), CAS: md5, Grays: true})
	if errors.Is(err, persistence.ErrConflict) || md5 != "" && errors.Is(err, persistence.ErrNotFound) {
		return service.Errorf(service.Stale, "modified or deleted by another request")
	}
	return absentIsFine(err)
}

// RemoveGray removes a gray copy by its name, if its content has the digest md5; "" is any.
// It refuses with service.Stale where the copy has another one.
func (s *Service) RemoveGray(ctx context.Context, k Key, name, md5 string, by Author) error {
	_, err := s.o.Write(ctx, persistence.RemoveGray{ConfigKey: k, Writer: by.writer(), Name: name, CAS: md5})
	if errors.Is(err, persistence.ErrConflict) {
		return service.Errorf(service.Stale, "the rollout was modified by another request")
	}
	return absentIsFine(err)
}

// RemoveBeta removes the copy for the beta addresses.
func (s *Service) RemoveBeta(ctx context.Context, k Key, by Author) error {
	_, err := s.o.Write(ctx, persistence.RemoveGray{ConfigKey: k, Writer: by.writer(), Name: persistence.BetaName})
	return absentIsFine(err)
}

// Permit returns nil if a caller may access a config, else the error for the caller. It
// is for requests that do not name configs by their keys.
type Permit func(Key) error

// RemoveAll removes the configs with these ids, all or none. It ignores ids that do not
// exist.
func (s *Service) RemoveAll(ctx context.Context, ids []int64, by Author, may Permit) error {
	if len(ids) == 0 {
		return nil
	}
	keys, err := s.db.KeysByIDs(ctx, ids)
	if err != nil {
		return service.Stored(err)
	}
	for _, k := range keys {
		if err := may(k); err != nil {
			return err
		}
	}
	_, err = s.o.Write(ctx, persistence.RemoveConfigs{IDs: ids, Writer: by.writer(), Count: s.quotas(), Grays: true})
	return service.Stored(err)
}

func absentIsFine(err error) error {
	if errors.Is(err, persistence.ErrNotFound) {
		return nil
	}
	return service.Stored(err)
}
