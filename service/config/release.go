package config

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/service"
)

// Release is something that was done to a config: a row of its history, with what the
// rows after it tell about it.
type Release struct {
	NID       string `json:"nid"`
	Version   string `json:"version"`
	Kind      string `json:"kind"`
	Gray      string `json:"grayName"`
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	DataID    string `json:"dataId"`
	MD5       string `json:"md5"`
	Previous  string `json:"previousMd5"`
	User      string `json:"user"`
	Address   string `json:"address"`
	AppName   string `json:"appName"`
	At        int64  `json:"at"` // unix ms
	Type      string `json:"type"`
	Note      string `json:"note"` // what its author said it is for
	Current   bool   `json:"current"`
	Draft     string `json:"draftId,omitempty"`  // if it has passed a review
	Approver  string `json:"approver,omitempty"` // of that draft

	// Promoted is set for the removal of a rollout whose content had become the main version.
	Promoted bool `json:"promoted,omitempty"`
}

// The kinds of releases.
const (
	releaseCreate     = "create"
	releasePublish    = "publish"
	releaseRemove     = "remove"
	releaseGray       = "gray"
	releaseGrayRemove = "gray_remove"
)

// removes reports whether the release has removed a copy.
func (r *Release) removes() bool { return r.Kind == releaseRemove || r.Kind == releaseGrayRemove }

// noted is what a row of history says of a config beside its columns. What is nil was not
// recorded.
type noted struct {
	Gray    string  `json:"gray_name"`
	Note    string  `json:"note"`
	Message string  `json:"change_message"`
	Type    *string `json:"type"`
	Tags    *string `json:"config_tags"`
	Desc    *string `json:"c_desc"`
	Use     *string `json:"c_use"`
	Effect  *string `json:"effect"`
	Schema  *string `json:"c_schema"`
	Rule    string  `json:"gray_rule"`
}

func notedIn(info *string) (n noted) {
	if info != nil {
		_ = json.Unmarshal([]byte(*info), &n) // a text that is not JSON says nothing
	}
	return n
}

// approval returns the draft and its approver, see Author.writer.
func (n *noted) approval() (draft, approver string) {
	rest, marked := strings.CutPrefix(n.Message, approvalDraft)
	draft, approver, approved := strings.Cut(rest, approvalBy)
	if n.Note == "" || !marked || !approved {
		return "", ""
	}
	return draft, approver
}

// SchemaOf returns the schema that a row of history has recorded, "" for none.
func SchemaOf(h *HistoryRow) string { return deref(notedIn(h.ExtInfo).Schema) }

// releaseName returns the name under which the console shows the release of a row.
func releaseName(nid int64) string { return "h" + strconv.FormatInt(nid, 10) }

// ReleaseOf returns the release of a row of history, as far as the row itself tells it.
func ReleaseOf(h *HistoryRow) Release {
	n := notedIn(h.ExtInfo)
	r := Release{
		NID: strconv.FormatInt(h.NID, 10), Version: releaseName(h.NID), Namespace: service.NamespaceID(h.Tenant), Group: h.Group, DataID: h.DataID,
		User: deref(h.SrcUser), Address: deref(h.SrcIP), AppName: h.AppName, At: h.Modified.UnixMilli(), Type: deref(n.Type), Gray: cmp.Or(deref(h.GrayName), n.Gray),
		Note: cmp.Or(n.Note, n.Message),
	}
	r.Draft, r.Approver = n.approval()
	gray := h.PublishType == "gray"
	switch op := strings.TrimSpace(h.Op); { // a CHAR(10) in a table that Nacos has made
	case op == "D" && gray:
		r.Kind, r.Previous = releaseGrayRemove, h.MD5
	case op == "D":
		r.Kind, r.Previous = releaseRemove, h.MD5
	case op == "I" && gray:
		r.Kind, r.MD5 = releaseGray, h.MD5
	case op == "I":
		r.Kind, r.MD5 = releaseCreate, h.MD5
	case gray:
		r.Kind, r.Previous = releaseGray, h.MD5
	default:
		r.Kind, r.Previous = releasePublish, h.MD5
	}
	return r
}

