// Package rules reads, validates and edits the traffic rules of Sentinel, Dubbo and Spring Cloud
// Gateway. It has no storage of its own: each rule is stored in the config that its client reads.
package rules

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/textfile"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// Service provides typed access to the configs that hold rules. It is safe for concurrent use.
type Service struct {
	configs *config.Service
	catalog func() *Catalog

	mu        sync.Mutex       // guards the following field
	kindByMD5 map[string]*Kind // the kind of each scanned YAML config, by MD5; nil if it has no rules
}

// New returns a Service for the rules stored in configs.
func New(configs *config.Service) *Service {
	return &Service{configs: configs, catalog: sync.OnceValue(newCatalog), kindByMD5: map[string]*Kind{}}
}

// Catalog returns the kinds and presets.
func (s *Service) Catalog() *Catalog { return s.catalog() }

// Ref identifies a rule, and determines which secrets its reader may see.
type Ref struct {
	Key     config.Key
	Kind    string // if empty, it is inferred from the config's name or content
	Secrets mask.Viewer
}

// Rule is a config, parsed as rules of one kind.
type Rule struct {
	Kind       string    `json:"kind"`
	MD5        string    `json:"md5"` // config.ExpectAbsent if there is no config yet
	Content    string    `json:"content"`
	Value      any       `json:"value"`
	Problems   []Problem `json:"problems"`
	Unreadable string    `json:"unreadable,omitempty"` // the parse error message, in which case Value is nil

	kind            *Kind
	unmaskedContent string // Content without masking
}

// Get returns a rule. If its config does not exist, it returns the initial value of a new rule.
func (s *Service) Get(ctx context.Context, ref Ref) (*Rule, error) {
	row, err := s.configs.Detail(ctx, ref.Key)
	if err != nil {
		return nil, err
	}
	r := &Rule{MD5: config.ExpectAbsent, Problems: []Problem{}}
	if row != nil {
		r.MD5, r.unmaskedContent, r.Content = row.MD5, row.Content, ref.Secrets.Show(ref.Key, row.Content)
	}
	if r.kind, err = s.kindOf(ref, r.unmaskedContent); err != nil {
		return nil, err
	}
	r.Kind = r.kind.ID
	r.parse(r.kind.target(ref.Key.DataID))
	return r, nil
}

// parse decodes and validates r.Content. It sets Value and Problems, or Unreadable.
func (r *Rule) parse(target string) {
	switch v, problems, err := r.kind.decode(r.Content); {
	case err != nil:
		r.Unreadable = err.Error()
	case v == nil:
		r.Value, r.Problems = r.kind.initialValue(target), append(r.Problems, problems...)
	case !r.kind.Root.Type.accepts(v):
		r.Unreadable = "the content " + r.kind.Root.Type.mismatchMessage(v)
	default:
		r.Value, r.Problems = v, slices.Insert(validate(r.kind.Root, target, v), 0, problems...)
	}
}

func (s *Service) kindOf(ref Ref, content string) (*Kind, error) {
	c, id := s.catalog(), ref.Key.DataID
	if ref.Kind == "" {
		if k := cmp.Or(c.kindByDataID(id), c.kindByContent(content)); k != nil {
			return k, nil
		}
	}
	var known []string
	for _, k := range c.Kinds {
		switch {
		case k.ID != ref.Kind:
			known = append(known, k.ID)
		case k.Product == "Dubbo" && !strings.HasSuffix(id, k.Suffixes[0]): // only Dubbo requires a fixed data ID suffix
			return nil, service.Errorf(service.BadParam, "dataId must end in %s for Dubbo to read this kind of rule", k.Suffixes[0]).
				Because("suffix", "suffix", k.Suffixes[0]).At("dataId")
		default:
			return k, nil
		}
	}
	return nil, service.Errorf(service.BadParam, "kind must be one of %s", strings.Join(known, ", ")).
		Because("one_of", "values", strings.Join(known, ", ")).At("kind")
}

// Change is a new value for a rule, or a preset to apply to it.
type Change struct {
	Ref
	Value  any // from ParseValue: all rules of the config, or the inputs of the preset
	Preset string
	Expect string // the expected current MD5, config.ExpectAbsent or config.ExpectAny; empty means config.ExpectAny
}

