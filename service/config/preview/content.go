package preview

import (
	"cmp"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/changerequest"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/config/mask"
	"github.com/pharos-registry/pharos/service/config/merge"
)

// describeContent adds the changed values and the content warnings to an effect of c, and then
// removes whatever the actor may not see. The secrets argument is that of maskEffect.
func (s *Service) describeContent(actor changerequest.Actor, c *configChange, e *service.Effect, secrets []string) {
	if c.omitted || !actor.Viewer.Allows(config.Resource(c.key), auth.Read) {
		e.Before, e.After, e.Attributes, e.Truncated = nil, nil, nil, true
		return
	}
	before, after := textutil.Deref(e.Before), textutil.Deref(e.After)
	maskEffect(actor.Secrets, c.key, e, secrets)
	if after == "" {
		if e.Action == "delete" && e.Part == "" {
			e.Warnings = append(e.Warnings, s.deletionWarnings(c)...)
		}
		return
	}
	// A warning can quote the content, which is safe only if the content has no masked secrets.
	quotable := after == *e.After
	oldType := cmp.Or(c.before[""].Attributes.Type, e.Type)
	contentChanged := before != after
	if !c.isEncrypted() && (contentChanged || oldType != e.Type) {
		e.Warnings = append(e.Warnings, s.syntaxWarnings(c.key, e.Type, after, quotable)...)
		format := keypaths.Format(e.Type, c.key.DataID)
		e.Warnings = append(e.Warnings, formatWarnings(format, after)...)
		// Values are compared only if the old content has the same format, or an unknown format.
		if e.Before != nil && contentChanged && format == cmp.Or(keypaths.Format(oldType, c.key.DataID), format) {
			e.Values = actor.Secrets.ChangedValues(c.key, format, before, after)
			concealValues(e.Values, secrets)
		}
	}
	if s.o.ContentWarnings != nil && quotable {
		e.Warnings = append(e.Warnings, s.o.ContentWarnings(c.key, after)...)
	}
}

// isEncrypted reports whether a client encrypted any of the changed versions.
func (c *configChange) isEncrypted() bool {
	return slices.ContainsFunc(c.changes, func(x *changerequest.Change) bool {
		return merge.Encrypted(c.key.DataID, x.Before.Mergeable(), x.After.Mergeable())
	})
}

// deletionWarnings returns a warning if a restore would not return all attributes of a config.
func (s *Service) deletionWarnings(c *configChange) []service.Warning {
	a := c.before[""].Attributes
	typ, isGuess := s.o.Configs.RestoredType(c.key)
	a.Type = strings.ToLower(cmp.Or(a.Type, typ))
	restored := changerequest.Attributes{Type: typ, App: a.App, DataKey: a.DataKey} // if the history does not record attributes
	if !isGuess || a == restored {
		return nil
	}
	return []service.Warning{{
		Key: "attributes_not_restorable", Params: map[string]string{"type": typ, "tags": a.Tags},
		Message: "a restore will not bring back the tags or the description, and will set the type to " + typ + ", because the history table predates Nacos 2.5",
	}}
}

// syntaxWarnings returns a warning if clients cannot parse the content.
func (s *Service) syntaxWarnings(k config.Key, typ, content string, quotable bool) []service.Warning {
	if s.o.Configs.Readable(k, typ, content) { // some clients accept more than the format allows
		return nil
	}
	faults := keypaths.Check(typ, k.DataID, content)
	if len(faults) == 0 {
		return nil
	}
	line, problem := strconv.Itoa(max(faults[0].Line, 1)), "invalid syntax"
	if quotable {
		problem = faults[0].Cause
	}
	return []service.Warning{{
		Key: "invalid_syntax", Params: map[string]string{"line": line, "problem": problem},
		Message: "clients may fail to read this content: line " + line + ": " + problem,
	}}
}

// formatWarnings returns a warning if valid YAML has a tagged scalar, which Spring cannot load.
func formatWarnings(format, content string) (all []service.Warning) {
	if format != "yaml" {
		return nil
	}
	for _, f := range keypaths.Warnings(format, "", content) {
		all = append(all, service.Warning{Key: "tagged_scalar", Params: map[string]string{"line": strconv.Itoa(f.Line)}, Message: f.Cause})
	}
	return all
}

// concealValues drops all values if the write replaces a secret. Each changed value then contains
// that secret, possibly encoded.
func concealValues(values *service.ValueChanges, secrets []string) {
	if values == nil {
		return
	}
	for _, secret := range secrets {
		for i := range values.Keys {
			v := &values.Keys[i]
			v.Before, v.After, v.Secret = "", "", true
			if secret != "" {
				v.Key, v.Profile = strings.ReplaceAll(v.Key, secret, "…"), strings.ReplaceAll(v.Profile, secret, "…")
			}
		}
	}
}

// maskEffect hides the secrets in e if the viewer may not see them. If the secrets argument is not
// empty, it holds one secret's old and new value, which are then hidden even where no key marks
// them as secret.
func maskEffect(viewer mask.Viewer, k config.Key, e *service.Effect, secrets []string) {
	if !viewer.Hides(k) { // ShowAny records in the audit log that the actor saw the secrets
		e.Before, e.After = viewer.ShowAny(k, e.Before), viewer.ShowAny(k, e.After)
		return
	}
	before, after := viewer.Text(k, textutil.Deref(e.Before)), viewer.Text(k, textutil.Deref(e.After))
	e.SecretsDiffer = !slices.EqualFunc(before.Places, after.Places, func(x, y mask.Place) bool { return x.Value == y.Value })
	if e.Before != nil {
		after.Shown = after.MarkChanges(before)
	}
	for i, secret := range secrets {
		token := mask.Token
		if i > 0 { // the new value
			token = mask.NewToken
		}
		if secret != "" {
			before.Shown, after.Shown = hideValue(before.Shown, secret, token), hideValue(after.Shown, secret, token)
		}
	}
	if e.Before != nil {
		e.Before = &before.Shown
	}
	if e.After != nil {
		e.After = &after.Shown
	}
}

// hideValue replaces each occurrence of value in masked content by token, and leaves existing tokens intact.
func hideValue(content, value, token string) string {
	return strings.NewReplacer(mask.NewToken, mask.NewToken, mask.Token, mask.Token, value, token).Replace(content)
}
