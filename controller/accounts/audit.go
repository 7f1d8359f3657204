package accounts

import (
	"bytes"
	"encoding/json"
	"strconv"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/controller/form"
	"github.com/pharos-registry/pharos/middleware"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/audit"
	"github.com/pharos-registry/pharos/service/base/peers"
)

// auditHandlers serves the audit log.
type auditHandlers struct {
	Deps

	records *peers.Query[audit.Query, []audit.Record] // set only for the console's routes
}

// The default and maximum number of audit records in a response.
const (
	defaultAuditLimit = 100
	maxAuditLimit     = 10_000
)

// list returns this node's newest audit records as JSON, or as CSV if format=csv.
func (h *auditHandlers) list(q *middleware.Request) (any, error) {
	query, err := parseAuditQuery(q)
	if err != nil {
		return nil, err
	}
	found, err := h.Audit.Find(query, h.Redact)
	if err != nil {
		return nil, service.Wrap(service.Internal, err, "failed to read the audit log")
	}
	if q.Params.Get("format") == "csv" {
		return writeAuditCSV(q, found)
	}
	return found, nil
}

func parseAuditQuery(q *middleware.Request) (audit.Query, error) {
	f := form.Of(q)
	query := audit.Query{User: f.Optional("username", ""), Outcome: f.Optional("outcome", ""), Contains: f.Optional("contains", "")}
	var err error
	if query.Limit, err = strconv.Atoi(f.Optional("limit", strconv.Itoa(defaultAuditLimit))); err != nil || query.Limit < 1 || query.Limit > maxAuditLimit {
		return query, service.Errorf(service.BadParam, "limit must be between 1 and %d", maxAuditLimit).
			Because("out_of_range", "min", 1, "max", maxAuditLimit).At("limit")
	}
	for name, at := range map[string]*time.Time{"from": &query.From, "to": &query.To} {
		if v := f.Optional(name, ""); v != "" {
			if *at, err = time.Parse(time.RFC3339, v); err != nil {
				return query, service.Errorf(service.BadParam, "%s must be an RFC 3339 time, such as 2026-01-02T15:04:05Z", name).
					Because("format", "example", "2026-01-02T15:04:05Z").At(name)
			}
		}
	}
	return query, nil
}

func writeAuditCSV(q *middleware.Request, records []audit.Record) (any, error) {
	var b bytes.Buffer
	rows := [][]string{{"time", "user", "address", "method", "path", "resource", "outcome", "error", "before", "after", "params"}}
	for _, r := range records {
		params, err := json.Marshal(r.Params)
		if err != nil {
			return nil, err
		}
		row := []string{r.Time.Format(time.RFC3339Nano), r.User, r.Address, r.Method, r.Path, r.Resource, r.Outcome, r.Error, r.Before, r.After, string(params)}
		rows = append(rows, row)
	}
	if err := service.WriteCSV(&b, rows); err != nil {
		return nil, err
	}
	q.Gin.Writer.Header().Set("Content-Disposition", `attachment; filename="audit.csv"`)
	return middleware.Raw{ContentType: []string{"text/csv;charset=UTF-8"}, Body: b.Bytes()}, nil
}

// auditPage is one page of the audit log. Next is the cursor of the following page, or "" if this
// page is not full.
type auditPage struct {
	Items []audit.Record `json:"items"`
	Next  string         `json:"next"`
	Nodes []peers.Answer `json:"nodes"` // response status of each node; Items lacks the records of unreachable nodes
}

// maxAuditPage is the maximum number of records in an auditPage.
const maxAuditPage = 500

// auditCursor is a position in the merged audit log. One request can write many records with the
// same time, so the position includes the number of those that earlier pages have returned.
type auditCursor struct {
	at       time.Time
	returned int
}

// maxSameTime limits auditCursor.returned, because each page reads those records again.
const maxSameTime = 100_000

func (c auditCursor) String() string {
	return c.at.UTC().Format(time.RFC3339Nano) + "_" + strconv.Itoa(c.returned)
}

// parseAuditCursor returns the zero cursor for the first page.
func parseAuditCursor(f *form.Form) auditCursor {
	text := f.Text("cursor")
	if text == "" {
		return auditCursor{}
	}
	moment, count, _ := strings.Cut(text, "_")
	at, timeErr := time.Parse(time.RFC3339Nano, moment)
	returned, countErr := strconv.Atoi(count)
	if timeErr != nil || countErr != nil || returned < 0 || returned > maxSameTime {
		f.Fail(service.BadParam, "invalid cursor")
	}
	return auditCursor{at, returned}
}

// cursorAfter returns the position after the last of records, which are sorted newest first.
func cursorAfter(records []audit.Record) auditCursor {
	c := auditCursor{at: records[len(records)-1].Time}
	for i := range records {
		if records[i].Time.Equal(c.at) {
			c.returned++
		}
	}
	return c
}

// queryAudit is the name of the peer query for audit records.
const queryAudit = "audit"

// localRecords returns this node's matching audit records, redacted, for a peer's query.
func (h *auditHandlers) localRecords(query audit.Query) []audit.Record {
	query.Limit = min(max(query.Limit, 1), maxAuditLimit+maxSameTime)
	found, _ := h.Audit.Find(query, h.Redact) // read errors are not reported to peers
	return found
}

// listFromAllNodes returns one page of the merged audit records of all nodes, newest first. With
// format=csv it returns up to maxAuditLimit records as a CSV file.
func (h *auditHandlers) listFromAllNodes(q *middleware.Request) (any, error) {
	f := form.Of(q)
	query := audit.Query{
		User: f.Text("user"), Outcome: f.Text("outcome"), Contains: f.Text("contains"), From: f.Moment("from"), To: f.Moment("to"), Limit: f.Limit(maxAuditPage),
	}
	cursor := parseAuditCursor(&f)
	if f.Err != nil {
		return nil, f.Err
	}
	if q.Params.Get("format") == "csv" {
		query.Limit = maxAuditLimit
	}
	if !cursor.at.IsZero() {
		query.To, query.Limit = cursor.at, query.Limit+cursor.returned
	}
	found, err := h.Audit.Find(query, h.Redact)
	others, nodes := h.records.Others(q.Context(), query) // this node's records were read above, with their error
	found = audit.Newest(append(found, peers.Concat(others)...), query.Limit)
	page := found[min(len(found), cursor.returned):]
	switch {
	case err != nil:
		return nil, service.Wrap(service.Internal, err, "failed to read the audit log")
	case q.Params.Get("format") == "csv":
		return writeAuditCSV(q, page)
	}
	p := auditPage{Items: page, Nodes: nodes}
	if p.Items == nil {
		p.Items = []audit.Record{}
	}
	if len(found) == query.Limit {
		p.Next = cursorAfter(found).String()
	}
	return p, nil
}
