package persistence_test

import (
	"bytes"
	"encoding/json"
	"flag"
	"os"
	"path/filepath"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pharos-registry/pharos/persistence"
)

var update = flag.Bool("update", false, "write golden files of ops that have none")

// sampleOps returns an example of each op other than those for service discovery.
func sampleOps() []persistence.Op {
	k := persistence.ConfigKey{Tenant: "dev", Group: "G", DataID: "app.yaml"}
	w := writer("ann")
	q := &persistence.Quotas{Cluster: 1, Group: 2, Tenant: 3, Percent: 4}
	of := persistence.EnsureCapacity{Of: persistence.CapacityOf{Tenant: true, Name: "dev"}, Quotas: *q, Time: now}
	claim := persistence.LockClaim{Kind: "REENTRANT", Name: "job", Owner: "ann", Now: now, Origin: "o", Serial: 7}
	return []persistence.Op{
		persistence.PublishConfig{
			ConfigKey: k, Writer: w, Content: "a: <1>\n", MD5: digest("a: <1>\n"), EncryptedDataKey: "key", AppName: new("app"), Tags: new("x,y"), Type: new("yaml"),
			Desc: new("d"), Use: new("u"), Effect: new("e"), Schema: new("s"), CAS: digest("x"), InsertOnly: true, Count: q,
		},
		persistence.PublishConfig{ConfigKey: k, Writer: w, Content: "b", MD5: digest("b"), Keep: true, NewType: "yaml"},
		persistence.PublishConfig{ConfigKey: k, Writer: w, Content: "c", MD5: digest("c"), LastModified: now},
		persistence.RemoveConfig{ConfigKey: k, Writer: w, Count: q},
		persistence.RemoveConfig{ConfigKey: k, Writer: w, LastModified: now},
		persistence.RemoveConfig{ConfigKey: k, Writer: w, Grays: true},
		persistence.RemoveConfigs{IDs: []int64{1, 2}, Writer: w, Count: q},
		persistence.RemoveConfigs{IDs: []int64{1, 2}, Writer: w, Grays: true},
		persistence.UpdateMetadata{ConfigKey: k, Tags: new(""), Desc: new("d")},
		persistence.PublishGray{
			ConfigKey: k, Writer: w, Name: "beta", Rule: persistence.BetaRule("10.0.0.1"), Content: "c", MD5: digest("c"), EncryptedDataKey: "key",
			AppName: "app", CAS: digest("x"), Max: 10,
		},
		persistence.PublishGray{ConfigKey: k, Writer: w, Name: "tag_y", Rule: persistence.TagRule("y"), Content: "c", MD5: digest("c"), InsertOnly: true, Max: 10},
		persistence.RemoveGray{ConfigKey: k, Writer: w, Name: "tag_x"},
		persistence.RemoveGray{ConfigKey: k, Writer: w, Name: "tag_y", CAS: digest("c")},
		persistence.PurgeHistory{Before: now, Keep: 5, Limit: 1000},
		persistence.ImportHistory{Group: "G", DataID: "moved", Rows: []persistence.History{{Content: "c", MD5: digest("c"), Op: "I", Modified: now}}},
		of,
		persistence.UpdateCapacity{EnsureCapacity: of, Quota: new(int64(1)), MaxSize: new(int64(2)), MaxAggrCount: new(int64(3)), MaxAggrSize: new(int64(4))},
		persistence.CorrectUsage{Time: now},
		persistence.InitCapacity{Quotas: *q, Time: now},
		persistence.MergeAggregate{ConfigKey: k},
		persistence.CorrectDigests{Table: 1, Rows: []persistence.DigestCorrection{{ID: 1, Modified: 7, Old: digest("a"), New: digest("b")}}},
		persistence.CreateTenant{ID: "dev", Name: "Dev", Desc: new("d"), Time: now},
		persistence.UpdateTenant{ID: "dev", Name: "Dev", Desc: new("d"), Time: now},
		persistence.RemoveTenant{ID: "dev"},
		persistence.CreateUser{Name: "u", Password: "hash", First: "ROLE_ADMIN"},
		persistence.UpdatePassword{Name: "u", Password: "hash"},
		persistence.AccountBatch{
			Revocations: []persistence.RevokeTokens{{User: "app", Before: now}}, Users: []persistence.CreateUser{{Name: "app", Password: "hash"}},
			Grants:   []persistence.AddPermission{{Role: "app:app", Resource: "dev:*:*", Action: "r"}},
			Removals: []persistence.RemovePermission{{Role: "app:app", Resource: "old:*:*", Action: "r"}},
			Roles:    []persistence.AddRole{{Role: "app:app", User: "app"}},
		},
		persistence.CreateUser{Name: "off", Password: "hash", Disabled: true},
		persistence.UpdatePassword{Name: "off", Password: "hash", Enabled: new(true)},
		persistence.RemoveUser{Name: "u", Roles: true},
		persistence.AddRole{Role: "r", User: "u"},
		persistence.RemoveRole{Role: "r", User: "u"},
		persistence.AddPermission{Role: "r", Resource: "dev:*:*", Action: "rw"},
		persistence.RemovePermission{Role: "r", Resource: "dev:*:*", Action: "rw"},
		persistence.RevokeTokens{User: "u", Before: now},
		persistence.EndSession{User: "u", ID: "s", Before: now, Kept: "k", Since: now, Expires: now.Add(time.Hour), Now: now, Max: 10},
		persistence.PutPreference{User: "u", Name: "views", Value: "[]", Bounds: persistence.PreferenceBounds{Names: 1, Bytes: 2, Rows: 3}},
		persistence.PutPolicy{Tenant: "dev", Policy: `{"protected":true}`, Rows: 9},
		persistence.PutZone{Name: "corp.example.", Serial: 7, Body: "{}", Rows: 9},
		persistence.AcquireLock{LockClaim: claim, Expires: now.Add(time.Minute), Reentrant: true, Rows: 9},
		persistence.RenewLock{LockClaim: claim, Expires: now.Add(time.Hour)},
		persistence.ReleaseLock{LockClaim: claim},
		persistence.ShortenLock{LockKey: claim.LockKey, From: now.Add(time.Hour), To: now},
		persistence.PurgeLocks{Now: now},
		persistence.PutDocument{Kind: "card", Key: "k", Modified: 7, Author: "u", Body: "{}", History: 2, Rows: 9},
		persistence.FollowCopy{
			Puts:   []persistence.PutDocument{{Kind: "store", Key: "copy", Body: "{}", Rows: 9}},
			Remove: []string{"pharos_documents\tkind\t\"gone\""}, Now: now,
		},
	}
}

