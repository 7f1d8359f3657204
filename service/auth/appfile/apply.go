package appfile

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/auth"
)

// Plan lists the changes that make the stored applications match a file. It never deletes an application.
type Plan struct {
	Changes   []auth.ApplicationChange `json:"changes"`
	Unchanged int                      `json:"unchanged"`
	Kept      int                      `json:"kept"`   // the applications that are not in the file
	Digest    string                   `json:"digest"` // identifies Changes

	// Applying fails if either of these fields is set.
	Problems []Problem `json:"problems,omitempty"`
	Refusal  string    `json:"refusal,omitempty"` // names the clients that the change would cut off

	batch *auth.ApplicationBatch
	err   error // the error behind Problems or Refusal
}

// Problem is the reason why an application cannot be applied.
type Problem struct {
	Name    string `json:"name"`
	Message string `json:"message"`
	Key     string `json:"key,omitempty"` // the key of the error, such as user_exists
}

// NewPlan compares applications with the stored ones, and checks the change as a whole against the
// recorded use. auth.WithForce skips that check.
func NewPlan(ctx context.Context, s *auth.Service, applications []auth.ApplicationSpec) (*Plan, error) {
	if len(applications) > maxApplications {
		return nil, service.Errorf(service.TooLarge, "a file is limited to %d applications; split it", maxApplications).
			Because("too_many_items", "limit", maxApplications).At("applications")
	}
	batch, err := s.NewApplicationBatch(ctx)
	if err != nil {
		return nil, err
	}
	p := &Plan{Changes: []auth.ApplicationChange{}, batch: batch}
	var access auth.AccessChange
	listed, digest := map[string]bool{}, sha256.New()
	for _, spec := range applications {
		switch change, err := batch.Plan(spec); {
		case listed[spec.Name]:
			p.addProblem(spec.Name, service.Errorf(service.BadParam, "the name appears more than once"))
		case err != nil:
			p.addProblem(spec.Name, err)
		case change.IsEmpty():
			p.Unchanged++
		default:
			p.Changes, access.Ops = append(p.Changes, change), append(access.Ops, batch.Ops(&change)...)
			_, _ = fmt.Fprintf(digest, "%q %t %q %q\n", change.Name, change.Create, change.Grant, change.Revoke)
		}
		listed[spec.Name] = true
	}
	for _, app := range batch.Stored() {
		if !listed[app.Name] {
			p.Kept++
		}
	}
	p.Digest = hex.EncodeToString(digest.Sum(nil))
	if len(p.Problems) > 0 || len(p.Changes) == 0 {
		return p, nil
	}
	p.err = s.CheckAccessChange(ctx, access)
	if service.Is(p.err, service.Conflict) {
		p.Refusal = service.Text(p.err)
		return p, nil
	}
	return p, p.err
}

func (p *Plan) addProblem(name string, err error) {
	problem := Problem{Name: name, Message: service.Text(err)}
	if e, ok := errors.AsType[*service.Error](err); ok {
		problem.Key = e.Key
	}
	p.Problems = append(p.Problems, problem)
	if p.err == nil {
		p.err = service.Errorf(service.CodeOf(err), "application %.60q: %s", name, problem.Message).At("applications")
	}
}

// Apply writes the plan, and calls written after each application. expect, unless it is empty, is the
// Digest of the plan that the caller has reviewed. passwords has a result of auth.NewApplicationPassword
// for each new application.
func (p *Plan) Apply(ctx context.Context, expect string, passwords map[string]string, written func()) error {
	switch {
	case p.err != nil:
		return p.err
	case expect != "" && expect != p.Digest:
		return service.Errorf(service.Conflict, "the applications have changed since the plan was made, so nothing was written; review the new plan")
	}
	done := 0
	err := p.batch.Write(ctx, p.Changes, passwords, func() {
		done++
		written()
	})
	if err == nil {
		return nil
	}
	cause := service.Text(err)
	msg := fmt.Sprintf("the apply stopped after %d of %d applications, at %q: %s; run it again to write the rest", done, len(p.Changes), p.Changes[done].Name, cause)
	return service.Wrap(service.CodeOf(err), err, msg).Keyed("job_stopped").Because("job_stopped", "written", done, "total", len(p.Changes), "cause", cause)
}
