package config

import (
	"strings"
	"sync"
	"unicode/utf8"
)

const (
	// maxIrregularNames limits irregularNames. Beyond it, only the full keys of existing configs are known.
	maxIrregularNames = 100_000
	// maxRegularTenantLength is the longest namespace ID that the Nacos parameter check accepts.
	maxRegularTenantLength = 64
)

// irregularNames holds the stored names that validation would reject. They come from Nacos before
// 2.3, from imports and from SQL. A name remains after its config is deleted, so that listeners can
// read the deletion, and so that the deletion can be undone.
type irregularNames struct {
	mu   sync.RWMutex
	keys map[Key]bool // also without the group, the data ID or both, as in the filter of a list
}

// isRegular reports whether every protocol accepts the characters and lengths of k.
func isRegular(k Key) bool {
	isPlain := func(s string, limit int) bool {
		return len(s) <= limit && isValidName(s) && utf8.RuneCountInString(s) == len(s)
	}
	return isPlain(k.DataID, maxDataIDLength) && isPlain(k.Group, maxGroupLength) && isPlain(k.Tenant, maxRegularTenantLength) && !strings.ContainsAny(k.Tenant, ".:")
}

// recordName adds k to the irregular names if it is irregular and the config exists.
func (s *Service) recordName(k Key) {
	if isRegular(k) || s.cache.Get(k) == nil {
		return
	}
	tenant, group, dataID := intern(k.Tenant), intern(k.Group), strings.Clone(k.DataID)
	s.irregular.mu.Lock()
	defer s.irregular.mu.Unlock()
	for _, name := range []Key{{Tenant: tenant}, {Tenant: tenant, Group: group}, {Tenant: tenant, DataID: dataID}, {Tenant: tenant, Group: group, DataID: dataID}} {
		if !isRegular(name) && len(s.irregular.keys) < maxIrregularNames {
			s.irregular.keys[name] = true
		}
	}
}

// UnlessStored returns invalid, the result of validating the name k, unless this node serves or has
// served a config with that name. An empty group or data ID matches any. s may be nil.
func (s *Service) UnlessStored(k Key, invalid error) error {
	if invalid == nil || s == nil || isRegular(k) {
		return invalid
	}
	s.irregular.mu.RLock()
	known := s.irregular.keys[k]
	s.irregular.mu.RUnlock()
	if known || s.cache.Get(k) != nil {
		return nil
	}
	return invalid
}

// CheckKey is like the function CheckKey, but also accepts the name of a stored config. s may be nil.
func (s *Service) CheckKey(k Key) error {
	if k.Group == "" || k.DataID == "" {
		return CheckKey(k)
	}
	return s.UnlessStored(k, CheckKey(k))
}
