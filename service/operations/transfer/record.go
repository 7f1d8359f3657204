// Package transfer defines the records that servers exchange in a migration or replication, and
// reads and writes this server's records. Package replication decides what to copy, and in
// which direction.
package transfer

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"maps"
	"slices"
	"strings"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/config"
)

// Kind is a type of record.
type Kind string

// The record kinds. Each comment lists the Key fields that the kind uses.
const (
	Namespace  Kind = "namespace"  // uses Namespace
	Config     Kind = "config"     // uses Namespace, Group and Name
	Gray       Kind = "gray"       // a canary version; uses Namespace, Group, Name and Part (the rollout name)
	Service    Kind = "service"    // a service's settings; uses Namespace, Group and Name
	Cluster    Kind = "cluster"    // a cluster's settings; uses Namespace, Group, Name and Part (the cluster name)
	Persistent Kind = "persistent" // a persistent instance; uses Namespace, Group, Name and Part (cluster/ip:port)
	Ephemeral  Kind = "instance"   // an ephemeral instance; uses Namespace, Group, Name and Part (cluster/ip:port)
	Governing  Kind = "record"     // a record, such as a catalog entry; uses Namespace, Group, Name and Part (its kind)
	User       Kind = "user"       // uses Name
	Role       Kind = "role"       // a role binding; Name is the role and Part is the user
	Permission Kind = "permission" // Group is the role, Name the resource, Part the action
)

// Durable returns the kinds that both Nacos and Pharos store, in dependency order.
func Durable() []Kind {
	return []Kind{Namespace, Config, Gray, Service, Cluster, Persistent, User, Role, Permission}
}

// IsAccount reports whether k is a user, role or permission.
func (k Kind) IsAccount() bool { return k == User || k == Role || k == Permission }

// IsConfig reports whether k is a config or a config rollout.
func (k Kind) IsConfig() bool { return k == Config || k == Gray }

// IsSetting reports whether k holds the settings of a service or of one of its clusters.
func (k Kind) IsSetting() bool { return k == Service || k == Cluster }

// IsNaming reports whether k belongs to service discovery.
func (k Kind) IsNaming() bool { return k.IsSetting() || k == Persistent || k == Ephemeral }

// Key identifies a record. The public namespace is "".
type Key struct {
	Kind      Kind   `json:"kind"`
	Namespace string `json:"namespace,omitempty"`
	Group     string `json:"group,omitempty"`
	Name      string `json:"name,omitempty"`
	Part      string `json:"part,omitempty"`
}

// String returns a human-readable form of the key.
func (k Key) String() string {
	parts := []string{service.NamespaceID(k.Namespace), k.Group, k.Name, k.Part}
	if k.Kind.IsAccount() {
		parts = parts[1:]
	}
	return string(k.Kind) + " " + strings.Join(slices.DeleteFunc(parts, func(s string) bool { return s == "" }), "/")
}

// As returns the key of another part of the same config or service.
func (k Key) As(kind Kind, part string) Key {
	k.Kind, k.Part = kind, part
	return k
}

func (k Key) configKey() config.Key {
	return config.Key{Tenant: k.Namespace, Group: k.Group, DataID: k.Name}
}

// ConfigKey returns the key of a config.
func ConfigKey(k config.Key) Key {
	return Key{Kind: Config, Namespace: k.Tenant, Group: k.Group, Name: k.DataID}
}

// Record is the value of a key. Nil means that the record does not exist. Fields are named after
// the Nacos API parameters that set them, and an empty field equals a missing field.
type Record map[string]string

// Digest returns a digest of the record, or "" for a nil record. It omits empty fields, the
// password hash and the ignored fields. It first normalizes the type, tags and rollout rule, which
// servers format differently.
func (r Record) Digest(ignored ...string) string {
	if r == nil {
		return ""
	}
	c := maps.Clone(r)
	c["type"] = strings.ToLower(config.StoredType(c["type"]))
	c["config_tags"] = strings.Join(slices.Compact(slices.Sorted(slices.Values(service.Items(c["config_tags"])))), ",")
	if rule, err := persistence.ParseGrayRule(c["rule"]); err == nil {
		c["rule"] = rule.String()
	}
	maps.DeleteFunc(c, func(name, v string) bool { return v == "" || name == "hash" || slices.Contains(ignored, name) })
	return Sum(c)
}

// MD5 returns the MD5 of the content, as Nacos clients compute it, or "" for a nil record.
func (r Record) MD5() string {
	if r == nil {
		return ""
	}
	return textutil.MD5(r["content"])
}

// UserRecord returns the record of a user with the given password hash. Users are compared by a
// fingerprint of the hash. The fingerprint hides the salt, so it cannot be used to guess the
// password.
func UserRecord(hash string, disabled bool) Record {
	r := Record{"hash": hash, "fingerprint": Sum(hash)}
	if disabled {
		r["disabled"] = "true"
	}
	return r
}

// JSON encodes plain data as JSON, with map keys sorted.
func JSON(v any) string {
	b, _ := json.Marshal(v) // plain data always encodes
	return string(b)
}

// Sum returns a digest of plain data.
func Sum(v any) string {
	sum := sha256.Sum256([]byte(JSON(v)))
	return hex.EncodeToString(sum[:16])
}

// Entry is a key in a listing.
type Entry struct {
	Key

	// Stamp changes when the record does. It is "" for a record that may or may not exist.
	Stamp string `json:"stamp"`
}

// Version is an entry in a config's history.
type Version = persistence.History

// Change is a request to create, update or delete a record.
type Change struct {
	Key     Key       `json:"-"`
	Record  Record    `json:"record"`            // nil deletes the record
	Expect  string    `json:"expect"`            // MD5 of the record to replace; "" if it must not exist
	Origin  string    `json:"origin"`            // name of the source server
	History []Version `json:"history,omitempty"` // history of a new config, oldest first
}

// Limits on the imported history of one config, which is written in one transaction.
const (
	MaxVersions     = 500
	MaxHistoryBytes = 8 << 20 // measured as JSON
)

// Newest reads the newest versions of a config up to the history limits, and returns them oldest
// first. The IDs must be sorted newest first. The readVersion function returns nil for a version
// that was purged after it was listed.
func Newest[T any](ids []T, readVersion func(T) (*Version, error)) (all []Version, _ error) {
	size := len("[]")
	for _, id := range ids[:min(len(ids), MaxVersions)] {
		v, err := readVersion(id)
		if err != nil {
			return nil, err
		} else if v == nil {
			continue
		} else if v.Err != nil {
			return nil, v.Err
		}
		size += len(JSON(v)) + len(",")
		if size > MaxHistoryBytes {
			break
		}
		all = append(all, *v)
	}
	slices.Reverse(all)
	return all, nil
}

// Text returns the value of a nullable column, or "" for NULL.
func Text(s *string) string { return *cmp.Or(s, new("")) }
