package apply

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/keypaths"
	"github.com/pharos-registry/pharos/service/config/mask"
)

// Limits on the description of conflicts.
const (
	maxListedConfigs    = 10
	maxListedKeys       = 5
	maxSearchedVersions = 20
)

// maxSearchedSecrets limits the lines that keepsText considers as new secrets.
const maxSearchedSecrets = 100

// comparison holds the texts of one config. A text is empty if the config is absent.
type comparison struct {
	key            config.Key
	kind           string
	last           *record // nil if no apply has recorded the config
	current        string
	file, resolved string // before and after its masks are replaced
}

// values returns nil if the text cannot be parsed into keys, or is absent.
func (s *Service) values(c *comparison, text string) map[string]keypaths.Value {
	if text == "" {
		return nil
	}
	return s.masker.Values(c.key.DataID, keypaths.Format(c.kind, c.key.DataID), text)
}

// conflictingKeys returns the labels, by key, of the values that differ on the server from both the record and
// the file. A change of only a secret is no conflict where the file has a mask, which keeps that secret.
// Without a record, every value that the file does not keep conflicts.
func (s *Service) conflictingKeys(c *comparison) map[string]string {
	last := cmp.Or(c.last, &record{MD5: config.Digest(""), Keyed: true})
	if c.current == c.resolved || config.Digest(c.current) == last.MD5 {
		return nil
	}
	recorded, hidden := last.digests(), s.masker.Hide(c.key.DataID, c.current).Shown
	server, wanted := s.values(c, c.current), s.values(c, c.resolved)
	if c.resolved == "" {
		wanted = map[string]keypaths.Value{}
	}
	if !last.Keyed || server == nil || wanted == nil {
		if s.keepsText(c, recorded, hidden) {
			return nil
		}
		return map[string]string{wholeText: "the content"}
	}
	conflicts, file, masked := map[string]string{}, s.values(c, c.file), s.values(c, hidden)
	for key, v := range server {
		onlySecretChanged := mask.Holds(file[key].Text) && recorded[valueDigest(key, masked[key].Text)]
		if v.Text != wanted[key].Text && !recorded[valueDigest(key, v.Text)] && !onlySecretChanged {
			conflicts[key] = v.Label
		}
	}
	for key, v := range wanted {
		if _, exists := server[key]; !exists && recorded[keyDigest(key)] {
			conflicts[key] = v.Label
		}
	}
	return conflicts
}

// keepsText reports whether the file loses no change of a config that has no keys to compare. hidden is the
// masked current content.
func (s *Service) keepsText(c *comparison, recorded map[string]bool, hidden string) bool {
	if c.last == nil {
		return containsLines(c.resolved, c.current)
	}
	if !mask.Holds(c.file) || !s.masker.IsMasked(c.key.DataID, c.file) {
		return false
	}
	at, tried := 0, 0
	for line := range strings.Lines(hidden) { // the server may have added one line with a secret, which the file masks
		if tried < maxSearchedSecrets && mask.Holds(line) && containsLines(c.file, line) {
			if rest := hidden[:at] + hidden[at+len(line):]; recorded[valueDigest(wholeText, rest)] {
				return true
			}
			tried++
		}
		at += len(line)
	}
	return recorded[valueDigest(wholeText, hidden)]
}

// containsLines reports whether text has the lines of part that are not blank, in their order.
func containsLines(text, part string) bool {
	rest := strings.Split(text, "\n")
	for line := range strings.Lines(part) {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		i := slices.IndexFunc(rest, func(other string) bool { return strings.TrimSpace(other) == line })
		if i < 0 {
			return false
		}
		rest = rest[i+1:]
	}
	return true
}

// conflictList describes the first conflicts of a change set, and counts all.
type conflictList struct {
	names, descriptions []string
	count               int
}

// add adds the conflicts of one config: the result of conflictingKeys, and the secrets that would get an earlier value.
func (l *conflictList) add(ctx context.Context, s *Service, c *comparison, keys map[string]string, revived []string) {
	if len(keys)+len(revived) == 0 {
		return
	}
	l.count++
	if l.count <= maxListedConfigs {
		name := c.key.Group + "/" + c.key.DataID
		l.names = append(l.names, name)
		if c.last == nil {
			name += " (never applied from a file)"
		}
		l.descriptions = append(l.descriptions, name+": "+strings.Join(append(s.describe(ctx, c, keys), describeRevived(revived, keys)...), ", "))
	}
}

// describeRevived describes the secrets that would get an earlier value, except for those that labels names.
func describeRevived(keys []string, labels map[string]string) (parts []string) {
	named := slices.Collect(maps.Values(labels))
	keys = slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(keys))), func(key string) bool { return slices.Contains(named, key) })
	for _, key := range keys[:min(len(keys), maxListedKeys)] {
		parts = append(parts, key+" was rotated on the server and the file has an earlier value")
	}
	if more := len(keys) - maxListedKeys; more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more secrets", more))
	}
	return parts
}

func (l *conflictList) err() error {
	if l.count == 0 {
		return nil
	}
	text := strings.Join(l.descriptions, "; ")
	if more := l.count - len(l.names); more > 0 {
		text += fmt.Sprintf("; and %d more configs", more)
	}
	return service.Errorf(service.Conflict, "nothing was written, because this would undo changes that were made since the last apply: %s", text).
		Keyed("changed_elsewhere", "configs", strings.Join(l.names, " "))
}

// describe says who changed each key, and when.
func (s *Service) describe(ctx context.Context, c *comparison, labels map[string]string) []string {
	_, versions, _ := s.configs.Releases(ctx, c.key, 1, maxSearchedVersions) // without them, the author is unknown
	versions = slices.DeleteFunc(versions, func(v config.Release) bool { return v.Gray != "" })
	keys := slices.Sorted(maps.Keys(labels))
	keys = keys[:min(len(keys), maxListedKeys)]
	changes := s.lastChanges(ctx, c, versions, keys)
	var parts []string
	for _, key := range keys {
		what := labels[key] + " was changed"
		if c.current == "" {
			what = "the config was deleted"
		}
		if v := changes[key]; v != nil {
			what += " by " + cmp.Or(v.User, v.Address, "an unknown author") + " at " + time.UnixMilli(v.At).UTC().Format(time.DateTime) + " UTC"
		} else {
			what += " by an author that the recent history does not show"
		}
		parts = append(parts, what)
	}
	if more := len(labels) - len(keys); more > 0 {
		parts = append(parts, fmt.Sprintf("and %d more keys", more))
	}
	return parts
}

// lastChanges returns the latest of versions that changed each key.
func (s *Service) lastChanges(ctx context.Context, c *comparison, versions []config.Release, keys []string) map[string]*config.Release {
	found := map[string]*config.Release{}
	for i := 0; i < len(versions) && len(found) < len(keys); i++ {
		nid, err := strconv.ParseInt(versions[i].NID, 10, 64)
		if err != nil {
			continue
		}
		v, err := s.configs.Release(ctx, c.key, nid)
		if err != nil {
			break
		}
		before, after := s.values(c, *cmp.Or(v.Replaced, new(string))), s.values(c, v.Content)
		for _, key := range keys {
			if found[key] == nil && (key == wholeText || before[key].Text != after[key].Text) {
				found[key] = &versions[i]
			}
		}
	}
	return found
}
