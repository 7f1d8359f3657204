package config

import (
	"hash/maphash"
	"sync"

	"github.com/pharos-registry/pharos/service/config/keypaths"
)

// validTexts remembers the texts that have recently passed the syntax check, so that a preview and the write
// that follows it parse each text once. It holds only hashes. The zero value is ready to use.
type validTexts struct {
	mu                sync.Mutex // guards the following fields
	seed              maphash.Seed
	current, previous map[uint64]bool // current replaces previous when it has MaxSteps entries
}

// check returns the result of [keypaths.Check].
func (v *validTexts) check(typ, name, content string) []keypaths.Fault {
	sum := maphash.Comparable(v.hashSeed(), [...]string{typ, name, content})
	if v.has(sum) {
		return nil
	}
	faults := keypaths.Check(typ, name, content)
	if len(faults) == 0 {
		v.add(sum)
	}
	return faults
}

func (v *validTexts) hashSeed() maphash.Seed {
	v.mu.Lock()
	defer v.mu.Unlock()
	if v.current == nil {
		v.seed, v.current = maphash.MakeSeed(), map[uint64]bool{}
	}
	return v.seed
}

func (v *validTexts) has(sum uint64) bool {
	v.mu.Lock()
	defer v.mu.Unlock()
	return v.current[sum] || v.previous[sum]
}

func (v *validTexts) add(sum uint64) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.current) == MaxSteps {
		v.previous, v.current = v.current, map[uint64]bool{}
	}
	v.current[sum] = true
}
