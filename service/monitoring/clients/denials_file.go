package clients

import (
	"context"
	"encoding/json"
	"errors"
	"io/fs"
	"log/slog"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/persistence/notes"
	"github.com/pharos-registry/pharos/persistence/sleep"
)

const (
	// periodKey is the key of the file's recordingPeriod. Every other record is a deniedAttempt.
	periodKey = "period"

	minSaveInterval   = 10 * time.Second
	saveDelayPerEntry = 3 * time.Millisecond // so that a large file is written less often
	refreshInterval   = 10 * time.Minute     // saves the times of repeated requests
)

// denialFile stores the denials that must outlast a restart of the node.
type denialFile struct {
	denials *Denials
	path    string
	log     *slog.Logger
	exists  bool
	savedAt time.Time
	entries int // in the last save
}

// Load adds the denials in the file at path to d, and returns the loop that keeps the file up to date.
// Call it before the node serves requests.
func (d *Denials) Load(path string, log *slog.Logger) (run func(context.Context) error) {
	f := &denialFile{denials: d, path: path, log: log, savedAt: time.Now()}
	if err := f.load(); err != nil && !errors.Is(err, fs.ErrNotExist) {
		log.Warn("failed to load recorded denials; recording starts from scratch", "file", path, "error", err)
	}
	return f.run
}

func (f *denialFile) load() error {
	file, err := notes.Read(f.path)
	if err != nil {
		return err
	}
	f.exists = true
	d, now, complete := f.denials, time.Now().UnixNano(), !file.Torn
	d.mu.Lock()
	defer d.mu.Unlock()
	for i := 0; file.All[strconv.Itoa(i)] != nil; i++ {
		var e deniedAttempt
		if json.Unmarshal(file.All[strconv.Itoa(i)], &e) != nil {
			complete = false
		} else if !e.isExpired(now) {
			e.normalize()
			d.restore(&e)
		}
	}
	var period recordingPeriod
	if complete && json.Unmarshal(file.All[periodKey], &period) == nil && period.Since > 0 { // otherwise entries are missing
		d.period = recordingPeriod{min(period.Since, d.period.Since), max(period.DroppedUntil, d.period.DroppedUntil)}
	}
	d.unsaved = false
	return nil
}

// run saves the denials after changes, and once more when ctx is canceled.
func (f *denialFile) run(ctx context.Context) error {
	sleep.Every(ctx, minSaveInterval, func() {
		age := time.Since(f.savedAt)
		if (f.denials.hasUnsaved() && age >= time.Duration(f.entries)*saveDelayPerEntry) || age >= refreshInterval {
			f.save()
		}
	})
	f.save()
	return nil
}

func (f *denialFile) save() {
	entries, period := f.denials.snapshot()
	f.savedAt, f.entries = time.Now(), len(entries)
	if len(entries) == 0 && !f.exists { // an idle server writes nothing
		return
	}
	file := notes.New(f.path)
	err := file.Rewrite(func(yield func(string, []byte) bool) {
		put := func(key string, value any) bool {
			b, _ := json.Marshal(value) //nolint:errchkjson // the values hold only strings, integers and booleans
			return yield(key, b)
		}
		for i := range entries {
			if !put(strconv.Itoa(i), &entries[i]) {
				return
			}
		}
		put(periodKey, period)
	})
	f.exists = true
	if err = errors.Join(err, file.Close()); err != nil {
		f.log.Warn("failed to save recorded denials", "file", f.path, "error", err)
	}
}

func (d *Denials) hasUnsaved() bool {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.unsaved
}

// snapshot returns the would-be denials, and the real denials that last a day, as they remain after a
// restart. A client with a connection stays listed for as long as it may need to reconnect.
func (d *Denials) snapshot() (all []deniedAttempt, _ recordingPeriod) {
	now := time.Now().UnixNano()
	d.sweepIfDue(now)
	d.mu.Lock()
	defer d.mu.Unlock()
	d.unsaved = false
	for _, s := range d.senders {
		for i := range s.entries {
			e := s.entries[i]
			if e.isExpired(now) || (!e.Observed && !e.lastsADay()) {
				continue
			}
			if e.Connection != "" && (s.polls || e.User != "") {
				e.Polls, e.StandsIn, e.Last = true, false, now
			}
			e.Sender = e.withoutConnection()
			all = append(all, e)
		}
	}
	return all, d.period
}
