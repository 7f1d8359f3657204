package sla

import (
	"encoding/json"
	"fmt"
	"reflect"
	"testing"
	"testing/synctest"

	"github.com/pharos-registry/pharos/persistence/notes"
	"github.com/pharos-registry/pharos/service/naming"
)

// populatedEntry returns a fileEntry in which every field has a distinct value, so that the test
// detects a field that the codec omits.
func populatedEntry() fileEntry {
	var n fileEntry
	next := int64(0)
	var fill func(v reflect.Value)
	fill = func(v reflect.Value) {
		next += 97
		switch v.Kind() {
		case reflect.Pointer:
			v.Set(reflect.New(v.Type().Elem()))
			fill(v.Elem())
		case reflect.Struct:
			for _, field := range v.Fields() {
				if field.CanSet() { // unexported fields are not saved
					fill(field)
				}
			}
		case reflect.Slice:
			v.Set(reflect.MakeSlice(v.Type(), 2, 2))
			fallthrough
		case reflect.Array:
			for i := range v.Len() {
				fill(v.Index(i))
			}
		case reflect.String:
			v.SetString(fmt.Sprint("名", next))
		case reflect.Bool:
			v.SetBool(true)
		default:
			v.Set(reflect.ValueOf(next).Convert(v.Type()))
		}
	}
	fill(reflect.ValueOf(&n).Elem())
	for i := range n.Record.Trouble.Outages {
		n.Record.Trouble.Outages[i].Ongoing = false
	}
	return n
}

func TestFileEntryRoundTrip(t *testing.T) {
	want := populatedEntry()
	former, err := json.Marshal(want)
	if err != nil {
		t.Fatal(err)
	}
	stored := want.append(nil)
	for form, b := range map[string][]byte{"today's form": stored, "the JSON of 66254ba": former} {
		if got, ok := parseFileEntry(b); !ok || !reflect.DeepEqual(got, want) {
			t.Errorf("%s is read as %+v, %v", form, got, ok)
		}
	}
	want.Record.Attendance = attended
	stored = want.append(nil) // as 0.6.0 wrote it, without the optional last field
	if got, ok := parseFileEntry(stored); !ok || !reflect.DeepEqual(got, want) {
		t.Errorf("a record without attendance is read as %+v, %v", got, ok)
	}
	for n := range stored {
		if _, ok := parseFileEntry(stored[:n]); ok {
			t.Errorf("the first %d of %d bytes pass for a record", n, len(stored))
		}
	}
}

func FuzzNote(f *testing.F) {
	f.Add(new(populatedEntry()).append(nil))
	f.Fuzz(func(t *testing.T, b []byte) {
		if n, ok := parseFileEntry(b); ok {
			once := n.append(nil)
			if again, ok := parseFileEntry(once); !ok || len(again.append(nil)) != len(once) {
				t.Errorf("%q is not read as it was written", once)
			}
		}
	})
}

// Regardless of instance churn, a node retains only the most recently departed instances, and its
// file stays small.
func TestDepartedInstancesAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // in real time, a slow run would count as a pause
		s, _ := newLoadedService(t)
		s.troubled, s.o.Exempt = map[naming.Key]*record{}, func(naming.Key) bool { return false }
		const many, each, deployments = 2000, 50, 3
		s.clock.Now -= many / 2 * deployments // the deployments end now
		key := func(i int) naming.Key {
			return naming.Key{Namespace: "public", Group: "G", Service: fmt.Sprint("s", i)}
		}
		current := make([]*naming.Instance, each)
		feed := naming.OpenFeed(s.o.Naming.Registry)
		feed.Close()
		for round := range deployments {
			for i := range many {
				for j := range current {
					current[j] = &naming.Instance{IP: fmt.Sprint("10.", round, ".", i, ".", 100+j), Weight: 1, Healthy: true, Enabled: true}
				}
				s.clock.Now += toUint32(i % 2)
				s.update(key(i), current, nil)
			}
		}
		s.update(key(many-1), nil, nil)
		s.update(key(many), current, nil)
		s.update(key(many), nil, nil)
		s.lastSweep = s.clock.Now
		s.sample(feed)

		departed := 0
		for _, r := range s.records {
			departed += r.departedCount()
		}
		if departed != s.departedTotal || departed > maxDeparted || departed < maxDeparted/2 || s.records[key(0)].departedCount() > 0 || s.records[key(many)].departedCount() != each {
			t.Errorf("%d instances that have left are remembered, and %d counted; want the last ones, at most %d", departed, s.departedTotal, maxDeparted)
		}
		file := notes.New(t.TempDir() + "/sla.bin")
		defer func() { _ = file.Close() }()
		s.save(file)
		if file.Size() > int64(30*many*each+50*departed) {
			t.Errorf("the file has %d bytes", file.Size())
		}
	})
}
