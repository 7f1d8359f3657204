package config

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// Size limits of a ChangeSet.
const (
	MaxSteps        = 10000
	MaxChangeSetLen = 64 << 20 // bytes of JSON
)

// Step publishes or removes one config as part of a ChangeSet.
type Step struct {
	Group   string `json:"groupName"`
	DataID  string `json:"dataId"`
	Expect  string `json:"expect"` // the expected current MD5, ExpectAbsent or ExpectAny
	Content string `json:"content,omitempty"`
	Type    string `json:"type,omitempty"` // the type to use if the config is new
	Remove  bool   `json:"remove,omitempty"`
}

// ChangeSet is an apply request: the desired content of several configs in one namespace.
// [Applier.Apply] turns it into a [Set].
type ChangeSet struct {
	Tenant string
	Steps  []Step
	By     Author

	Unchecked bool         // skip content validation
	Resolver  StepResolver `json:"-"` // may be nil
}

// StepResolver completes the steps of one ChangeSet from the current configs.
type StepResolver interface {
	// Resolve may change the content and the precondition of a step. current is nil for a new config.
	Resolve(ctx context.Context, k Key, step *Step, current *Row) error
	// Finish is called after the last step, and may add extras to the set. An error cancels the set.
	Finish(set *Set) error
}

func (c *ChangeSet) key(s *Step) Key { return Key{Tenant: c.Tenant, Group: s.Group, DataID: s.DataID} }

func (c *ChangeSet) toPublish(s *Step) Publish {
	p := Publish{Key: c.key(s), Content: s.Content, NewType: validType(s.Type), Absent: s.Expect == ExpectAbsent, By: c.By}
	if !p.Absent && s.Expect != ExpectAny {
		p.CASMD5, p.Present = s.Expect, true
	}
	return p
}

// Apply validates all steps and applies them in change sets of bounded size. If any step fails
// validation, nothing is written.
func (a *Applier) Apply(ctx context.Context, c *ChangeSet, authorize Permit) (*Applied, error) {
	if err := a.checkRequest(ctx, c, authorize); err != nil {
		return nil, err
	}
	set := a.s.NewSet("apply", c.Tenant, c.By)
	set.Lock = WholeNamespace
	keys := make([]Key, len(c.Steps))
	for i := range c.Steps {
		keys[i] = c.key(&c.Steps[i])
	}
	ctx = a.s.ReadAhead(ctx, keys)
	job := JobOf(ctx)
	job.Expect(len(keys))
	var faults []string
	for i := range c.Steps {
		s, file := &c.Steps[i], c.Steps[i].Content
		current, err := a.checkStep(ctx, c, s)
		if err == nil && c.Resolver != nil {
			if err := c.Resolver.Resolve(ctx, c.key(s), s, current); err != nil {
				return nil, err
			}
		}
		if err == nil {
			err = a.writeStep(set.Plan(ctx), c, s)
		}
		if err != nil {
			return nil, service.Wrap(service.CodeOf(err), err, fmt.Sprintf("%s/%s: %s; nothing was written", s.Group, s.DataID, service.Text(err)))
		}
		if !s.Remove && !c.Unchecked && len(faults) < maxContentErrors {
			faults = append(faults, a.s.fileErrors(c.key(s), cmp.Or(s.Type, textutil.Deref(cmp.Or(current, &Row{}).Type)), file, s.Content)...)
		}
		job.CountChecked()
	}
	if c.Resolver != nil {
		if err := c.Resolver.Finish(set); err != nil {
			return nil, err
		}
	}
	if len(faults) > 0 {
		return nil, service.Errorf(service.BadParam, "%s; nothing was written; fix the content or skip validation", strings.Join(faults, "; ")).Keyed("invalid_content")
	}
	return set.ApplyInParts(ctx)
}

// WholeNamespace is the Lock of a Set that updates a namespace as a whole. Only one such set runs
// per namespace at a time.
const WholeNamespace = "namespace"

// Check validates all steps of c as a dry run, and writes nothing. It returns the validation errors
// that Apply would return, but does not require approval.
func (a *Applier) Check(ctx context.Context, c *ChangeSet, authorize Permit) (*Applied, error) {
	ctx, _ = service.WithPlan(ctx, service.ForProposal, a.s.NewDryRunSet(func(context.Context, *Write) error { return nil }))
	return a.Apply(ctx, c, authorize)
}

func (a *Applier) writeStep(ctx context.Context, c *ChangeSet, s *Step) error {
	if s.Remove {
		return a.s.RemoveExpecting(ctx, c.key(s), s.Expect, c.By)
	}
	return a.s.Publish(ctx, c.toPublish(s))
}