// Draft is the rule that a change would publish; it is not a change request. If it has problems,
// its Content is empty.
type Draft struct {
	Rule
	Before string `json:"before"` // the current content, masked for the reader
}

// Preview returns the result of a change without publishing it. It operates on the masked content
// that the reader sees, so it cannot reveal a secret.
func (s *Service) Preview(ctx context.Context, c Change) (*Draft, error) {
	preset, err := s.resolvePreset(&c)
	if err != nil {
		return nil, err
	}
	r, err := s.Get(ctx, c.Ref)
	switch {
	case err != nil:
		return nil, err
	case c.Expect != "" && c.Expect != config.ExpectAny && c.Expect != r.MD5:
		return nil, &config.OvertakenError{}
	case r.Unreadable != "":
		return nil, notEditableError(errors.New(r.Unreadable))
	case c.Value == nil:
		return nil, service.Errorf(service.BadParam, "content must be a JSON array or object").Because("not_json").At("content")
	}
	d := &Draft{*r, r.Content}
	d.Content, d.Value = "", c.Value
	if preset != nil {
		d.Problems = validate(preset.Inputs, "", c.Value)
		if len(d.Problems) > 0 {
			return d, nil
		}
		if memberString(r.Value, "enabled") == "false" {
			return nil, service.Errorf(service.BadParam, "the rule is disabled, so the preset would have no effect; enable or delete the rule first").Keyed("rule_disabled")
		}
		if d.Value, err = preset.apply(r.Value, c.Value); err != nil {
			return nil, err
		}
		dropZeroWeights(d.Value)
	}
	d.Value = r.kind.Root.parser.normalize(r.kind.Root, r.kind.canonicalize(d.Value))
	if mask.Holds(fmt.Sprint(d.Value)) {
		return nil, service.Errorf(service.BadParam, "the rule still contains the placeholder %s for masked secrets; replace each placeholder with the real value", mask.Token).Keyed("masked")
	}
	d.Problems = validate(r.kind.Root, r.kind.target(c.Key.DataID), d.Value)
	if len(d.Problems) > 0 {
		return d, nil
	}
	if d.Content, err = r.kind.write(d.Before, d.Value); err != nil {
		return nil, notEditableError(err)
	}
	return d, nil
}

// resolvePreset returns the change's preset, or nil if it has none, and sets c.Kind to the preset's
// kind. It fails if the preset is unknown or belongs to a different kind than the rule.
func (s *Service) resolvePreset(c *Change) (p *Preset, err error) {
	all := s.catalog().Presets
	i := slices.IndexFunc(all, func(p *Preset) bool { return p.ID == c.Preset })
	if i < 0 {
		if c.Preset != "" {
			err = service.Errorf(service.BadParam, "there is no such preset; the endpoint rule/kinds lists the available presets").
				Because("not_a_choice").At("preset")
		}
		return nil, err
	}
	p = all[i]
	if named := s.catalog().kindByDataID(c.Key.DataID); c.Kind == "" && named != nil {
		c.Kind = named.ID
	}
	c.Kind = cmp.Or(c.Kind, p.Kind)
	if c.Kind != p.Kind {
		return nil, service.Errorf(service.BadParam, "preset %s applies only to rules of kind %s", p.ID, p.Kind).
			Because("preset_kind", "kind", p.Kind).At("dataId")
	}
	return p, nil
}

func notEditableError(cause error) error {
	return service.Errorf(service.BadParam, "cannot edit this config as rules: %v; edit it as a plain config instead", cause).
		Because("rules_not_editable", "cause", cause)
}

// Publish validates and applies a change. It always uses compare-and-set, so that it cannot
// overwrite a change made after it read the config.
func (s *Service) Publish(ctx context.Context, c Change, author config.Author) (*config.Published, error) {
	d, err := s.Preview(ctx, c)
	if err != nil {
		return nil, err
	}
	if len(d.Problems) > 0 {
		var messages []string
		for _, p := range d.Problems {
			messages = append(messages, cmp.Or(p.Path, "content")+" "+p.Message)
		}
		return nil, service.Errorf(service.BadParam, "%s", strings.Join(messages, "; ")).
			Because("rule_problems", "cause", strings.Join(messages, "; ")).At("content")
	}
	if d.unmaskedContent != d.Before {
		if d.Content, err = d.kind.write(d.unmaskedContent, d.Value); err != nil {
			return nil, notEditableError(errLayout) // the parser's error may quote a secret
		}
	}
	return s.configs.PublishExpecting(ctx, config.Publish{Key: c.Key, Content: d.Content, NewType: d.kind.Format, By: author}, d.MD5)
}

