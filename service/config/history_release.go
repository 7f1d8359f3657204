package config

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strconv"
	"strings"

	"github.com/pharos-registry/pharos/persistence/textutil"
	"github.com/pharos-registry/pharos/service"
)

// Release is one change in a config's history. It is built from a history row and completed from
// later rows.
type Release struct {
	NID       string `json:"nid"`
	Version   string `json:"version"`
	Kind      string `json:"kind" enum:"baseline,create,gray,gray_remove,publish,remove"`
	Gray      string `json:"grayName"`
	Namespace string `json:"namespaceId"`
	Group     string `json:"groupName"`
	DataID    string `json:"dataId"`
	MD5       string `json:"md5"`
	Previous  string `json:"previousMd5"`
	User      string `json:"user"`
	Address   string `json:"address"`
	AppName   string `json:"appName"`
	At        int64  `json:"at"` // Unix milliseconds
	Type      string `json:"type"`
	Note      string `json:"note"` // the author's reason for the change
	Current   bool   `json:"current"`
	Draft     string `json:"draftId,omitempty"`  // the change request, for an approved change
	Approver  string `json:"approver,omitempty"` // who approved the change request

	// Promoted is set for the removal of a rollout whose content had become the main version.
	Promoted bool `json:"promoted,omitempty"`
}

// Values of Release.Kind.
const (
	releaseCreate     = "create"
	releasePublish    = "publish"
	releaseRemove     = "remove"
	releaseGray       = "gray"
	releaseGrayRemove = "gray_remove"
)

// isRemoval reports whether the release removed a config or a canary version.
func (r *Release) isRemoval() bool { return r.Kind == releaseRemove || r.Kind == releaseGrayRemove }

// promotes reports whether the release completed a promotion. mainMD5 identifies the main version at that time.
func (r *Release) promotes(mainMD5 string) bool {
	return r.Kind == releaseGrayRemove && service.RolloutRemoval{MD5: r.Previous, MainMD5: mainMD5}.IsPromotion()
}

