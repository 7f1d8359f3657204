package changes

import (
	"bytes"
	"context"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// canaryState is the state of a config canary in the event log. It must not contain content.
type canaryState struct {
	MD5    string `json:"md5,omitempty"`
	Target string `json:"target,omitempty"`
}

// prepareCanary returns the function that builds the event of a write to a canary, if the config
// history cannot record the write. after is nil for a removal.
func (s *Service) prepareCanary(k config.Key, name string, after *canaryState, from *origin) eventsFunc {
	var before canaryState
	for _, g := range s.o.Config.Cache().Get(k).Grays() {
		if g.Name == name {
			rule, _ := persistence.ParseGrayRule(g.Rule) // an invalid rule has no target
			before = canaryState{s.o.Config.MD5(k, name), rule.Expr}
		}
	}
	return func(_ context.Context, r persistence.Result) []*Event {
		e := &Event{Subject: newSubject(kindConfig, service.NamespaceID(k.Tenant), k.Group, k.DataID, name), After: encode(after)}
		if !r.Created {
			e.Before = encode(&before)
		}
		if !r.NoHistory || bytes.Equal(e.Before, e.After) {
			return nil
		}
		removal := service.RolloutRemoval{MD5: before.MD5, MainMD5: s.o.Config.MD5(k, ""), Rollback: strings.HasPrefix(from.Call, "DELETE ")}
		e.Promoted = after == nil && removal.IsPromotion()
		return []*Event{e}
	}
}
