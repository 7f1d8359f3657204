package mask

import (
	"bytes"
	"context"
	"strings"
	"sync"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// Viewer shows configs to one user. It masks their secrets unless the user has permission to reveal
// them.
type Viewer struct {
	masker     *Masker // nil for the default keywords
	alwaysMask bool    // if masking is enabled, mask secrets even if the user may reveal them
	forced     bool    // mask secrets even if masking is disabled
	isAllowed  func(auth.Resource, auth.Action) bool
	onReveal   func(secrets auth.Resource, paths []string) // called when secrets are revealed; may be nil
}

// Viewer returns the Viewer for a user whose permissions the isAllowed function checks. If
// alwaysMask is set, secrets are masked even if the user may reveal them. A nil Masker disables
// masking.
func (m *Masker) Viewer(isAllowed func(auth.Resource, auth.Action) bool, alwaysMask bool) Viewer {
	return Viewer{masker: m, alwaysMask: alwaysMask, isAllowed: isAllowed}
}

// Telling returns a copy of v that calls onReveal with the key paths whenever it reveals secrets.
func (v Viewer) Telling(onReveal func(secrets auth.Resource, paths []string)) Viewer {
	v.onReveal = onReveal
	return v
}

// Forced returns a copy of v that masks all secrets, even if masking is disabled.
func (v Viewer) Forced() Viewer {
	v.forced = true
	return v
}

// Masks reports whether masking is enabled, so that users need a permission to see secrets.
func (v Viewer) Masks() bool { return v.masker.Restricts() }

// MayReveal reports whether the user may see the secrets of a config.
func (v Viewer) MayReveal(k config.Key) bool { return v.isAllowed(config.Secrets(k), auth.Read) }

// Hides reports whether the config's secrets are masked for this user.
func (v Viewer) Hides(k config.Key) bool {
	return v.forced || (v.Masks() && (v.alwaysMask || !v.MayReveal(k)))
}

// Show returns a config's content, with its secrets masked if they are hidden from this user. If it
// reveals any secrets, it passes their key paths to the onReveal callback.
func (v Viewer) Show(k config.Key, content string) string {
	if content == "" || (!v.Masks() && !v.forced) {
		return content
	}
	t := v.Text(k, content)
	if v.Hides(k) {
		return t.Shown
	}
	if v.onReveal != nil && len(t.Places) > 0 {
		paths := make([]string, len(t.Places))
		for i, p := range t.Places {
			paths[i] = p.Path
		}
		v.onReveal(config.Secrets(k), paths)
	}
	return content
}

// ShowAny returns a config's content, with its secrets masked if they are hidden from this user. It
// returns nil for nil content.
func (v Viewer) ShowAny(k config.Key, content *string) *string {
	if content == nil {
		return nil
	}
	s := v.Show(k, *content)
	return &s
}

// Marked returns the masked text of after with NewToken for each secret that differs from before. It returns ""
// if secrets are not hidden from this user, or if none differs.
func (v Viewer) Marked(k config.Key, before, after string) string {
	if before == "" || before == after || !v.Hides(k) {
		return ""
	}
	t := v.Text(k, after)
	if marked := t.MarkChanges(v.Text(k, before)); marked != t.Shown {
		return marked
	}
	return ""
}

// Text masks content regardless of the user's permissions, and returns the locations of its
// secrets.
func (v Viewer) Text(k config.Key, content string) Text {
	return v.maskerOrDefault().Hide(k.DataID, content)
}

//nolint:gochecknoglobals // immutable, and expensive to compile
var defaultMasker = sync.OnceValue(func() *Masker {
	m, _ := New(DefaultKeys()) // the default keywords are valid
	return m
})

// SpansFor is like [Masker.SpansFor], regardless of the user's permissions.
func (v Viewer) SpansFor(name string) func(text string) [][2]int {
	return v.maskerOrDefault().SpansFor(name)
}

func (v Viewer) maskerOrDefault() *Masker {
	if v.masker == nil {
		return defaultMasker()
	}
	return v.masker
}

// ChangedValues compares two contents of a config as [keypaths.ChangedValues] does, and omits secret
// values for every user. The keys of a secret object can be secrets too, as in a map of tokens. If
// the object is masked for this user, the result therefore names only options and keywords.
func (v Viewer) ChangedValues(k config.Key, format, before, after string) *service.ValueChanges {
	return v.maskerOrDefault().keySecrets(k.DataID, v.Hides(k)).ChangedValues(format, before, after)
}

// Values returns the values of a config as [keypaths.Secrets.Values] does. Their labels contain no secret.
func (m *Masker) Values(name, format, text string) map[string]keypaths.Value {
	return m.keySecrets(name, true).Values(format, text)
}

func (m *Masker) keySecrets(name string, masked bool) keypaths.Secrets {
	shows := func(path, key, value string) (showName, showValue bool) {
		if !isWordName(key) {
			return false, false
		}
		option := m.isOption(path, value)
		return !masked || option || m.keyword.FindString(key) == key, option
	}
	return keypaths.Secrets{Spans: m.SpansFor(name), Shows: shows}
}

// Finds reports whether content contains the search text in a part that the user may see. A search
// must not reveal a secret.
func (v Viewer) Finds(k config.Key, content, text []byte) bool {
	return bytes.Contains(content, text) &&
		(!v.Masks() || v.MayReveal(k) || strings.Contains(v.masker.Hide(k.DataID, string(content)).Shown, string(text)))
}

// MayCopy returns nil if the user may copy a config, which requires read permission. If masking is
// enabled, a config with secrets also requires the permission to reveal them, because the user may
// be able to read the copy's secrets. The authorize function checks one permission.
func (v Viewer) MayCopy(ctx context.Context, configs *config.Service, k config.Key, authorize func(auth.Resource, auth.Action) error) error {
	if err := authorize(config.Resource(k), auth.Read); err != nil || !v.Masks() || v.MayReveal(k) {
		return err
	}
	c, err := configs.Text(ctx, k, "")
	if err != nil || c == nil || len(v.masker.Hide(k.DataID, string(c.Content)).Places) == 0 {
		return err
	}
	return authorize(config.Secrets(k), auth.Read)
}
