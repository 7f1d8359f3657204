package persistence

import (
	"hash/maphash"
	"testing"
)

func TestReadIsDiscardedAfterConcurrentWrite(t *testing.T) {
	t.Parallel()
	l, k := stripedLock{seed: maphash.MakeSeed()}, ConfigKey{DataID: "a"}
	for _, op := range []Op{RemoveConfig{ConfigKey: k}, RemoveConfigs{}} {
		release := l.acquire(op)
		during := l.releases.Load()
		release()
		l.ifUnchanged(k, during, func() { t.Errorf("a read that began during %T was applied", op) })
		applied := false
		if l.ifUnchanged(k, l.releases.Load(), func() { applied = true }); !applied {
			t.Errorf("a read that began after %T was discarded", op)
		}
	}
}
