package mcp

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// changeKind is the kind of the config.Extra that holds a change.
const changeKind = "mcp server"

// change is a write to one server. It is planned without a lock, and applied as a change set that
// holds the lock on the server's name. Its exported fields are stored in the journal.
type change struct {
	store `json:"-"`

	by config.Author

	Tenant, Name string
	NewID        string // set if the server is created
	Configs      []configState
	Services     []directService
	Moves        []move `json:",omitempty"`
}

// configState holds the MD5 of a config before and after a change.
type configState struct {
	Key           config.Key
	Before, After string
}

var errChanged = service.Errorf(service.Stale, "the MCP server was modified by another request").Because("changed")

// write plans a change and applies it. It plans again if another change is applied first.
func (r *Registry) write(ctx context.Context, q *Request, operation string, plan func(context.Context, *change) error) error {
	subject := "MCP server " + q.Name // the data IDs do not name the server
	q.By.Note = cmp.Or(q.By.Note, subject)
	operation = strings.TrimSpace(operation + " of " + subject + " " + q.Version)
	err := r.withCurrent(ctx, q, func(ctx context.Context, s store) error {
		set := r.configs.NewSet(operation, q.Tenant, q.By)
		c := &change{store: s, by: q.By, Tenant: q.Tenant, Name: q.Name}
		if err := plan(set.Plan(ctx), c); err != nil {
			return err
		}
		for _, w := range set.Writes {
			c.Configs = append(c.Configs, configState{w.Key, w.Before, w.After})
		}
		set.Lock = lockName(q.Name)
		set.Halts = true
		if err := set.Add(changeKind, c); err != nil {
			return err
		}
		out, err := set.Apply(ctx)
		if err == nil && len(out.Skipped) > 0 {
			err = service.Errorf(service.Internal, "the MCP server was only partly changed; fix the cause and repeat the request: %s", strings.Join(out.Skipped, "; "))
		}
		return err
	})
	if e, ok := errors.AsType[*service.Error](err); ok && e.Key == "review_required" {
		return service.Errorf(service.Forbidden, "changes in the namespace %s require approval; to allow changes to MCP servers, add the exemption mcp to its approval policy "+
			"(on the command line, repeat the current approvers and exemptions, because the whole policy is replaced)", q.namespace())
	}
	return err
}

// checkUnchanged cancels a change whose plan is outdated. It runs with the lock held, and again if
// another node resumes the change.
func (r *Registry) checkUnchanged(ctx context.Context, data []byte, _ *config.Applied) error {
	var c change
	if err := json.Unmarshal(data, &c); err != nil {
		return err
	}
	ctx = persistence.OnPrimary(ctx)
	s := r.reloading(c.Tenant)
	for _, state := range c.Configs {
		// state.After is accepted too, because a resumed change may have written the config already.
		if md5, err := s.md5(ctx, state.Key); err != nil || (md5 != state.Before && md5 != state.After) {
			return cmp.Or[error](err, errChanged)
		}
	}
	if c.NewID == "" {
		return nil
	}
	x, err := s.indexByName(ctx, c.Name, "")
	if x.object != nil && x.text("id") != c.NewID { // another request has created a server with this name
		return errChanged
	}
	return err
}

const internalTag = "nacos.internal.config=mcp"

func (c *change) publication(k config.Key, doc object) config.Publish {
	return config.Publish{Key: k, Content: encode(doc), AppName: &c.Name, Type: new("json"), Tags: new(internalTag), By: c.by}
}

// put plans to write a config, or to remove it if doc is nil.
func (c *change) put(ctx context.Context, k config.Key, doc object) error {
	if doc != nil {
		return c.configs.Publish(ctx, c.publication(k, doc))
	}
	if md5, err := c.md5(ctx, k); err != nil || md5 == config.ExpectAbsent {
		return err
	}
	if config.CheckKey(k) == nil {
		return c.configs.RemoveExactly(ctx, k, "", c.by)
	}
	return nil // Nacos stores invalid data IDs; such a config is left in place
}

// putIndex plans to write x, or to remove it if it has no versions. The stored index must be the one
// from which x was read.
func (c *change) putIndex(ctx context.Context, x index) error {
	const maxTagLength = 64
	k := c.indexKey(x.text("id"))
	if len(x.versions()) == 0 {
		return c.configs.RemoveExactly(ctx, k, x.md5, c.by)
	}
	p := c.publication(k, x.object)
	p.CASMD5 = x.md5
	p.Absent = x.md5 == "" // a new server has no stored index
	if tag := "mcpServerName=" + c.Name; len(tag) <= maxTagLength {
		p.Tags = new(internalTag + "," + tag)
	} else if !p.Absent {
		p.Tags = nil // retain a longer tag that Nacos wrote
	}
	err := c.configs.Publish(ctx, p)
	if config.Overtook(err) {
		return errChanged
	}
	return err
}