// checkRequest validates the number of steps, their keys, permissions and approvals, and that the
// namespace exists.
func (a *Applier) checkRequest(ctx context.Context, c *ChangeSet, authorize Permit) error {
	if len(c.Steps) == 0 || len(c.Steps) > MaxSteps {
		return badParamf("a change set must contain 1 to %d changes, got %d", MaxSteps, len(c.Steps)).Because("select_some", "limit", MaxSteps)
	}
	seen := map[Key]bool{}
	for i := range c.Steps {
		k := c.key(&c.Steps[i])
		if err := cmp.Or(a.s.CheckKey(k), authorize(k), a.s.o.checkGate(ctx, k)); err != nil {
			return err
		}
		if seen[k] {
			return badParamf("config %s/%s appears more than once in the change set", k.Group, k.DataID).Because("selected_twice", "name", k.Group+"/"+k.DataID)
		}
		seen[k] = true
	}
	err := cmp.Or(a.j.Store.Current(ctx), a.s.checkNamespaceInUse(ctx, c.Tenant))
	if errors.Is(err, ErrNoNamespace) {
		return service.Errorf(service.NamespaceMissing, "namespace %s does not exist; create it first", c.Tenant).Because("namespace_missing")
	}
	return err
}

// checkNamespaceInUse returns ErrNoNamespace for a namespace that was never created, and has neither configs
// nor services.
func (s *Service) checkNamespaceInUse(ctx context.Context, tenant string) error {
	missing := s.checkNamespaceExists(ctx, tenant)
	if !errors.Is(missing, ErrNoNamespace) {
		return missing
	}
	if s.o.CountServices != nil && s.o.CountServices(tenant) > 0 {
		return nil
	}
	if n, err := s.db.CountOf(ctx, tenant); n > 0 || err != nil {
		return service.Stored(err)
	}
	return missing
}

// checkStep verifies a step's precondition, and returns the config, or nil if it does not exist. It
// rejects a publish to a config that uses client-side encryption.
func (a *Applier) checkStep(ctx context.Context, c *ChangeSet, s *Step) (*Row, error) {
	current, err := a.s.Detail(ctx, c.key(s))
	switch {
	case err != nil:
	case current == nil && (s.Remove || (s.Expect != ExpectAbsent && s.Expect != ExpectAny)):
		err = &OvertakenError{}
	case current == nil:
	case current.MD5 != s.Expect && s.Expect != ExpectAny:
		err = &OvertakenError{}
	case !s.Remove && current.EncryptedDataKey != "":
		err = badParamf("the config uses client-side encryption; publish it with the client that encrypted it").Because("client_encrypted")
	}
	return current, err
}

// readChangeSet plans the remaining steps of a ChangeSet that release 66254ba left in its journal.
func (a *Applier) readChangeSet(ctx context.Context, body []byte) (*Set, error) {
	var c ChangeSet
	if err := json.Unmarshal(body, &c); err != nil {
		return nil, err
	}
	set := a.s.NewSet("apply", c.Tenant, c.By)
	for i := range c.Steps {
		if err := a.writeStep(set.Plan(ctx), &c, &c.Steps[i]); Transient(err) {
			return nil, err
		}
	}
	return set, nil
}

// maxContentErrors limits the content errors that one error message lists.
const maxContentErrors = 10

// Checker validates config content. It receives the errors found so far and returns the updated
// list. It may remove errors if the config's client accepts more than the format allows.
type Checker func(k Key, content string, found []keypaths.Fault) []keypaths.Fault

// CheckContent registers an additional content check for change sets. Call it before the node
// serves requests.
func (s *Service) CheckContent(check Checker) { s.checkers = append(s.checkers, check) }

// contentErrors returns the errors that would prevent a client from parsing content, each formatted
// as FILE:LINE: CAUSE.
func (s *Service) contentErrors(k Key, typ, content string) (texts []string) {
	key := textutil.NewMemoKey(k.Tenant, k.Group, k.DataID, typ, content)
	if _, isValid := s.valid.Get(key); isValid {
		return nil
	}
	found := keypaths.Check(typ, k.DataID, content)
	for _, check := range s.checkers {
		found = check(k, content, found)
	}
	if len(found) == 0 {
		s.valid.Put(key, struct{}{}, 0)
	}
	for _, f := range found[:min(len(found), maxContentErrors)] {
		texts = append(texts, fmt.Sprintf("%s/%s:%d: %s", k.Group, k.DataID, max(f.Line, 1), f.Cause))
	}
	return texts
}

// fileErrors is like contentErrors for the content that a file resolves to. An error can quote the text, so
// it describes only the file, which lacks the secrets that the resolver has added.
func (s *Service) fileErrors(k Key, typ, file, content string) []string {
	texts := s.contentErrors(k, typ, content)
	if len(texts) == 0 || file == content {
		return texts
	}
	if inFile := s.contentErrors(k, typ, file); len(inFile) > 0 {
		return inFile
	}
	return []string{k.Group + "/" + k.DataID + ": the content is invalid once its masks are replaced, so check the secrets on the server"}
}

// Readable reports whether content passes the validation that change sets apply.
func (s *Service) Readable(k Key, typ, content string) bool {
	return len(s.contentErrors(k, typ, content)) == 0
}
