package config

import (
	"context"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// CatchUp waits until this node has applied every config write that was acknowledged before the call.
func (s *Service) CatchUp(ctx context.Context) error {
	return service.Stored(s.o.Store.Current(ctx))
}

// Project simulates a write to config k, whose item is it, without changing the cache. It returns
// the item as it would be if the version called name had the given md5, or was removed if md5 is
// empty. An empty name means the main version, whose removal yields nil. For a canary version, rule
// is its rule as stored.
func (s *Service) Project(k Key, it *Item, name, md5, rule string) *Item {
	switch {
	case name == "" && md5 == "":
		return nil
	case name == "":
		return it.withMainVersion(&Copy{MD5: md5})
	case md5 == "":
		return it.withoutGray(name)
	}
	stored, _ := persistence.ParseGrayRule(rule)
	compiled, ok := s.compileFor(k, stored)
	if !ok { // no client receives a version whose rule is unknown
		return it
	}
	return it.withGray(grayEntry{compiled, rule, &Copy{MD5: md5, Gray: name}})
}

// checkPlanned applies the limits that the database would apply to a planned write, so that a dry run
// fails where the real write would.
func (s *Set) checkPlanned(w *Write) error {
	if name, limit := persistence.TooLong(w.Op); name != "" {
		return badParamf("too long %s, over %d", name, limit).Because("too_long", "limit", limit).At(name)
	}
	op, ok := w.Op.(persistence.PublishGray)
	if !ok || op.Max == 0 || w.Before != ExpectAbsent {
		return nil
	}
	rollouts := 0
	for _, g := range s.s.cache.Get(w.Key).Grays() {
		if s.plannedMD5[versionRef{w.Key, g.Name}] != ExpectAbsent {
			rollouts++
		}
	}
	if rollouts >= op.Max {
		return persistence.ErrTooMany
	}
	return nil
}