// link sets what updates have published: what the next row of the same copy replaced, or
// the present content. rows are of one config, newest first; newer has, by copy, what the
// row before the first one replaced.
func (s *Service) link(k Key, rows []Release, newer map[string]string) {
	for i := range rows {
		r := &rows[i]
		after, known := newer[r.Gray]
		if !known {
			after = s.MD5(k, r.Gray)
			r.Current = !r.removes() && after != "" && (r.MD5 == "" || r.MD5 == after)
		}
		if r.MD5 == "" && !r.removes() {
			r.MD5 = after
		}
		if r.Kind == releaseGrayRemove {
			stable, known := newer[""]
			r.Promoted = r.Previous != "" && (known && r.Previous == stable || !known && r.Previous == s.MD5(k, ""))
		}
		newer[r.Gray] = r.Previous
	}
}

// Releases returns a page of the releases of a config, newest first, and how many there
// are.
func (s *Service) Releases(ctx context.Context, k Key, pageNo, size int) (total int64, rows []Release, err error) {
	p, err := s.History(ctx, k, pageNo, size)
	if err != nil {
		return 0, nil, err
	}
	rows = make([]Release, len(p.Items))
	for i := range p.Items {
		rows[i] = ReleaseOf(&p.Items[i])
	}
	newer, err := s.replacedAfter(ctx, k, (pageNo-1)*size, rows)
	if err != nil {
		return 0, nil, err
	}
	s.link(k, rows, newer)
	return p.Total, rows, nil
}

// replacedAfter returns, by copy, what the oldest of a config's first n rows has replaced. It reads
// no further than the copies of rows need.
func (s *Service) replacedAfter(ctx context.Context, k Key, n int, rows []Release) (map[string]string, error) {
	newer := map[string]string{}
	unknown := func(r Release) bool { _, ok := newer[r.Gray]; return !ok }
	if slices.ContainsFunc(rows, func(r Release) bool { return r.Kind == releaseGrayRemove }) {
		rows = append(slices.Clip(rows), Release{}) // recognizing a promotion also needs the main version
	}
	for n > 0 && slices.ContainsFunc(rows, unknown) {
		before := (n - 1) / knownReleases // whole pages
		p, err := s.History(ctx, k, before+1, knownReleases)
		if err != nil {
			return nil, err
		}
		for i := min(len(p.Items), n-before*knownReleases) - 1; i >= 0; i-- {
			if r := ReleaseOf(&p.Items[i]); unknown(r) {
				newer[r.Gray] = r.Previous
			}
		}
		n = before * knownReleases
	}
	return newer, nil
}

// knownReleases is how many releases of a config are searched for a digest.
const knownReleases = 200

// ReleaseNames returns the names of a config's last releases by digest; if several have
// the same one, that of the newest.
func (s *Service) ReleaseNames(ctx context.Context, k Key) (map[string]string, error) {
	_, rows, err := s.Releases(ctx, k, 1, knownReleases)
	names := map[string]string{}
	for i := range rows {
		if md5 := rows[i].MD5; md5 != "" && names[md5] == "" {
			names[md5] = rows[i].Version
		}
	}
	return names, err
}

// NewestRelease returns the name of the last release of the formal copy, "" if it is
// unknown.
func (s *Service) NewestRelease(ctx context.Context, k Key) (string, error) {
	const look = 20 // rows, as gray copies may have newer ones
	p, err := s.History(ctx, k, 1, look)
	if err != nil {
		return "", err
	}
	for i := range p.Items {
		if p.Items[i].PublishType != "gray" {
			return releaseName(p.Items[i].NID), nil
		}
	}
	return "", nil
}

// ReleaseText is a release with its content and the one that it replaced.
type ReleaseText struct {
	Release
	Content  string  `json:"content"`
	Replaced *string `json:"previous"`

	// Stable is the content of the main version when a rollout started or ended. The clients of the
	// rollout received it before the start and after the end.
	Stable *string `json:"stable,omitempty"`
}

