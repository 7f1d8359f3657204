package backups

import (
	"context"
	"fmt"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service/config"
	"github.com/pharos-registry/pharos/service/config/dbsync"
)

func (h *handlers) getMissing(q *middleware.Request) (any, error) {
	return h.Missing.Report(q.Context())
}

func (h *handlers) acceptDatabase(q *middleware.Request) (any, error) {
	return resolve(q, h.Missing.Accept)
}

func (h *handlers) writeBack(q *middleware.Request) (any, error) {
	return resolve(q, h.Missing.WriteBack)
}

func (h *handlers) dismissLosses(q *middleware.Request) (any, error) {
	return resolve(q, h.Missing.Dismiss)
}

func (h *handlers) takeOverCopy(q *middleware.Request) (any, error) {
	kept, holdEnded, err := h.Copy.TakeOver(q.Context())
	return struct {
		Kept      string `json:"kept"`
		HoldEnded bool   `json:"holdEnded"`
	}{kept, holdEnded}, err
}

func resolve(q *middleware.Request, decide func(context.Context, string, config.Author) (dbsync.Resolved, error)) (any, error) {
	f := form.Of(q)
	expect := f.Required("expect")
	if f.Err != nil {
		return nil, f.Err
	}
	result, err := decide(q.Context(), expect, form.Author(q, "srcUser"))
	if err == nil {
		q.Before, q.After = fmt.Sprintf("%d missing", result.Done+result.Remaining), fmt.Sprintf("%d missing", result.Remaining)
	}
	return result, err
}
