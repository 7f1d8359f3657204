package mask

import (
	"bytes"
	"context"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
)

// Viewer shows configs to one user: without their secrets, unless the user may see them.
type Viewer struct {
	masker *Masker // nil: nothing is hidden
	hide   bool    // the user may see secrets only when they ask for them
	allows func(auth.Resource, auth.Action) bool
	tell   func(secrets auth.Resource, paths []string) // may be nil
}

// Viewer returns the viewer for a user, whose permissions allows knows. With hide, secrets
// that the user may see are hidden too. m may be nil: then nothing is hidden.
func (m *Masker) Viewer(allows func(auth.Resource, auth.Action) bool, hide bool) Viewer {
	return Viewer{masker: m, hide: hide, allows: allows}
}

// Telling returns a viewer that calls tell whenever it shows secrets, with their paths.
func (v Viewer) Telling(tell func(secrets auth.Resource, paths []string)) Viewer {
	v.tell = tell
	return v
}

// Masks reports whether secrets are hidden at all.
func (v Viewer) Masks() bool { return v.masker != nil }

// MayReveal reports whether the user may see the secrets of a config.
func (v Viewer) MayReveal(k config.Key) bool { return v.allows(config.Secrets(k), auth.Read) }

// Hides reports whether the user gets a config without its secrets.
func (v Viewer) Hides(k config.Key) bool { return v.masker != nil && (v.hide || !v.MayReveal(k)) }

// Show returns the content of a config as the user may see it.
func (v Viewer) Show(k config.Key, content string) string {
	if content == "" || v.masker == nil {
		return content
	}
	t := v.masker.Hide(content)
	if v.Hides(k) {
		return t.Shown
	}
	if v.tell != nil && len(t.Places) > 0 {
		paths := make([]string, len(t.Places))
		for i, p := range t.Places {
			paths[i] = p.Path
		}
		v.tell(config.Secrets(k), paths)
	}
	return content
}

// ShowAny is Show for content that may be nil.
func (v Viewer) ShowAny(k config.Key, content *string) *string {
	if content == nil {
		return nil
	}
	s := v.Show(k, *content)
	return &s
}

// Text returns the content of a config with its secrets hidden, and where they are.
func (v Viewer) Text(content string) Text { return v.masker.Hide(content) }

// Finds reports whether a config has a text that the user searches for, as far as they may
// see it: a search must not reveal a secret.
func (v Viewer) Finds(k config.Key, content, text []byte) bool {
	return bytes.Contains(content, text) &&
		(v.masker == nil || v.MayReveal(k) || strings.Contains(v.masker.Hide(string(content)).Shown, string(text)))
}

// MayCopy returns nil if the user may copy a config. If it has secrets they must be allowed
// to see them, as they may see those of the copy. ask decides, and returns the refusal.
func (v Viewer) MayCopy(ctx context.Context, configs *config.Service, k config.Key, ask func(auth.Resource, auth.Action) error) error {
	if err := ask(config.Resource(k), auth.Read); err != nil || v.masker == nil || v.MayReveal(k) {
		return err
	}
	c, err := configs.Text(ctx, k, "")
	if err != nil || c == nil || len(v.masker.Hide(string(c.Content)).Places) == 0 {
		return err
	}
	return ask(config.Secrets(k), auth.Read)
}