// Every op encoding that was ever released must still decode to the same op and apply. Golden files
// must never change.
func TestGoldenOps(t *testing.T) {
	db, seen := open(t), map[string]bool{}
	for _, op := range sampleOps() {
		name := reflect.TypeOf(op).Name()
		_, isDowngradable := op.(interface{ Earlier() persistence.Op })
		switch {
		case isDowngradable && persistence.Since(op) > 1:
			name += strconv.Itoa(persistence.Since(op))
		case seen[name]:
			name += "2" // this variant has its own op code
		}
		seen[name] = true
		path := filepath.Join("testdata", "ops", name+".golden")
		b := must(persistence.Marshal(op))(t)
		if _, err := os.Stat(path); os.IsNotExist(err) && *update {
			if err := os.WriteFile(path, b, 0o600); err != nil {
				t.Fatal(err)
			}
		}
		golden := must(os.ReadFile(path))(t)
		got, err := persistence.Unmarshal(golden)
		if err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		if d := cmp.Diff(op, got, cmp.AllowUnexported(persistence.PurgeHistory{})); d != "" {
			t.Errorf("%s: %s", name, d)
		}
		if !bytes.Equal(golden[:2], b[:2]) {
			t.Errorf("%s: another code", name)
		}
		if _, err := db.Apply(t.Context(), got); err != nil && !strings.Contains(err.Error(), "not found") {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestUnmarshalRejectsInvalidOps(t *testing.T) {
	for name, b := range map[string]string{
		"empty": "", "short": "\x00", "no op": "\xff\xff{}", "copy of rows": "\x00\x00{}", "no json": "\x00\xc8{", "another type": "\x00\xc8[]", "a text for a number": "\x00\xca{\"IDs\":\"x\"}",
	} {
		if op, err := persistence.Unmarshal([]byte(b)); err == nil {
			t.Errorf("%s: %+v", name, op)
		}
	}
}

func FuzzUnmarshal(f *testing.F) {
	for _, op := range sampleOps() {
		b, err := persistence.Marshal(op)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(b)
	}
	db := open(f)
	f.Fuzz(func(t *testing.T, b []byte) {
		op, err := persistence.Unmarshal(b)
		if err != nil {
			return
		}
		again, err := persistence.Marshal(op)
		if err != nil {
			t.Fatal(err)
		}
		if back, err := persistence.Unmarshal(again); err != nil || !sameJSON(t, op, back) {
			t.Fatalf("%T: %v", op, err)
		}
		// The database must stay usable whether the op succeeds or is rejected.
		_, _ = db.Apply(t.Context(), op)
		if _, err := db.CountConfigs(t.Context()); err != nil {
			t.Fatal(err)
		}
	})
}

func sameJSON(t *testing.T, a, b any) bool {
	t.Helper()
	return bytes.Equal(must(json.Marshal(a))(t), must(json.Marshal(b))(t))
}

// No op may require a version above LogVersion.
func TestSince(t *testing.T) {
	for _, op := range sampleOps() {
		if v := persistence.Since(op); v < 1 || v > persistence.LogVersion {
			t.Errorf("%T is of version %d, the program of %d", op, v, persistence.LogVersion)
		}
	}
}

func TestTooLong(t *testing.T) {
	long := strings.Repeat("ä", 600)
	for want, op := range map[string]persistence.Op{
		"username": persistence.CreateUser{Name: long}, "role": persistence.AddRole{Role: long}, "resource": persistence.AddPermission{Resource: long},
		"namespaceName": persistence.CreateTenant{Name: long}, "tag": persistence.PublishGray{Name: long}, "": persistence.RemoveUser{Name: long},
	} {
		if got, limit := persistence.TooLong(op); got != want || (limit > 0) != (want != "") {
			t.Errorf("%T: %q, over %d, not %q", op, got, limit, want)
		}
	}
}
