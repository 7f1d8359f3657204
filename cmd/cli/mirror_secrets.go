package cli

import (
	"slices"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// checkPlainSecrets fails if the mirror would replace the secrets on the branch with masks, and no flag asks
// for that. The branch may be someone's backup. A branch whose keys with secret names are masked is no
// backup, so its other secrets are only reported.
func (m *gitMirror) checkPlainSecrets() error {
	b := m.branch
	if m.secrets.masker == nil || m.c.isOn("masked") || b.tip == m.checkedTip {
		return nil
	}
	files := b.base
	if b.lastMirrorCommit == "" {
		files = b.files
	}
	var exposed secretList
	for _, name := range sortedKeys(files, fileTree{}) {
		places := m.secrets.masker.Unmasked(name, files[name])
		exposed.add(name, places)
		if slices.ContainsFunc(places, func(p mask.Place) bool { return p.Basis == mask.FromKey }) {
			return Usagef("the branch has secrets in plain text, for example in %s; add --secrets to keep committing them, "+
				"or --masked to replace them with masks", name)
		}
	}
	m.exposedSecrets = exposed.describe("Warning: these values are now masked, but earlier commits contain them, so rotate them")
	for _, line := range m.exposedSecrets {
		m.c.Notef("%s", line)
	}
	m.checkedTip = b.tip
	return nil
}

// keepsSecrets reports whether a file leaves all secrets to the server, so that a rotation cannot conflict
// with it.
func (m *gitMirror) keepsSecrets(name, file string) bool {
	return m.secrets.masker != nil && mask.Holds(file) && m.secrets.masker.IsMasked(name, file)
}

// hasContent reports whether a config, as the mirror has read it, differs from a file at most in its masked
// secrets and their quotes.
func (m *gitMirror) hasContent(x *client.Config, file string) bool {
	if x.Content == file || m.secrets.masker == nil {
		return x.Content == file
	}
	filled, _ := m.secrets.masker.Fill(x.Type, x.DataID, m.secrets.hide(x.DataID, file), x.Content) // empty after an error
	return filled != "" && filled == x.Content
}
