package changes

import (
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"strconv"
	"testing"

	st "github.com/pharos-registry/pharos/service/servicetest"
)

// TestLogsConverge has three nodes record and fetch events in random order, with restarts and a
// lost file.
func TestLogsConverge(t *testing.T) {
	for seed := range uint64(20) {
		r, dir := rand.New(rand.NewPCG(seed, 0)), t.TempDir()
		logs, recorded := make([]*eventLog, 3), 0
		start := func(i int, file string) {
			if logs[i] != nil {
				st.Must(t, logs[i].file.Close())
			}
			logs[i] = newEventLog(filepath.Join(dir, file), maxBytes)
			st.Must(t, logs[i].load(filepath.Join(dir, file)))
		}
		fetch := func(to, from *eventLog) {
			var n eventBatch
			b, err := json.Marshal(from.eventsSince(to.cloneVersions()))
			st.Must(t, errors.Join(err, json.Unmarshal(b, &n)))
			to.mergeBatch(n)
			st.Must(t, to.save())
		}
		for i := range logs {
			start(i, strconv.Itoa(i))
		}
		for step := range int64(200) {
			switch i, x := r.IntN(3), r.IntN(40); {
			case x == 0:
				start(i, strconv.Itoa(i))
			case x < 20:
				fetch(logs[i], logs[r.IntN(3)])
			default:
				recorded++
				logs[i].add(&Event{At: step, Act: strconv.Itoa(recorded)})
				st.Must(t, logs[i].save())
			}
		}
		fetch(logs[0], logs[2])
		fetch(logs[0], logs[1])
		start(2, "empty")
		for _, l := range logs {
			fetch(l, logs[0])
			st.Equal(t, fmt.Sprint("events with the seed ", seed), len(l.find(func(*Event) bool { return true })), recorded)
			st.Must(t, l.file.Close())
		}
	}
}

func TestFloodEvictsOnlyItsOwnNamespace(t *testing.T) {
	l := newEventLog("", 10_000)
	for i := range int64(1000) {
		namespace := "attic"
		if i < 5 {
			namespace = "hall"
		}
		l.add(&Event{At: i, Act: strconv.FormatInt(i, 10), Subject: newSubject(kindService, namespace, "", "", "")})
	}
	st.Equal(t, "events of the other team", len(l.find(func(e *Event) bool { return e.Subject.Namespace == "hall" })), 5)
	st.Equal(t, "the last one is kept", len(l.find(func(e *Event) bool { return e.At == 999 })), 1)
	st.Equal(t, "within the bound", l.size <= 10_000, true)
}

func TestStepsOfOneJobMergeIntoOneEvent(t *testing.T) {
	l := newEventLog("", maxBytes)
	for i := range int64(5) {
		l.add(&Event{At: i, Act: "plan", Before: encode(&i), After: encode(new(i + 1))})
	}
	st.Equal(t, "events", st.Join(l.find(func(*Event) bool { return true }), func(e *Event) string { return string(e.Before) + " to " + string(e.After) }), "0 to 5")
}

// Each node that applies a log entry records its own copy of the event.
func TestCopiesOfAnEventConverge(t *testing.T) {
	logs := []*eventLog{newEventLog("", maxBytes), newEventLog("", maxBytes), newEventLog("", maxBytes), newEventLog("", maxBytes)}
	id := logs[1].reserveID()
	for i, l := range logs[:3] { // the last node has received a snapshot instead
		l.add(&Event{ID: id, Act: "call", Subject: newSubject(kindChangeSet, "shop", "", "apply", ""), Count: i})
	}
	for _, pair := range [][2]int{{3, 0}, {0, 2}, {2, 1}, {0, 2}, {3, 0}, {1, 3}} {
		to, from := logs[pair[0]], logs[pair[1]]
		to.mergeBatch(from.eventsSince(to.cloneVersions()))
	}
	for _, l := range logs {
		st.Equal(t, "events", st.Join(l.find(func(*Event) bool { return true }), func(e *Event) string { return fmt.Sprint(e.ID, " of node ", e.Count) }), id+" of node 1")
	}
}
