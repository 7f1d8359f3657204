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
)

// Backups provides the backup and point-in-time restore calls. Large data sets need a longer
// timeout than the default.
type Backups struct{ c *Client }

// Backups returns the backup and point-in-time restore API.
func (o Operations) Backups() Backups { return Backups(o) }

// Backup describes a backup stored by the server.
type Backup struct {
	Name      string    `json:"name"`
	Size      int64     `json:"size"`
	Created   time.Time `json:"created"`
	Scheduled bool      `json:"scheduled"`
	Node      string    `json:"node,omitempty"` // a node whose directory has the file; empty for a bucket or a standalone server
}

// BackupManifest describes the contents of a backup.
type BackupManifest struct {
	Format  int              `json:"format"`
	Created time.Time        `json:"created"`
	Version string           `json:"version"`
	Node    string           `json:"node"`
	SHA256  string           `json:"sha256"`
	Rows    map[string]int64 `json:"rows"` // row count by table
}

// List returns the stored backups, newest first, and the addresses of the nodes whose backups are
// missing from the list, for example because they are unreachable.
func (b Backups) List(ctx context.Context) (_ []Backup, missing []string, _ error) {
	out, err := Do[struct {
		Backups []Backup
		Nodes   []struct {
			Address string
			OK      bool
		}
	}](ctx, b.c, http.MethodGet, extPath+"/backups", nil)
	for _, node := range out.Nodes {
		if !node.OK {
			missing = append(missing, node.Address)
		}
	}
	return out.Backups, missing, err
}

// Create creates a backup and stores it on the server.
func (b Backups) Create(ctx context.Context) (Backup, error) {
	return Do[Backup](ctx, b.c, http.MethodPost, extPath+"/backups", nil)
}

// Delete removes a stored backup.
func (b Backups) Delete(ctx context.Context, name string) error {
	return b.c.write(ctx, http.MethodDelete, extPath+"/backups", url.Values{"backup": {name}})
}

// Verify has the server check a stored backup.
func (b Backups) Verify(ctx context.Context, name string) (BackupManifest, error) {
	return Do[BackupManifest](ctx, b.c, http.MethodGet, extPath+"/backups/verify", url.Values{"backup": {name}})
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
