package migration

import (
	"context"
	"encoding/json"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// batchEntry is one config in the content parameter of a batch. A read uses only the name.
type batchEntry struct {
	changeParam

	Group string `json:"group"`
	Name  string `json:"name"`
}

// parseBatch returns the entries of the content parameter.
func parseBatch(q *middleware.Request) (changes []transfer.Change, _ error) {
	var entries [transfer.MaxBatch + 1]*batchEntry // a fixed-size array limits how many entries are decoded
	if json.Unmarshal([]byte(q.Params.Get("content")), &entries) != nil {
		return nil, service.Errorf(service.BadParam, "content must be a JSON array of objects with group and name")
	}
	namespace := parseKey(q).Namespace
	for _, e := range entries {
		if e != nil {
			e.Key = transfer.Key{Kind: transfer.Config, Namespace: namespace, Group: e.Group, Name: e.Name}
			changes = append(changes, e.change())
		}
	}
	return changes, nil
}

// readBatch returns a handler that reads the configs in the content parameter.
func (h *handlers) readBatch(read func(context.Context, []transfer.Key) ([]transfer.Item, error)) middleware.Handler {
	return func(q *middleware.Request) (any, error) {
		entries, err := parseBatch(q)
		if err != nil {
			return nil, err
		}
		keys := make([]transfer.Key, len(entries))
		for i := range entries {
			keys[i] = entries[i].Key
		}
		items, err := read(q.Context(), keys)
		for i, item := range items {
			if item.Record != nil {
				item.Record["content"] = h.revealContent(q, keys[i], item.Record["content"])
			}
			for j := range item.History {
				item.History[j].Content = h.revealContent(q, keys[i], item.History[j].Content)
			}
		}
		return items, err
	}
}

// putBatch applies the changes in the content parameter. It returns the reason why each was rejected, or "".
func (h *handlers) putBatch(q *middleware.Request) (any, error) {
	changes, err := parseBatch(q)
	if err != nil {
		return nil, err
	}
	rejections, err := h.Transfer.PutConfigs(q.Context(), changes, form.Author(q, "srcUser"))
	reasons := make([]string, len(rejections))
	for i, rejection := range rejections {
		if rejection != nil {
			reasons[i] = service.Text(rejection)
		}
	}
	return reasons, err
}
