package backup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"hash/fnv"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/pharos-registry/pharos/persistence/sleep"
	"github.com/pharos-registry/pharos/service"
)

const (
	pollInterval = 10 * time.Second
	maxBackoff   = 15 * time.Minute
	unpackedTTL  = 5 * time.Minute
)

// Schedule is the status of scheduled backups on this node.
type Schedule struct {
	Node     string `json:"node"`
	Target   string `json:"target"`
	Interval int64  `json:"intervalSeconds"` // 0 if scheduled backups are disabled
	Keep     int    `json:"keep"`            // number of scheduled backups to retain
	Last     File   `json:"last,omitzero"`   // the newest scheduled backup
	Error    string `json:"error,omitempty"` // error of the last attempt
	Failures int    `json:"failures"`        // failed attempts since startup
	Foreign  int    `json:"foreign"`         // number of scheduled backups from another installation, which are never deleted
}

// Schedule returns the status of scheduled backups.
func (s *Service) Schedule() Schedule {
	s.mu.Lock()
	defer s.mu.Unlock()
	out := s.schedule
	out.Node = s.o.Node
	out.Target = s.o.Store.String()
	out.Interval = int64(s.o.Interval / time.Second)
	out.Keep = s.o.Keep
	return out
}

// Run creates scheduled backups and removes the unpacked backup when it is idle, until ctx is
// canceled. The contents of the store determine whether a backup is due, so restarts and elections
// neither skip nor repeat one.
func (s *Service) Run(ctx context.Context) error {
	var schedule sync.WaitGroup
	defer schedule.Wait()
	checkInterval := min(cmp.Or(s.o.Interval, pollInterval), pollInterval)
	if s.o.Interval != 0 {
		schedule.Go(func() { s.runSchedule(ctx, checkInterval) })
	}
	sleep.Every(ctx, checkInterval, func() {
		s.removeUnpackedIfIdle(unpackedTTL) // every node unpacks backups, so this is not the leader's task
	})
	return nil
}

// runSchedule checks for a due backup periodically while Options.Schedules reports true. Backups use
// ctx instead of the term's context, so that an election does not abort an upload.
func (s *Service) runSchedule(ctx context.Context, checkInterval time.Duration) {
	tick := time.NewTicker(checkInterval)
	defer tick.Stop()
	loop := service.LeaderLoop{Name: "scheduled backups", Leads: s.o.Schedules, Every: checkInterval, Log: s.o.Log}
	_ = loop.Run(ctx, func(term context.Context) error { // the callback returns only when the leadership term ends
		var next time.Time
		for backoff := checkInterval; ; {
			select {
			case <-term.Done():
				if ctx.Err() == nil { // clear the error and foreign count, because another node now runs the schedule
					s.recordAttempt(ctx, File{}, nil)
					s.setForeignCount(0)
				}
				return nil
			case <-tick.C:
			}
			if term.Err() != nil || !s.isDue(next) {
				continue
			}
			last, err := s.backUpIfDue(ctx)
			s.recordAttempt(ctx, last, err)
			if err != nil {
				next = time.Now().Add(backoff)
				backoff = min(2*backoff, maxBackoff, s.o.Interval)
			} else {
				next = last.Created.Truncate(s.o.Interval).Add(s.o.Interval) // the start of the following interval
				backoff = checkInterval
			}
		}
	})
}

// isDue reports whether to make the attempt that is scheduled for next. A wait of more than one
// interval means that the clock was set back.
func (s *Service) isDue(next time.Time) bool {
	wait := time.Until(next)
	return wait <= 0 || wait > s.o.Interval
}

