package persistence

import "time"

// ConfigKey identifies a config. Tenant is the namespace ID, and is empty for the public namespace
// in every database layout.
type ConfigKey struct {
	Tenant string
	Group  string
	DataID string
}

// ConfigInfo is a row of config_info. A nil pointer represents NULL.
type ConfigInfo struct {
	ConfigKey

	ID               int64
	Content          string // empty if the query does not read it
	Size             int    `json:"-"` // content length in bytes; set only by ScanConfigs
	MD5              string // lowercase hex digest of the UTF-8 content
	EncryptedDataKey string
	AppName          string
	Type             *string
	SrcUser          *string // the user who last wrote the config
	SrcIP            *string
	Desc             *string
	Use              *string
	Effect           *string
	Schema           *string
	Created          time.Time
	Modified         time.Time
	Tags             *string // comma-separated, in original order; nil if there are none or they were not read
	Err              error   `json:"-"` // set if the content cannot be decrypted; the other fields are still valid
}

// Gray is a canary version of a config: a row of config_info_gray or, before Nacos 2.5, of the beta
// or tag table.
type Gray struct {
	ConfigKey

	ID               int64
	Name             string // "beta", or "tag_" followed by the tag
	Rule             string // a GrayRule as JSON
	Content          string // empty if the query does not read it
	Size             int    `json:"-"` // content length in bytes; set only by GraySizes
	MD5              string
	EncryptedDataKey string
	AppName          string
	SrcUser          *string
	SrcIP            *string
	Created          time.Time
	Modified         time.Time
	Err              error `json:"-"` // set if the content cannot be decrypted
}

// History is a row of his_config_info.
type History struct {
	ConfigKey

	ID               int64 // the config's ID; 0 for an insert
	NID              int64 // the history row's own ID
	Content          string
	MD5              string
	EncryptedDataKey string
	AppName          string
	SrcUser          *string
	SrcIP            *string
	Op               string // "I" (insert), "U" (update) or "D" (delete)
	PublishType      string // "formal" for the main version, "gray" for a canary version
	GrayName         *string
	ExtInfo          *string // JSON with the config's attributes and the change note
	Created          time.Time
	Modified         time.Time
	Err              error `json:"-"` // set if the content cannot be decrypted
}

// Aggregate is a row of config_info_aggr: one part of an aggregated config. Only Nacos 1.x to 2.4
// create these rows.
type Aggregate struct {
	ConfigKey

	ID       int64
	DatumID  string
	Content  string
	AppName  string
	Modified time.Time
}

// Capacity is a row of group_capacity or tenant_capacity. A limit of 0 means the configured
// default.
type Capacity struct {
	ID           int64
	Name         string // group name or namespace ID; the empty group is the whole cluster
	Quota        int64  // maximum number of configs
	Usage        int64  // current number of configs
	MaxSize      int64  // maximum size of one config, in bytes
	MaxAggrCount int64
	MaxAggrSize  int64
	Created      time.Time
	Modified     time.Time
}

// Tenant is a namespace, stored in tenant_info. The public namespace has no row.
type Tenant struct {
	ID       string
	Name     string
	Desc     *string
	Created  time.Time
	Modified time.Time
}

// User is a row of users.
type User struct {
	Name     string
	Password string // a bcrypt hash
	Disabled bool   `json:",omitempty"` // the column enabled is false
}

// Role is a row of roles, which assigns a role to a user.
type Role struct {
	Role string
	User string
}

// Permission is a row of permissions.
type Permission struct {
	Role     string
	Resource string // as stored: "namespace:group:resource"
	Action   string // "r", "w" or "rw"
}

// Revocation is a row of pharos_revocations. It invalidates User's tokens that were issued before
// Before. An empty User means all users.
type Revocation struct {
	User   string
	Before time.Time
}

// Page is one page of a search.
type Page[T any] struct {
	Total int64 // number of matches on all pages
	Items []T
}
