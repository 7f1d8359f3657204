package config

import (
	"cmp"
	"context"
	"errors"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
)

// Author identifies who makes a write, and why.
type Author struct {
	User string // "" if unknown
	IP   string
	Note string // the reason for the change; optional

	Message string // the reason from the changeMessage parameter of Nacos 3.3; ignored if Note is set

	Draft, Approver string // the change request ID and its approver, for an approved change
}

// The history stores an approval as a message together with a note. An ordinary request can store
// only a message or a note, so it cannot forge an approval.
const (
	approvalIDPrefix  = "draft "
	approverSeparator = ", approved by "
)

func (a Author) writer() persistence.Writer {
	w := persistence.Writer{SrcIP: a.IP, Time: time.Now(), Note: a.Note, Message: a.Message}
	switch {
	case a.Approver != "":
		w.Message = approvalIDPrefix + a.Draft + approverSeparator + a.Approver
		w.Note = strings.TrimSpace(a.Note + " (" + w.Message + ")")
	case a.Note != "":
		w.Message = ""
	}
	if a.User != "" {
		w.SrcUser = &a.User
	}
	return w
}

// Publish is a request to write a config. A nil metadata field retains its stored value, unless
// Whole is set.
type Publish struct {
	Key          Key
	Content      string
	Tag          string // if not blank, write the canary version for this client tag
	BetaIPs      string // if not blank, write the beta version for these addresses; overrides Tag
	AppName      *string
	Tags         *string // comma-separated config tags
	Type         *string
	Desc         *string
	Use          *string
	Effect       *string
	Schema       *string
	NewType      string // the type of a new config if Type is nil; defaults to text
	ExactType    bool   // Type comes from stored data, and is stored even if it is not a known type
	ExactTags    bool   // Tags come from stored data, and are stored without trimming
	Whole        bool   // full replacement: clear nil fields instead of retaining their values
	EncryptedKey string // the wrapped data key if the client encrypted the content
	CASMD5       string // if set, the required current MD5; zeros also allow creation
	BaseMD5      string // if set, the MD5 that the main version must have when PublishExpecting writes a canary version
	Absent       bool   // create only: fail with service.Conflict if the config exists
	Present      bool   // update only: fail with service.Stale if the config does not exist
	By           Author // the author
}

// Publish writes a new version of a config. When it succeeds, outside a dry run or a planned change
// set, the version is readable on this node and any affected listeners are being notified.
func (s *Service) Publish(ctx context.Context, p Publish) error {
	s.countPublish(ctx)
	if !p.ExactTags {
		p.Tags = cleanTags(p.Tags)
	}
	if err := p.check(s); err != nil {
		return err
	}
	if p.Type != nil && !p.ExactType && !knownTypes[*p.Type] {
		if c := s.Copy(p.Key, ""); c == nil || c.Type == "" || c.Type != *p.Type { // an edit keeps an inherited type
			p.Type = new(defaultType)
		}
	}
	if !isBlank(p.BetaIPs) {
		return s.publishGray(ctx, p, persistence.BetaName, persistence.BetaRule(p.BetaIPs))
	}
	if !isBlank(p.Tag) {
		tag := strings.TrimSpace(p.Tag)
		return s.publishGray(ctx, p, persistence.TagPrefix+tag, persistence.TagRule(tag))
	}
	return s.publishMain(ctx, p, p.Absent)
}

// publishMain writes the main version. With insertOnly, it returns service.Conflict if the config
// exists.
func (s *Service) publishMain(ctx context.Context, p Publish, insertOnly bool) error {
	if err := s.checkQuotas(ctx, p); err != nil {
		return err
	}
	_, err := s.write(ctx, persistence.PublishConfig{
		ConfigKey: p.Key, Writer: p.By.writer(),
		Content: p.Content, MD5: Digest(p.Content), EncryptedDataKey: p.EncryptedKey,
		AppName: p.AppName, Tags: p.Tags, Type: p.Type, Desc: p.Desc, Use: p.Use, Effect: p.Effect, Schema: p.Schema,
		CAS: p.CASMD5, InsertOnly: insertOnly, UpdateOnly: p.Present || expectsContent(p.CASMD5), Count: s.usageQuotas(),
		Keep: !p.Whole, NewType: p.newType(),
	})
	switch {
	case errors.Is(err, persistence.ErrConflict):
		return service.Errorf(service.Stale, "Cas publish fail, server md5 may have changed.").Because("changed")
	case errors.Is(err, persistence.ErrExists):
		return service.Errorf(service.Conflict, "config already exist").Because("config_exists").At("dataId")
	}
	return service.Stored(err)
}

