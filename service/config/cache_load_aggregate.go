package config

import (
	"context"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// aggregateSeparator separates the parts of an aggregate config.
const aggregateSeparator = "\r\n"

// mergeAggregates publishes the aggregate configs that a Nacos 1.x database holds only as parts.
// Nacos 1.x merges the parts at startup, but it may have stopped before merging the latest parts.
// Existing configs and the parts are left unchanged.
func (s *Service) mergeAggregates(ctx context.Context) error {
	keys, err := s.db.Aggregated(ctx)
	if err != nil {
		return service.Stored(err)
	}
	for _, k := range keys {
		if it := s.cache.Get(k); it != nil && it.Formal != nil {
			continue
		}
		if err := s.mergeAggregate(ctx, k); err != nil {
			return err
		}
	}
	return nil
}

// mergeAggregate joins the parts of an aggregate config in ID order and publishes the result.
func (s *Service) mergeAggregate(ctx context.Context, k Key) error {
	parts, err := s.db.Aggregates(ctx, k)
	if err != nil || len(parts) == 0 {
		return service.Stored(err)
	}
	texts := make([]string, len(parts))
	for i := range parts {
		texts[i] = parts[i].Content
	}
	app := parts[0].AppName
	err = s.publishMain(ctx, Publish{Key: k, Content: strings.Join(texts, aggregateSeparator), AppName: &app}, true)
	if service.Is(err, service.Conflict) { // another node published it first
		return nil
	}
	return err
}