// stableAt returns the main version at the time of a rollout's history row, or nil if there is none.
func (s *Service) stableAt(ctx context.Context, h *HistoryRow) (*After, error) {
	formal := *h
	formal.PublishType, formal.GrayName = "formal", nil
	return s.ReplacedBy(ctx, &formal)
}

// Promoted reports whether a history row removed a rollout whose content had become the main version.
func (s *Service) Promoted(ctx context.Context, h *HistoryRow) (bool, error) {
	if ReleaseOf(h).Kind != releaseGrayRemove {
		return false, nil
	}
	stable, err := s.stableAt(ctx, h)
	return stable != nil && stable.MD5 == h.MD5, err
}

// Release reads a release with its content. It returns service.NotFound if there is none.
func (s *Service) Release(ctx context.Context, k Key, nid int64) (ReleaseText, error) {
	h, err := s.found(ctx, k, nid)
	if err != nil {
		return ReleaseText{}, err
	}
	r := ReleaseText{Release: ReleaseOf(h)}
	if h.PublishType == "gray" && strings.TrimSpace(h.Op) != "U" {
		stable, err := s.stableAt(ctx, h)
		if err != nil {
			return r, err
		}
		if stable != nil {
			r.Stable, r.Promoted = &stable.Content, r.Kind == releaseGrayRemove && stable.MD5 == h.MD5
		}
	}
	switch r.Kind {
	case releaseRemove, releaseGrayRemove:
		r.Replaced = &h.Content
		return r, nil
	case releaseCreate:
		r.Content = h.Content
		return r, nil
	}
	if strings.TrimSpace(h.Op) == "U" {
		r.Replaced = &h.Content
	}
	after, err := s.ReplacedBy(ctx, h)
	if err != nil {
		return r, err
	}
	if strings.TrimSpace(h.Op) == "I" {
		r.Content = h.Content
	} else if after != nil {
		r.Content, r.MD5 = after.Content, after.MD5
	}
	r.Current = r.MD5 != "" && r.MD5 == s.MD5(k, r.Gray)
	return r, nil
}

// found is Version with an error if there is none.
func (s *Service) found(ctx context.Context, k Key, nid int64) (*HistoryRow, error) {
	h, err := s.Version(ctx, k, nid)
	if err == nil && h == nil {
		err = service.Errorf(service.NotFound, "config version not found")
	}
	return h, err
}

// ReleasePage is a part of the releases of many configs, which continues at Next.
type ReleasePage struct {
	Items []Release `json:"items"`
	Next  string    `json:"next"` // the cursor; "" at the end

	Store string `json:"store,omitempty"` // see Identity; only for a caller who asks
}

// Identity returns that of the store of configs and their history, "" if it has none.
func (s *Service) Identity(ctx context.Context) (string, error) {
	if s.o.Identity == nil {
		return "", nil
	}
	return s.o.Identity(ctx)
}

// maxWalked limits the rows that are read for one ReleasePage.
const maxWalked = 5000

// FindReleases returns the releases that match, newest first, at most limit.
func (s *Service) FindReleases(ctx context.Context, f HistoryFilter, limit int, match func(*HistoryRow) bool) (ReleasePage, error) {
	out := ReleasePage{Items: []Release{}}
	walked := 0
	for len(out.Items) < limit && walked < maxWalked {
		rows, err := s.db.HistoryPage(ctx, f, MaxHistoryPage)
		if err != nil {
			return out, service.Stored(err)
		}
		for i := range rows {
			h := &rows[i]
			f.Before, walked = h.NID, walked+1
			if !s.hides(ctx, h) && match(h) {
				out.Items = append(out.Items, ReleaseOf(h))
			}
			if len(out.Items) == limit {
				break
			}
		}
		if len(rows) < MaxHistoryPage {
			break
		}
	}
	if len(out.Items) == limit || walked >= maxWalked {
		out.Next = strconv.FormatInt(f.Before, 10)
	}
	return out, nil
}