// write checks op against the approval gate, and then adds it to the plan of ctx or commits it. All of the
// service's changes use it.
func (s *Service) write(ctx context.Context, op persistence.Op) (persistence.Result, error) {
	if isMaintenance(op) {
		return s.o.Store.Write(ctx, op)
	}
	if err := s.checkOp(ctx, op); err != nil {
		return persistence.Result{}, err
	}
	if recorder := service.PlanOf(ctx).Configs(); recorder != nil {
		return persistence.Result{}, recorder.Record(ctx, op)
	}
	return s.o.Store.Write(ctx, op)
}

func (s *Service) countPublish(ctx context.Context) {
	if !service.PlanOf(ctx).IsPreview() {
		s.publishes.Add(1)
	}
}

// PublishGray writes a canary version with a name and a rule of the caller's choice.
func (s *Service) PublishGray(ctx context.Context, p Publish, name string, rule GrayRule) error {
	s.countPublish(ctx)
	if err := cmp.Or(p.check(s), checkGray(name, rule)); err != nil {
		return err
	}
	return s.publishGray(ctx, p, name, rule)
}

// Describe updates the description and the tags of a config; a nil argument leaves that value
// unchanged. It creates no history row and notifies no listeners. It returns service.NotFound if
// the config does not exist.
func (s *Service) Describe(ctx context.Context, k Key, desc, tags *string) error {
	tags = cleanTags(tags)
	if err := cmp.Or(s.CheckKey(k), (&Publish{Desc: desc, Tags: tags}).CheckAbout()); err != nil {
		return err
	}
	_, err := s.write(ctx, persistence.UpdateMetadata{ConfigKey: k, Desc: desc, Tags: tags})
	if errors.Is(err, persistence.ErrNotFound) {
		return service.Errorf(service.NotFound, "config not found; publish it first").Because("missing")
	}
	return service.Stored(err)
}

// CheckNamed validates only the key and the content of a publish. Some protocols report these
// errors differently from the other errors of Publish.
func (s *Service) CheckNamed(k Key, content string) error {
	return s.checkKeyAndContent(k, content)
}

// Digest returns the hex MD5 of s, which clients use to identify a config version.
func Digest(s string) string { return textutil.MD5(s) }

// expectsContent reports whether the MD5 of a compare-and-set requires an existing config. Clients
// send zeros, or the MD5 of the empty string, to create a config. Canary versions skip this check,
// because the Nacos console creates them with the main version's MD5.
func expectsContent(md5 string) bool {
	return strings.Trim(md5, "0 ") != "" && !strings.EqualFold(md5, Digest(""))
}

func (s *Service) publishGray(ctx context.Context, p Publish, name string, rule persistence.GrayRule) error {
	app, err := s.grayAppName(ctx, p, name)
	if err != nil {
		return err
	}
	_, err = s.write(ctx, persistence.PublishGray{
		ConfigKey: p.Key, Writer: p.By.writer(),
		Name: name, Rule: rule, Content: p.Content, MD5: Digest(p.Content), EncryptedDataKey: p.EncryptedKey,
		AppName: app, CAS: p.CASMD5, InsertOnly: p.Absent, UpdateOnly: p.Present, Max: s.o.MaxGray,
	})
	switch {
	case errors.Is(err, persistence.ErrConflict):
		return service.Errorf(service.Stale, "Cas publish gray config fail, server md5 may have changed.").Because("changed")
	case errors.Is(err, persistence.ErrExists):
		return service.Errorf(service.Conflict, "the rollout already exists").Because("rollout_exists")
	case errors.Is(err, persistence.ErrTooMany):
		return service.Errorf(service.GrayFull, "gray config version is over max count :%d", s.o.MaxGray).Because("too_many_rollouts", "limit", s.o.MaxGray)
	}
	return service.Stored(err)
}

// newType returns the type to store if the config is new and p.Type is nil.
func (p *Publish) newType() string {
	if p.Whole {
		return ""
	}
	return cmp.Or(p.NewType, defaultType)
}

