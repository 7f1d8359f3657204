package recoverycopy

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/internal/copyrow"
)

// A dump of the external database includes the recovery copy, so a server that starts on a clone
// inherits the original's receivers and persistent instances. The holder therefore records its site in
// the copy. A server that loads the copy at another site marks the data as cloned before it stores the
// first row. The marks are ordinary data: they are replicated and copied, until EndCloneHold removes them.

const siteName = "site" // key of the store document that holds the siteRecord

// site describes where a server runs.
type site struct {
	Databases []string `json:"databases"` // address and name on each configured host
	Members   string   `json:"members"`   // digest of the member source, or of a standalone server's address
}

// isCloneOf reports whether s has nothing in common with the recorded site. A failover changes only the
// databases, and a replacement only the members. Releases up to 0.8.0 recorded no site.
func (s site) isCloneOf(recorded site) bool {
	sharesDatabase := slices.ContainsFunc(s.Databases, func(name string) bool { return slices.Contains(recorded.Databases, name) })
	return s.Members != "" && recorded.Members != "" && s.Members != recorded.Members && !sharesDatabase
}

// siteRecord is the site of the copy's holder, and what its data has been through.
type siteRecord struct {
	site

	Held   bool   `json:"held,omitempty"`   // see persistence.Standing.CloneHeld
	Branch string `json:"branch,omitempty"` // see persistence.Standing.Branch
}

func shortDigest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// SetMembers enables the detection of clones. members describes the cluster's member source, or the address
// of a standalone server. Call SetMembers before the copy is loaded or written.
func (c *Copy) SetMembers(members string) {
	c.site = site{Databases: c.tables.Locations(), Members: shortDigest(members)}
}

// CloneHeld implements [persistence.Standing].
func (d *embeddedDB) CloneHeld() bool { return d.cachedClaim().site.Held }

// Branch implements [persistence.Standing].
func (d *embeddedDB) Branch() string { return d.cachedClaim().site.Branch }

func (d *embeddedDB) readSite(ctx context.Context) (r siteRecord, doc persistence.Document, err error) {
	if doc, err = d.StoreDocument(ctx, siteName); err == nil && doc.Body != "" {
		err = json.Unmarshal([]byte(doc.Body), &r)
	}
	return r, doc, err
}

// editSite changes the embedded database's siteRecord. It returns errCopyModified after a concurrent change.
func (c *Copy) editSite(ctx context.Context, edit func(*siteRecord)) error {
	r, doc, err := c.embedded.readSite(ctx)
	if err != nil {
		return err
	}
	edit(&r)
	body, err := json.Marshal(r)
	if err != nil || string(body) == doc.Body {
		return err
	}
	doc.Body = string(body)
	if err = persistence.PutStoreDocument(ctx, c.write, doc); errors.Is(err, persistence.ErrConflict) {
		return errCopyModified
	}
	return err
}

// recordSite makes this server's site the recorded one. It does not end a hold.
func (c *Copy) recordSite(ctx context.Context) error {
	if c.site.Members == "" {
		return nil
	}
	return c.editSite(ctx, func(r *siteRecord) { r.site = c.site })
}

// markIfCloned puts the rows of a copy on hold, in place, if they were written at another site.
func (c *Copy) markIfCloned(rows []string) error {
	i := slices.IndexFunc(rows, func(row string) bool {
		if !strings.Contains(row, "\tname\t\""+siteName+"\"\t") {
			return false
		}
		return parseDocument(row).Kind == persistence.KindStore && strings.Contains(row, "\tstate\t\"current\"")
	})
	if i < 0 {
		return nil
	}
	var recorded siteRecord
	old := parseDocument(rows[i]).Body
	if err := json.Unmarshal([]byte(old), &recorded); err != nil || !c.site.isCloneOf(recorded.site) {
		return err
	}
	body, err := json.Marshal(siteRecord{site: c.site, Held: true, Branch: shortDigest(c.site.Members + strings.Join(c.site.Databases, ","))})
	if err != nil {
		return err
	}
	rows[i] = strings.Replace(rows[i], string(copyrow.AppendValue(nil, old)), string(copyrow.AppendValue(nil, string(body))), 1)
	const idField = "\tinstance_id\t\"" // a value cannot contain this, because its tabs are escaped
	for j, row := range rows {
		if strings.HasPrefix(row, "pharos_instance\t") && !strings.Contains(row, idField+copyrow.HeldPrefix) {
			rows[j] = strings.Replace(row, idField, idField+copyrow.HeldPrefix, 1)
		}
	}
	return nil
}

// EndCloneHold registers the inherited instances, and then lets the server send notifications. After a
// failure, another call continues. It may be called on any node, concurrently with the other methods.
func (c *Copy) EndCloneHold(ctx context.Context) error {
	n, err := c.embedded.Naming(ctx)
	if err != nil {
		return err
	}
	for _, in := range n.Held {
		_, err := c.write(ctx, persistence.PutInstance{Instance: in})
		if errors.Is(err, persistence.ErrConflict) { // the clone has replaced the service with an ephemeral one
			_, err = c.write(ctx, persistence.RemoveInstance{ServiceKey: in.ServiceKey, IP: in.IP, Port: in.Port})
		}
		if err != nil {
			return err
		}
	}
	return c.editSite(ctx, func(r *siteRecord) { r.Held = false })
}
