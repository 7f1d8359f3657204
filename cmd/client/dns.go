package client

import (
	"context"
	"net/http"
	"net/url"
	"strconv"

	"github.com/pharos-registry/pharos/service/dns/zones"
)

const (
	dnsPath        = "/v3/admin/dns"
	zoneImportPath = dnsPath + "/zone/import"
)

// DNS provides the calls for managed DNS zones.
type DNS struct{ c *Client }

// DNS returns the managed DNS zone API.
func (c *Client) DNS() DNS { return DNS{c} }

// Zone is a managed DNS zone. If Serial is set, a write returns ErrConflict when the zone has
// changed since that serial.
type Zone struct {
	Name     string   `json:"name"`
	TTL      int      `json:"ttl"`
	Networks []string `json:"networks,omitempty"`
	Comment  string   `json:"comment,omitempty"`
	Serial   uint64   `json:"serial"`
	Count    int      `json:"recordCount"`       // number of records
	Failing  int      `json:"failingCount"`      // number of records that fail their health check
	Records  []Record `json:"records,omitempty"` // omitted from list results
}

func (z Zone) params() url.Values {
	return url.Values{"zone": {z.Name}, "serial": {strconv.FormatUint(z.Serial, 10)}}
}

// Record is a DNS record in a managed zone.
type Record struct {
	ID       string   `json:"id"`
	Name     string   `json:"name"`
	Type     string   `json:"type"`
	Value    string   `json:"value"`
	TTL      *int     `json:"ttl,omitempty"`
	Weight   float64  `json:"weight"`
	Networks []string `json:"networks,omitempty"`
	Check    string   `json:"check,omitempty"`
	Failing  bool     `json:"failing"`
}

// Zones lists the zones.
func (d DNS) Zones(ctx context.Context) ([]Zone, error) {
	return Do[[]Zone](ctx, d.c, http.MethodGet, dnsPath+"/zone/list", nil)
}

// Zone reads a zone with its records.
func (d DNS) Zone(ctx context.Context, name string) (Zone, error) {
	return Do[Zone](ctx, d.c, http.MethodGet, dnsPath+"/zone", url.Values{"zone": {name}})
}

// Create creates a zone without records.
func (d DNS) Create(ctx context.Context, name string) error {
	return d.c.write(ctx, http.MethodPost, dnsPath+"/zone", url.Values{"zone": {name}})
}

// Remove removes a zone with its records.
func (d DNS) Remove(ctx context.Context, z Zone) error {
	return d.c.write(ctx, http.MethodDelete, dnsPath+"/zone", z.params())
}

// Export returns the named zone in zone file format.
func (d DNS) Export(ctx context.Context, name string) ([]byte, error) {
	return d.c.Download(ctx, dnsPath+"/zone/export", url.Values{"zone": {name}})
}

// ZoneImport holds the content of a zone file and the import options.
type ZoneImport struct {
	File    string
	Replace bool // remove records that are not in the file
	DryRun  bool

	FileName        string // file name to use in messages
	SkipUnsupported bool   // skip unsupported records
}

// Import imports a zone file atomically, creating the zone if necessary.
func (d DNS) Import(ctx context.Context, z Zone, in ZoneImport) (zones.Report, error) {
	params := z.params()
	params.Set("replace", strconv.FormatBool(in.Replace))
	params.Set("dryRun", strconv.FormatBool(in.DryRun))
	params.Set("skipUnsupported", strconv.FormatBool(in.SkipUnsupported))
	params.Set("fileName", in.FileName)
	return upload[zones.Report](ctx, d.c, request{path: zoneImportPath, params: params}, []byte(in.File))
}

// PutRecord updates the given fields of a record, or adds a record if id is empty.
func (d DNS) PutRecord(ctx context.Context, z Zone, id string, fields map[string]string) error {
	params, method := z.params(), http.MethodPost
	for name, v := range fields {
		params.Set(name, v)
	}
	if id != "" {
		params["id"], method = []string{id}, http.MethodPut
	}
	return d.c.write(ctx, method, dnsPath+"/record", params)
}

// RemoveRecord removes a record.
func (d DNS) RemoveRecord(ctx context.Context, zone, id string) error {
	return d.c.write(ctx, http.MethodDelete, dnsPath+"/record", url.Values{"zone": {zone}, "id": {id}})
}
