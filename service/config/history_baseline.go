package config

import (
	"context"
	"slices"
	"strconv"

	"github.com/pharos-registry/pharos/service"
)

// The history of a config does not always begin with its creation: the config may come from a dump,
// or retention may have deleted its older rows. The content that the oldest update replaced is then
// a version without a row of its own, called the baseline. Its NID is the negated NID of that update.

// releaseBaseline is the Release.Kind of a baseline.
const releaseBaseline = "baseline"

// baselineOf returns the version that the update h replaced. Its author is unknown, and its time is
// when it was replaced.
func baselineOf(h *HistoryRow) Release {
	update := ReleaseOf(h)
	return Release{
		NID: strconv.FormatInt(-h.NID, 10), Version: "before-" + update.Version, Kind: releaseBaseline, MD5: h.MD5,
		Namespace: update.Namespace, Group: h.Group, DataID: h.DataID, AppName: h.AppName, At: update.At, Type: update.Type,
	}
}

// findBaseline returns the baseline of a config that has total history rows, or nil if every known
// content already has a version. known holds the rows that the caller has read.
func (s *Service) findBaseline(ctx context.Context, k Key, total int64, known []HistoryRow) (*Release, error) {
	h, err := s.oldestMainRow(ctx, k, total, known)
	if h == nil || ReleaseOf(h).Kind != releasePublish {
		return nil, err
	}
	// If the result cannot be read, the baseline is still worth offering.
	if after, _ := s.ReplacedBy(ctx, h); after != nil && after.MD5 == h.MD5 {
		return nil, nil //nolint:nilnil // the update changed only attributes
	}
	return new(baselineOf(h)), nil
}

// oldestMainRow returns the oldest history row of the config's main version without its content, or
// nil. It reads nothing if known holds all total rows.
func (s *Service) oldestMainRow(ctx context.Context, k Key, total int64, known []HistoryRow) (*HistoryRow, error) {
	oldest := func(rows []HistoryRow) *HistoryRow {
		for i := range slices.Backward(rows) {
			if rows[i].PublishType != "gray" {
				return &rows[i]
			}
		}
		return nil
	}
	if int64(len(known)) == total {
		return oldest(known), nil
	}
	for pageNo := int(total-1)/releaseSearchDepth + 1; pageNo > 0; pageNo-- {
		p, err := s.History(ctx, k, pageNo, releaseSearchDepth)
		if h := oldest(p.Items); h != nil || err != nil {
			return h, err
		}
	}
	return nil, nil //nolint:nilnil // nil means not found
}

// versionRow returns the history row that holds the version nid, and reports whether that version is
// a baseline. It returns service.NotFound if the version does not exist.
func (s *Service) versionRow(ctx context.Context, k Key, nid int64) (h *HistoryRow, baseline bool, err error) {
	if h, err = s.requireVersion(ctx, k, max(nid, -nid)); err == nil && nid < 0 && ReleaseOf(h).Kind != releasePublish {
		err = service.Errorf(service.NotFound, "config version not found").Because("version_missing")
	}
	return h, nid < 0, err
}
