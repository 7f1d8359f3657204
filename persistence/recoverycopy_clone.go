package persistence

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strings"
)

// A dump of the external database includes the recovery copy, so a server that starts on a clone
// inherits the original's receivers and persistent instances. The holder therefore records its site in
// the copy. A server that loads the copy at another site marks the data as cloned before it stores the
// first row. The marks are ordinary data: they are replicated and copied, until EndCloneHold removes them.

const (
	siteName = "site" // key of the store document that holds the siteRecord

	// heldPrefix precedes the stored ID of a persistent instance that a clone has inherited. Registering
	// the instance again replaces the row, and thereby removes the prefix.
	heldPrefix = "held:"
)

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

	Held   bool   `json:"held,omitempty"`   // see DB.CloneHeld
	Branch string `json:"branch,omitempty"` // see DB.Branch
}

func shortDigest(text string) string {
	sum := sha256.Sum256([]byte(text))
	return hex.EncodeToString(sum[:8])
}

// SetMembers enables the detection of clones. members describes the cluster's member source, or the address
// of a standalone server. Call SetMembers before the copy is loaded or written.
func (c *RecoveryCopy) SetMembers(members string) {
	c.site = site{Members: shortDigest(members)}
	for _, s := range c.external.external.sources {
		c.site.Databases = append(c.site.Databases, s.location)
	}
}

// CloneHeld reports whether an embedded database was loaded from a clone of another server's external
// database, and no operator has ended the resulting hold. Such a server must notify nobody.
func (d *DB) CloneHeld() bool { return d.cachedClaim().site.Held }

// Branch returns a string that distinguishes a clone from its original, which has the same identity. It is
// empty for an original, and remains after the hold has ended.
func (d *DB) Branch() string { return d.cachedClaim().site.Branch }

func (d *DB) readSite(ctx context.Context) (r siteRecord, doc Document, err error) {
	if doc, err = d.storeDocument(ctx, siteName); err == nil && doc.Body != "" {
		err = json.Unmarshal([]byte(doc.Body), &r)
	}
	return r, doc, err
}

// editSite changes the embedded database's siteRecord. It returns errCopyModified after a concurrent change.
func (c *RecoveryCopy) editSite(ctx context.Context, edit func(*siteRecord)) error {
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
	if err = putStoreDocument(ctx, c.write, doc); errors.Is(err, ErrConflict) {
		return errCopyModified
	}
	return err
}

// recordSite makes this server's site the recorded one. It does not end a hold.
func (c *RecoveryCopy) recordSite(ctx context.Context) error {
	if c.site.Members == "" {
		return nil
	}
	return c.editSite(ctx, func(r *siteRecord) { r.site = c.site })
}

// markIfCloned puts the rows of a copy on hold, in place, if they were written at another site.
func (c *RecoveryCopy) markIfCloned(rows []string) error {
	i := slices.IndexFunc(rows, func(row string) bool {
		if !strings.Contains(row, "\tname\t\""+siteName+"\"\t") {
			return false
		}
		return parseDocument(row).Kind == kindStore && strings.Contains(row, "\tstate\t\"current\"")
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
	rows[i] = strings.Replace(rows[i], string(appendValue(nil, old)), string(appendValue(nil, string(body))), 1)
	const idField = "\tinstance_id\t\"" // a value cannot contain this, because its tabs are escaped
	for j, row := range rows {
		if strings.HasPrefix(row, "pharos_instance\t") && !strings.Contains(row, idField+heldPrefix) {
			rows[j] = strings.Replace(row, idField, idField+heldPrefix, 1)
		}
	}
	return nil
}

// separateHeld moves the instances that are on hold from n.Instances to n.Held.
func (n *Naming) separateHeld() {
	n.Instances = slices.DeleteFunc(n.Instances, func(in Instance) (held bool) {
		in.ID, held = strings.CutPrefix(in.ID, heldPrefix)
		if held {
			n.Held = append(n.Held, in)
		}
		return held
	})
}

// IsHeldInstance reports whether a clone has inherited a persistent instance, and does not serve it yet.
func (d *DB) IsHeldInstance(ctx context.Context, k ServiceKey, ip string, port uint16) (bool, error) {
	if !d.CloneHeld() {
		return false, nil
	}
	q, err := d.querier(liveOnly)
	if err != nil {
		return false, err
	}
	var id string
	_, err = q.queryRow(ctx, "SELECT instance_id FROM pharos_instance"+whereService+" AND ip = ? AND port = ?", k.args(ip, port), &id)
	return strings.HasPrefix(id, heldPrefix), err
}

// EndCloneHold registers the inherited instances, and then lets the server send notifications. After a
// failure, another call continues. It may be called on any node, concurrently with the other methods.
func (c *RecoveryCopy) EndCloneHold(ctx context.Context) error {
	n, err := c.embedded.Naming(ctx)
	if err != nil {
		return err
	}
	for _, in := range n.Held {
		_, err := c.write(ctx, PutInstance{Instance: in})
		if errors.Is(err, ErrConflict) { // the clone has replaced the service with an ephemeral one
			_, err = c.write(ctx, RemoveInstance{ServiceKey: in.ServiceKey, IP: in.IP, Port: in.Port})
		}
		if err != nil {
			return err
		}
	}
	return c.editSite(ctx, func(r *siteRecord) { r.Held = false })
}
