package cli

import (
	"context"
	"net/http"
	"net/url"
	"slices"
	"time"

	"github.com/pharos-registry/pharos/cmd/client"
	"github.com/pharos-registry/pharos/service"
)

type repairResult struct {
	Clients int64 `json:"clients"` // the number of addresses with Java listeners
}

// requestRepair performs the repair of a config. A GET request only counts its clients.
func requestRepair(ctx context.Context, c *Call, method string, s service.Subject) (repairResult, error) {
	params := url.Values{"namespaceId": {s.Namespace}, "groupName": {s.Group}, "dataId": {s.Name}}
	return client.Do[repairResult](ctx, c.Client, method, "/v3/console/ext/config/repair", params)
}

func repairConfig(ctx context.Context, c *Call) error {
	k := configKey(c, c.Args[0])
	r, err := requestRepair(ctx, c, http.MethodPost, service.Subject{Namespace: k.Namespace, Group: k.Group, Name: k.DataID})
	if err != nil {
		return err
	}
	return c.Print(r, func() error {
		if r.Clients == 0 {
			return c.Printf("Nothing to repair: no Java client listens to this config.\n")
		}
		return c.Printf("Sent the current values to %s again. Restart any client that still fails.\n", pluralize(r.Clients, "Java client"))
	})
}

// suggestRepair prints advice about Java clients after a write that returns configs to earlier content.
// p is the preview of the write, or nil, and err is its result, which suggestRepair returns unchanged.
//
// If the write removed keys that Java clients retain, the advice is to restart the clients. Otherwise, it
// suggests "config repair" for each updated or rolled-back config that has Java listeners. That lookup is
// limited to maxConfigs configs.
func suggestRepair(ctx context.Context, c *Call, p *service.Preview, err error) error {
	const maxConfigs, timeout = 10, 5 * time.Second
	if err != nil || p == nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	var checked []service.Subject
	for i := range p.Effects {
		e := &p.Effects[i]
		if noteRestarts(c, e) {
			continue
		}
		replacesContent := e.Kind == configKind && (e.Action == "update" || e.Action == "rollout-abort")
		if !replacesContent || len(checked) == maxConfigs || slices.Contains(checked, e.Subject) {
			continue
		}
		checked = append(checked, e.Subject)
		if r, _ := requestRepair(ctx, c, http.MethodGet, e.Subject); r.Clients > 0 { // best effort; only used for the note
			c.Notef(`Java clients can ignore a return to earlier content. If any still fails, run "pharos config repair %s".`, commandTarget(c, e.Subject))
		}
	}
	return nil
}

// noteRestarts names the Java clients that keep the values of keys that e removed, and reports whether
// there are any.
func noteRestarts(c *Call, e *service.Effect) (found bool) {
	for _, w := range e.Warnings {
		if w.Key == "removed_keys" {
			found = true
			c.Notef("To finish, restart the Java clients of %s at %s. A repair does not reset the removed keys (%s).", subjectName(e.Subject), w.Params["addresses"], w.Params["keys"])
		}
	}
	return found
}
