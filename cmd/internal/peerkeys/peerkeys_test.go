package peerkeys

import (
	"context"
	"crypto/ed25519"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"
)

// A key stays trusted through an outage of any length and through a restart. It is forgotten only
// after the database has shown no proof for five minutes.
func TestKeysAreForgottenOnlyWhileTheDatabaseIsAvailable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		dir, other := t.TempDir(), Temporary(nil)
		trustsAfter := func(d time.Duration, proven []string, failure error) bool {
			r, err := Open(dir, func(context.Context, string) ([]string, error) { return proven, failure })
			if err != nil {
				t.Fatal(err)
			}
			ctx, cancel := context.WithTimeout(t.Context(), d)
			defer cancel()
			r.Run(ctx, slog.New(slog.DiscardHandler))
			return r.trusts(ctx, ed25519.PublicKey(other.private[ed25519.SeedSize:]))
		}
		for _, step := range []struct {
			name    string
			runs    time.Duration
			proven  []string
			failure error
			want    bool
		}{
			{"before any proof", time.Minute, nil, nil, false},
			{"with a proof", time.Minute, []string{other.public}, nil, true},
			{"during an outage", time.Hour, nil, errors.New("unreachable"), true},
			{"shortly after the proof expired", 4 * time.Minute, nil, nil, true},
			{"long after the proof expired", 6 * time.Minute, nil, nil, false},
			{"during the next outage", time.Minute, nil, errors.New("unreachable"), false},
		} {
			if got := trustsAfter(step.runs, step.proven, step.failure); got != step.want {
				t.Errorf("%s: trusted is %v, want %v", step.name, got, step.want)
			}
		}
	})
}

func TestTruncatedKeyIsRejected(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, keyFile), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := Open(dir, nil); err == nil {
		t.Error("an empty key file was accepted")
	}
}