func (s *Service) recordAttempt(ctx context.Context, last File, err error) {
	if err != nil && ctx.Err() == nil {
		s.o.Log.Error("scheduled backup failed", "target", s.o.Store.String(), "error", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	s.schedule.Last = cmp.Or(last, s.schedule.Last)
	s.schedule.Error = ""
	if err != nil {
		s.schedule.Error = err.Error()
		s.schedule.Failures++
	}
}

// backUpIfDue creates a scheduled backup unless the current interval already has one, and returns
// the newest scheduled backup. Once that backup exists, it deletes this installation's scheduled
// backups that retention no longer covers.
func (s *Service) backUpIfDue(ctx context.Context) (last File, _ error) {
	tag, tagErr := s.installationTag(ctx) // without a tag, backups are still created but none is deleted
	release, err := s.awaitTurn(ctx, tag)
	if err != nil {
		return last, err
	}
	defer release()
	backups, err := s.List(ctx)
	if err != nil {
		return last, err
	}
	intervalStart := time.Now().Truncate(s.o.Interval)
	// Ignore backups dated in the future by a wrong clock. They must not suspend the schedule or
	// displace newer backups.
	backups = slices.DeleteFunc(backups, func(f File) bool { return !f.Scheduled || f.Created.Sub(intervalStart) >= s.o.Interval })
	if tagErr == nil {
		if backups, err = s.ownBackups(ctx, backups, tag); err != nil {
			return last, err
		}
	}
	if len(backups) > 0 {
		last = backups[0]
	}
	if last.Created.Before(intervalStart) {
		f, err := s.create(ctx, scheduledLayout, tag)
		if err != nil {
			return last, err
		}
		last, backups = f, slices.Insert(backups, 0, f)
	}
	if tagErr != nil {
		return last, fmt.Errorf("old backups were not deleted because the server could not determine which backups are its own: %w", tagErr)
	}
	for _, f := range s.expired(backups) {
		if err := s.o.Store.Delete(ctx, f.Name); err != nil && !errors.Is(err, fs.ErrNotExist) { // another node may have deleted it
			return last, fmt.Errorf("failed to delete an old backup: %w", err)
		}
	}
	return last, nil
}

// expired returns the backups that precede the newest Options.Keep intervals that have a backup.
// backups must be sorted newest first. Counting intervals instead of files keeps duplicates, which
// partitioned nodes can create in a shared directory, from shortening the retention.
func (s *Service) expired(backups []File) []File {
	intervals := 0
	for i, f := range backups {
		if i == 0 || !f.Created.Truncate(s.o.Interval).Equal(backups[i-1].Created.Truncate(s.o.Interval)) {
			intervals++
		}
		if intervals > s.o.Keep {
			return backups[i:]
		}
	}
	return nil
}

// scheduledSuffix ends the name of a scheduled backup. The installation tag precedes it.
const scheduledSuffix = "-auto.zip"

// installationTag returns a decimal hash of the database identities for use in file names, or "" if
// there is no identity.
func (s *Service) installationTag(ctx context.Context) (string, error) {
	if s.o.Identity == nil {
		return "", nil
	}
	id, err := s.o.Identity(ctx)
	if err != nil || id.Embedded == "" {
		return "", err
	}
	h := fnv.New32a()
	_, _ = h.Write([]byte(id.Embedded + id.Rows)) // hash writes never fail
	return strconv.FormatUint(uint64(h.Sum32()), 10), nil
}

func withTag(name, tag string) string {
	if tag == "" {
		return name
	}
	return strings.TrimSuffix(name, scheduledSuffix) + "-" + tag + scheduledSuffix
}

// splitTag returns the name of a scheduled backup without its installation tag, and the tag. A name
// that has no tag is returned unchanged, with an empty tag.
func splitTag(name string) (_, tag string) {
	const dash = len(scheduledLayout) - len(scheduledSuffix) // the index of the "-" between the time and the tag
	rest, ok := strings.CutSuffix(name, scheduledSuffix)
	if !ok || len(rest) <= dash+1 || rest[dash] != '-' || strings.Trim(rest[dash+1:], "0123456789") != "" {
		return name, ""
	}
	return rest[:dash] + scheduledSuffix, rest[dash+1:]
}

// ownBackups returns the scheduled backups that belong to this installation, newest first, and
// records the number of the others. Those must be preserved, because they may be the only copy of a
// lost disk.
//
// Backups from earlier releases have no tag. They belong to this installation if no backup has a
// foreign tag and the database predates the newest untagged backup. This applies only to embedded
// storage, because the age of an external database does not reveal the age of the data directory.
func (s *Service) ownBackups(ctx context.Context, scheduled []File, tag string) ([]File, error) {
	var own, legacy []File
	for _, f := range scheduled {
		switch _, fileTag := splitTag(f.Name); fileTag {
		case tag:
			own = append(own, f)
		case "":
			legacy = append(legacy, f)
		}
	}
	isEmbedded := s.o.Rows.DB == s.o.Embedded.DB
	hasForeignTag := len(own)+len(legacy) != len(scheduled)
	if len(legacy) > 0 && isEmbedded && !hasForeignTag {
		if predates, err := s.o.Rows.DB.Predates(ctx, legacy[0].Created); err != nil {
			return nil, err
		} else if predates {
			own = scheduled
		}
	}
	s.setForeignCount(len(scheduled) - len(own))
	return own, nil
}

func (s *Service) setForeignCount(n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if n > s.schedule.Foreign {
		s.o.Log.Warn("backup target contains scheduled backups from a different installation; restore the latest if this server lost its data, otherwise delete them manually",
			"target", s.o.Store.String(), "backups", n)
	}
	s.schedule.Foreign = n
}
