package client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/service/base/peers"
	"github.com/pharos-registry/pharos/service/operations/backup"
)

// Backups provides the backup and point-in-time restore calls. Large data sets need a longer
// timeout than the default.
type Backups struct{ c *Client }

// Backups returns the backup and point-in-time restore API.
func (o Operations) Backups() Backups { return Backups(o) }

// List returns the stored backups, newest first, and the addresses of the nodes whose backups are
// missing from the list, for example because they are unreachable.
func (b Backups) List(ctx context.Context) (_ []backup.File, missing []string, _ error) {
	out, err := Do[struct {
		Backups []backup.File
		Nodes   []peers.Answer
	}](ctx, b.c, http.MethodGet, extPath+"/backups", nil)
	for _, node := range out.Nodes {
		if !node.OK {
			missing = append(missing, node.Address)
		}
	}
	return out.Backups, missing, err
}

// Create creates a backup and stores it on the server.
func (b Backups) Create(ctx context.Context) (backup.File, error) {
	return Do[backup.File](ctx, b.c, http.MethodPost, extPath+"/backups", nil)
}

// Delete removes a stored backup.
func (b Backups) Delete(ctx context.Context, name string) error {
	return b.c.write(ctx, http.MethodDelete, extPath+"/backups", url.Values{"backup": {name}})
}

// Verify has the server check a stored backup.
func (b Backups) Verify(ctx context.Context, name string) (backup.Manifest, error) {
	return Do[backup.Manifest](ctx, b.c, http.MethodGet, extPath+"/backups/verify", url.Values{"backup": {name}})
}

// Save streams the named stored backup to w. If name is empty, it streams a new backup.
func (b Backups) Save(ctx context.Context, w io.Writer, name string) error {
	_, err := b.c.do(ctx, &request{method: http.MethodGet, path: extPath + "/backups/file", params: url.Values{"backup": {name}}, output: w})
	if errors.Is(err, io.ErrUnexpectedEOF) {
		return errors.Join(ErrUnavailable, errors.New("the download was interrupted"))
	}
	return err
}

// Past is a restore point: an earlier state of a namespace, identified by backup name or by time.
type Past struct {
	Namespace   string
	Backup      string
	At          time.Time
	Group, Name string // config and service filter; empty matches all
}

func (p Past) params() url.Values {
	v := url.Values{"namespaceId": {p.Namespace}, "backup": {p.Backup}, "groupName": {p.Group}, "name": {p.Name}}
	if !p.At.IsZero() {
		v.Set("at", strconv.FormatInt(p.At.UnixMilli(), 10))
	}
	return v
}

// PastEntry is an item that exists in the earlier state, the current state, or both.
type PastEntry struct {
	Kind  string `json:"kind"`
	Group string `json:"groupName"`
	Name  string `json:"name"`
	Part  string `json:"part"`
	Since string `json:"since"` // change since the earlier state: same, changed, deleted, added or unknown

	SelfPublished bool `json:"selfPublished,omitempty"` // an application has added this config, so pruning keeps it
}

// View compares an earlier state with the current state. Pass the digest to Restore to detect later
// changes.
func (b Backups) View(ctx context.Context, p Past) (_ []PastEntry, digest string, _ error) {
	out, err := Do[struct {
		Entries []PastEntry
		Digest  string
	}](ctx, b.c, http.MethodGet, extPath+"/timemachine", p.params())
	return out.Entries, out.Digest, err
}

// Content returns the earlier content of the config named by p.Group and p.Name.
func (b Backups) Content(ctx context.Context, p Past) (string, error) {
	out, err := Do[struct{ Past *struct{ Content string } }](ctx, b.c, http.MethodGet, extPath+"/timemachine/item", p.params())
	if err != nil {
		return "", err
	}
	if out.Past == nil {
		return "", fmt.Errorf("%s/%s at that time: %w", p.Group, p.Name, ErrNotFound)
	}
	return out.Past.Content, nil
}

// Restore returns a namespace to an earlier state. A non-empty digest must still match the result
// of View. If prune is true, items added since then are deleted.
func (b Backups) Restore(ctx context.Context, p Past, digest string, prune bool, consent Consent) (skipped []string, _ error) {
	v := p.params()
	v.Set("expect", digest)
	v.Set("prune", strconv.FormatBool(prune))
	out, err := Do[struct{ Skipped []string }](ctx, b.c, http.MethodPost, extPath+"/timemachine/restore", consent.addTo(v), asJob)
	return out.Skipped, err
}
