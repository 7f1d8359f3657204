// Package records stores records, which are small replicated JSON documents such as catalog
// entries, intentions and change requests.
//
// A feature declares a Kind, and its records then get revisions, authors, history and limits. They
// are reloaded after a snapshot, pushed to the console as live updates, and removed with their
// owner. Backups and the recovery copy in the external database handle all kinds in the same way.
package records

import (
	"strings"
	"time"
	"unicode/utf8"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/service"
)

// Owner is the type of object that a record belongs to. It determines which fields of a Key are
// set.
type Owner uint8

// The owner types.
const (
	OfServer    Owner = iota // the key has only Name
	OfNamespace              // the key has Namespace, and Name if a namespace can have several records
	OfService                // the key has Namespace, Group, and the service name as Name
)

// Kind declares a type of record.
type Kind struct {
	Name   string // used in the database and the API, so it must never change
	Plural string // the plural noun for error messages
	Of     Owner  // the type of object that owns each record

	Limit   int   // maximum records per namespace; 0 means only Total applies; lowering it deletes nothing
	Total   int64 // maximum records per server
	History int64 // number of earlier revisions to retain

	// Portable means that an earlier revision, or one from another server, may be written back
	// unchanged. Point-in-time restore and replication then include the records, and their changes
	// can be undone.
	Portable bool
	// OwnCluster excludes the records from replication to other clusters, even if they are
	// portable.
	OwnCluster bool
	// Secret means that a record may contain credentials. Only the kind's own endpoints return its
	// value.
	Secret bool
	// Bookkeeping means that the server maintains the records by itself, so the change history omits them.
	Bookkeeping bool
	// EndsWithService means that a record is removed when an operator deletes its service.
	EndsWithService bool
	// Keeps is the reason why a record of this kind blocks the deletion of its namespace. The text
	// completes the error message "changes in namespace N …". If Keeps is empty, the record is
	// deleted with its namespace.
	Keeps string
	// Resource is the permission required to see the record in the change history. If it is empty,
	// the permission for the record's owner applies.
	Resource string
	// Topic is the live update topic on which the console learns of a change, in addition to the
	// topic of the record's service.
	Topic string
}

// Key identifies a record. Namespace is a namespace ID, so the default namespace is "public".
type Key struct{ Namespace, Group, Name string }

// maxKeyLength is the maximum length of a key, in characters.
const maxKeyLength = 1024

// Parse converts a key from its stored form.
func (k *Kind) Parse(stored string) (key Key) {
	switch k.Of {
	case OfService:
		key.Namespace, stored, _ = strings.Cut(stored, "\n")
		key.Group, key.Name, _ = strings.Cut(stored, "\n")
	case OfNamespace:
		key.Namespace, key.Name, _ = strings.Cut(stored, "\n")
	default:
		key.Name = stored
	}
	return key
}

func (k *Kind) storedKey(key Key) string {
	switch k.Of {
	case OfService:
		return key.Namespace + "\n" + key.Group + "\n" + key.Name
	case OfNamespace:
		return strings.TrimSuffix(key.Namespace+"\n"+key.Name, "\n")
	default:
		return key.Name
	}
}

func (k *Kind) checkKey(key Key) error {
	all := key.Namespace + key.Group + key.Name
	if utf8.RuneCountInString(all) > maxKeyLength || strings.Contains(all, "\n") || !utf8.ValidString(all) {
		return service.Errorf(service.BadParam, "the name must be a single line of at most %d characters", maxKeyLength).
			Because("single_line", "limit", maxKeyLength).At("name")
	}
	return nil
}

// Put returns the op that replaces the given revision of a record. Revision 0 creates the record,
// and an empty body removes it.
func (k *Kind) Put(key Key, revision int64, author, body string) persistence.PutDocument {
	return persistence.PutDocument{
		History: k.History, Rows: k.Total,
		Kind: k.Name, Key: k.storedKey(key), Revision: revision, Modified: time.Now().UnixMilli(), Author: author, Body: body,
	}
}