// extInfo is the JSON in the ext_info column of a history row. A nil field was not recorded.
type extInfo struct {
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

func parseExtInfo(info *string) (n extInfo) {
	if info != nil {
		_ = json.Unmarshal([]byte(*info), &n) // treat invalid JSON as empty
	}
	return n
}

// approval returns the change request ID and the approver that Author.writer encoded, or empty
// strings.
func (i *extInfo) approval() (draft, approver string) {
	rest, marked := strings.CutPrefix(i.Message, approvalIDPrefix)
	draft, approver, approved := strings.Cut(rest, approverSeparator)
	if i.Note == "" || !marked || !approved {
		return "", ""
	}
	return draft, approver
}

// SchemaOf returns the schema recorded in a history row, or "".
func SchemaOf(h *HistoryRow) string { return textutil.Deref(parseExtInfo(h.ExtInfo).Schema) }

// releaseName returns the version name that the console shows for a history row.
func releaseName(nid int64) string { return "h" + strconv.FormatInt(nid, 10) }

// ReleaseOf converts a history row to a Release. Fields that depend on later rows are left unset.
func ReleaseOf(h *HistoryRow) Release {
	n := parseExtInfo(h.ExtInfo)
	r := Release{
		NID: strconv.FormatInt(h.NID, 10), Version: releaseName(h.NID), Namespace: service.NamespaceID(h.Tenant), Group: h.Group, DataID: h.DataID,
		User: textutil.Deref(h.SrcUser), Address: textutil.Deref(h.SrcIP), AppName: h.AppName, At: h.Modified.UnixMilli(), Type: textutil.Deref(n.Type), Gray: cmp.Or(textutil.Deref(h.GrayName), n.Gray),
		Note: cmp.Or(n.Note, n.Message),
	}
	r.Draft, r.Approver = n.approval()
	gray := h.PublishType == "gray"
	switch op := strings.TrimSpace(h.Op); { // Nacos tables pad this CHAR(10) column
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

// linkReleases fills in MD5, Current and Promoted. An update row stores only the replaced content,
// so its result comes from the next row of the same version, or from the current config.
//
// rows belong to config k, newest first. replacedByNewer maps each canary name, and "" for the main
// version, to the MD5 that its earliest release newer than rows replaced. linkReleases modifies
// that map.
func (s *Service) linkReleases(k Key, rows []Release, replacedByNewer map[string]string) {
	for i := range rows {
		r := &rows[i]
		after, known := replacedByNewer[r.Gray]
		if !known {
			after = s.MD5(k, r.Gray)
			r.Current = !r.isRemoval() && after != "" && (r.MD5 == "" || r.MD5 == after)
		}
		if r.MD5 == "" && !r.isRemoval() {
			r.MD5 = after
		}
		if r.Kind == releaseGrayRemove {
			stable, known := replacedByNewer[""]
			if !known {
				stable = s.MD5(k, "")
			}
			r.Promoted = r.promotes(stable)
		}
		replacedByNewer[r.Gray] = r.Previous
	}
}

// Releases returns one page of a config's releases, newest first, and the total count. If the
// history lacks the config's creation, the last release is the content that the oldest update replaced.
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
	s.linkReleases(k, rows, newer)
	baseline, err := s.findBaseline(ctx, k, p.Total, p.Items)
	if baseline == nil {
		return p.Total, rows, err
	}
	// The baseline follows the oldest row, at index p.Total, so only the page with that index includes it.
	if p.Total/int64(min(size, MaxHistoryPage)) == int64(pageNo-1) {
		rows = append(rows, *baseline)
	}
	return p.Total + 1, rows, nil
}

// replacedAfter builds the replacedByNewer argument of linkReleases for the page in rows. n is the number of
// history rows that are newer than the page. replacedAfter visits them from oldest to newest, and records
// for each version the MD5 that its first row replaced. The map key is the canary name, or "" for the main
// version. It stops reading once the map has every version in rows.
func (s *Service) replacedAfter(ctx context.Context, k Key, n int, rows []Release) (map[string]string, error) {
	newer := map[string]string{}
	unknown := func(r Release) bool { _, ok := newer[r.Gray]; return !ok }
	if slices.ContainsFunc(rows, func(r Release) bool { return r.Kind == releaseGrayRemove }) {
		rows = append(slices.Clip(rows), Release{}) // recognizing a promotion also needs the main version
	}
	for n > 0 && slices.ContainsFunc(rows, unknown) {
		fullPages := (n - 1) / releaseSearchDepth // the pages before the page that holds row n
		p, err := s.History(ctx, k, fullPages+1, releaseSearchDepth)
		if err != nil {
			return nil, err
		}
		newerOnPage := min(len(p.Items), n-fullPages*releaseSearchDepth)
		for i := newerOnPage - 1; i >= 0; i-- {
			if r := ReleaseOf(&p.Items[i]); unknown(r) {
				newer[r.Gray] = r.Previous
			}
		}
		n = fullPages * releaseSearchDepth
	}
	return newer, nil
}

// releaseSearchDepth is the number of a config's releases that are searched for an MD5.
const releaseSearchDepth = 200

// NamedVersion identifies a release for a person.
type NamedVersion struct {
	Name string
	At   int64 // the time of publication in Unix milliseconds; 0 if the history does not record it
}

// ReleaseNames maps the MD5 of each recent release of a config to its version. If releases share an
// MD5, the newest wins.
func (s *Service) ReleaseNames(ctx context.Context, k Key) (map[string]NamedVersion, error) {
	_, rows, err := s.Releases(ctx, k, 1, releaseSearchDepth)
	names := map[string]NamedVersion{}
	for i := range rows {
		r := &rows[i]
		if r.Kind == releaseBaseline { // its time is that of the change that replaced it
			r.At = 0
		}
		if r.MD5 != "" && names[r.MD5].Name == "" {
			names[r.MD5] = NamedVersion{r.Version, r.At}
		}
	}
	return names, err
}

// NewestRelease returns the version name of the latest release of the main version, or "" if it is
// unknown.
func (s *Service) NewestRelease(ctx context.Context, k Key) (string, error) {
	const maxRows = 20 // the newest rows may belong to canary versions
	p, err := s.History(ctx, k, 1, maxRows)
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

// ReleaseText is a release with its new and previous content.
type ReleaseText struct {
	Release
	Content  string  `json:"content"`
	Replaced *string `json:"previous"` // the previous content, or nil

	// Stable is the content of the main version when a rollout started or ended. The clients of the
	// rollout received it before the start and after the end.
	Stable *string `json:"stable,omitempty"`

	// Marked is the masked content that clients received after the change, with a mark on each secret that the change
	// set. MarkedCurrent is the masked current version, with a mark on each secret that differs from Content. Each is
	// empty if it would have no mark.
	Marked        string `json:"marked,omitempty"`
	MarkedCurrent string `json:"markedCurrent,omitempty"`

	Attributes []service.AttributeChange `json:"attributes,omitempty"` // see Service.AttributesChangedBy
}

// mainVersionAt returns the main version at the time of a rollout's history row, or nil if there is none.
func (s *Service) mainVersionAt(ctx context.Context, h *HistoryRow) (*After, error) {
	formal := *h
	formal.PublishType, formal.GrayName = "formal", nil
	return s.ReplacedBy(ctx, &formal)
}

// Promoted reports whether a history row removed a rollout whose content had become the main version.
func (s *Service) Promoted(ctx context.Context, h *HistoryRow) (bool, error) {
	r := ReleaseOf(h)
	if r.Kind != releaseGrayRemove {
		return false, nil
	}
	stable, err := s.mainVersionAt(ctx, h)
	return stable != nil && r.promotes(stable.MD5), err
}

// Release returns a release with its content, or service.NotFound if it does not exist.
func (s *Service) Release(ctx context.Context, k Key, nid int64) (ReleaseText, error) {
	h, baseline, err := s.versionRow(ctx, k, nid)
	if err != nil {
		return ReleaseText{}, err
	}
	if baseline {
		return ReleaseText{Release: baselineOf(h), Content: h.Content}, nil
	}
	r := ReleaseText{Release: ReleaseOf(h)}
	if h.PublishType == "gray" && strings.TrimSpace(h.Op) != "U" {
		stable, err := s.mainVersionAt(ctx, h)
		if err != nil {
			return r, err
		}
		if stable != nil {
			r.Stable, r.Promoted = &stable.Content, r.promotes(stable.MD5)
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
	if r.MD5 == r.Previous {
		r.Attributes, err = s.AttributesChangedBy(ctx, h)
	}
	return r, err
}

// requireVersion returns the history row nid of config k with its content, or service.NotFound if
// the row does not exist or is hidden from the caller.
func (s *Service) requireVersion(ctx context.Context, k Key, nid int64) (*HistoryRow, error) {
	h, err := s.Version(ctx, k, nid)
	if err == nil && h == nil {
		err = service.Errorf(service.NotFound, "config version not found").Because("version_missing")
	}
	return h, err
}

// ReleasePage is one page of releases across configs.
type ReleasePage struct {
	Items []Release `json:"items"`
	Next  string    `json:"next"` // cursor of the next page; empty on the last page

	Store string `json:"store,omitempty"` // the ID of the config database; set only on request

	Reached int64 `json:"-"` // the time of the last history row examined, in Unix ms
}

// Identity returns the ID of the database that stores configs and their history, or "" if it has no
// ID.
func (s *Service) Identity(ctx context.Context) (string, error) {
	if s.o.Identity == nil {
		return "", nil
	}
	return s.o.Identity(ctx)
}

// maxScannedRows limits the history rows scanned for one ReleasePage.
const maxScannedRows = 5000

// FindReleases returns at most limit releases that satisfy f and match, newest first. If the scan
// limit is reached, a short page can still have a Next cursor.
func (s *Service) FindReleases(ctx context.Context, f HistoryFilter, limit int, match func(*HistoryRow) bool) (ReleasePage, error) {
	out := ReleasePage{Items: []Release{}}
	for walked := 0; len(out.Items) < limit && walked < maxScannedRows; walked += MaxHistoryPage {
		rows, stop, err := s.db.SearchHistory(ctx, f, MaxHistoryPage)
		if err != nil {
			return out, service.Stored(err)
		}
		for i := 0; i < len(rows) && len(out.Items) < limit; i++ {
			h := &rows[i]
			f.Before, out.Reached = h.NID, h.Modified.UnixMilli()
			if !s.isHidden(ctx, h) && match(h) {
				out.Items = append(out.Items, ReleaseOf(h))
			}
		}
		if len(rows) == MaxHistoryPage || len(out.Items) == limit {
			continue
		}
		if stop.NID == 0 { // the search reached the end of the history, so there is no next page
			return out, nil
		}
		// SearchHistory reached its own scan limit at the row stop. The next page continues from there.
		f.Before, out.Reached = stop.NID, stop.Modified.UnixMilli()
		break
	}
	out.Next = strconv.FormatInt(f.Before, 10)
	return out, nil
}