// grayAppName returns the application name to store with a canary version: p.AppName if set, or
// else the version's current value.
func (s *Service) grayAppName(ctx context.Context, p Publish, name string) (string, error) {
	if p.AppName != nil {
		return *p.AppName, nil
	}
	g, err := s.Gray(ctx, p.Key, name)
	if err != nil || g == nil {
		return "", err
	}
	return g.AppName, nil
}

// usageQuotas returns the quotas for ops that update the usage counters, or nil if usage is not
// counted.
func (s *Service) usageQuotas() *persistence.Quotas {
	if !s.o.CountUsage {
		return nil
	}
	return &s.o.Quotas
}

// Remove removes a config and its canary versions or, if tag is not blank, only the canary version
// for that tag. As in Nacos, tag may also be the stored name of a beta or tag version. Removing a
// missing config is not an error.
func (s *Service) Remove(ctx context.Context, k Key, tag string, author Author) error {
	if err := s.CheckKey(k); err != nil {
		return err
	}
	if isBlank(tag) {
		return s.RemoveExactly(ctx, k, "", author)
	}
	tag = strings.TrimSpace(tag)
	names := []string{persistence.TagPrefix + tag}
	if tag == persistence.BetaName || strings.HasPrefix(tag, persistence.TagPrefix) {
		names = []string{tag, persistence.TagPrefix + tag}
	}
	for _, name := range names {
		_, err := s.write(ctx, persistence.RemoveGray{ConfigKey: k, Writer: author.writer(), Name: name})
		if !errors.Is(err, persistence.ErrNotFound) {
			return service.Stored(err)
		}
	}
	return nil
}

// RemoveExactly removes a config and its canary versions if the main version's MD5 equals md5, and
// returns service.Stale otherwise. An empty md5 removes the config unconditionally.
func (s *Service) RemoveExactly(ctx context.Context, k Key, md5 string, author Author) error {
	if err := s.CheckKey(k); err != nil {
		return err
	}
	return s.remove(ctx, k, md5, author)
}

// remove is RemoveExactly without the validation of the key.
func (s *Service) remove(ctx context.Context, k Key, md5 string, author Author) error {
	_, err := s.write(ctx, persistence.RemoveConfig{ConfigKey: k, Writer: author.writer(), Count: s.usageQuotas(), CAS: md5, Grays: true})
	if errors.Is(err, persistence.ErrConflict) || (md5 != "" && errors.Is(err, persistence.ErrNotFound)) {
		return service.Errorf(service.Stale, "modified or deleted by another request").Because("changed")
	}
	if errors.Is(err, persistence.ErrNotFound) {
		return s.removeGrays(ctx, k, author)
	}
	return service.Stored(err)
}

// removeGrays removes the canary versions of a config that has no main version. It uses separate
// ops, because RemoveConfig must have the same effect on the nodes of earlier releases.
func (s *Service) removeGrays(ctx context.Context, k Key, author Author) error {
	if err := s.CatchUp(ctx); err != nil { // another node may have just published a canary version
		return err
	}
	grays, err := s.db.GraysOf(ctx, k)
	if err != nil {
		return service.Stored(err)
	}
	for i := range grays {
		if err := s.RemoveGray(ctx, k, grays[i].Name, "", author); err != nil {
			return err
		}
	}
	return nil
}

// RemoveGray removes the named canary version. It returns service.Stale if md5 is not empty and
// differs from the version's MD5. A version that is not found is not an error.
func (s *Service) RemoveGray(ctx context.Context, k Key, name, md5 string, author Author) error {
	_, err := s.write(ctx, persistence.RemoveGray{ConfigKey: k, Writer: author.writer(), Name: name, CAS: md5})
	if errors.Is(err, persistence.ErrConflict) {
		return service.Errorf(service.Stale, "the rollout was modified by another request").Because("changed")
	}
	return ignoreNotFound(err)
}

// RemoveBeta removes the beta version of a config, if it exists.
func (s *Service) RemoveBeta(ctx context.Context, k Key, author Author) error {
	_, err := s.write(ctx, persistence.RemoveGray{ConfigKey: k, Writer: author.writer(), Name: persistence.BetaName})
	return ignoreNotFound(err)
}

// Permit authorizes access to a config, and returns nil if it is allowed. It is for requests whose
// config keys are not known in advance.
type Permit func(Key) error

func ignoreNotFound(err error) error {
	if errors.Is(err, persistence.ErrNotFound) {
		return nil
	}
	return service.Stored(err)
}