// Check returns up to three problems of a config that holds rules. syntaxErrors are the errors that
// the caller has already found in content. Check returns them unchanged for a config that holds no
// rules or is too large, and for YAML rules if there are any. For Sentinel's JSON, it replaces them
// with more specific errors.
func (s *Service) Check(k config.Key, content string, syntaxErrors []keypaths.Fault) []keypaths.Fault {
	return s.checkExcept(k, content, syntaxErrors, func(*Kind, Problem) bool { return false })
}

// CheckBlocking returns the syntax errors, or up to three rule problems, that prevent publishing a
// config. Unlike Check, it omits the problems that affect only Spring Cloud Alibaba, because
// Sentinel's own data source reads such rules correctly. It is a config.Checker.
func (s *Service) CheckBlocking(k config.Key, content string, syntaxErrors []keypaths.Fault) []keypaths.Fault {
	return s.checkExcept(k, content, syntaxErrors, func(kind *Kind, p Problem) bool {
		return kind.Format == formatJSON && (p.Key == "strictJSON" || p.Key == "null")
	})
}

// Warnings returns the problems of a config that holds rules, for the preview of a write.
func (s *Service) Warnings(k config.Key, content string) (all []service.Warning) {
	for _, f := range s.Check(k, content, nil) {
		all = append(all, service.Warning{Key: "rule_problem", Message: f.Cause, Params: map[string]string{"problem": f.Cause}})
	}
	return all
}

// checkExcept returns the syntax errors of a config, or else up to three problems of its rules. It
// omits the problems for which ignore returns true.
func (s *Service) checkExcept(k config.Key, content string, syntaxErrors []keypaths.Fault, ignore func(*Kind, Problem) bool) (faults []keypaths.Fault) {
	r := Rule{Content: content, kind: cmp.Or(s.catalog().kindByDataID(k.DataID), s.catalog().kindByContent(content))}
	if r.kind == nil || len(content) > MaxBytes || (len(syntaxErrors) > 0 && r.kind.Format != formatJSON) {
		return syntaxErrors
	}
	if r.kind.Format == formatJSON {
		_, err := textfile.JSON("", content)
		if f, ok := errors.AsType[textfile.Fault](err); ok && (len(syntaxErrors) == 0 || !strings.Contains(content, "<<<<<<< ")) {
			return []keypaths.Fault{{Line: f.Line, Cause: f.Cause}}
		} else if ok {
			return syntaxErrors // syntaxErrors already reports the merge conflict
		}
	}
	r.parse(r.kind.target(k.DataID))
	if r.Unreadable != "" && r.kind.Path == "" { // with a Path, the cause may lie outside the rules
		return []keypaths.Fault{{Cause: "invalid rules: " + r.Unreadable}}
	}
	r.Problems = slices.DeleteFunc(r.Problems, func(p Problem) bool { return ignore(r.kind, p) })
	for _, p := range r.Problems[:min(len(r.Problems), 3)] {
		faults = append(faults, keypaths.Fault{Line: r.kind.lineOf(content, p.Path), Cause: "invalid rules: " + strings.TrimSpace(p.Path+" "+p.Message)})
	}
	return faults
}

// Configs returns the service that stores the rules.
func (s *Service) Configs() *config.Service { return s.configs }

// Remove deletes the config of a rule. It fails for gateway routes, whose config may hold other
// application settings.
func (s *Service) Remove(ctx context.Context, ref Ref, expect string, author config.Author) error {
	r, err := s.Get(ctx, ref)
	if err != nil {
		return err
	}
	if r.kind.Path != "" {
		return service.Errorf(service.BadParam, "cannot delete gateway routes by deleting their config, which may hold other application settings; publish an empty route list instead").
			Because("routes_not_deletable")
	}
	return s.configs.RemoveExpecting(ctx, ref.Key, expect, author)
}
