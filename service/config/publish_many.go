package config

import (
	"context"
	"sync"

	"github.com/pharos-registry/pharos/service"
)

// Limits of how many configs are published at once, so that the database can write them
// together.
const (
	atOnce      = 32
	atOnceBytes = 4 << 20 // of contents, unless one is larger
)

// many publishes configs, each of which is read when it is its turn.
type many struct {
	s      *Service
	keys   []Key
	policy Policy
	read   func(i int) (*Publish, error) // returns nil for one that was removed meanwhile
	out    Imported
}

// publishEach publishes configs in their order. Any error but that a config exists ends
// it; what was published stays.
func (s *Service) publishEach(ctx context.Context, keys []Key, policy Policy, tell func(done, of int), read func(i int) (*Publish, error)) (*Imported, error) {
	if err := s.o.admit(ctx, keys...); err != nil {
		return nil, err
	}
	if tell == nil {
		tell = func(int, int) {}
	}
	m := many{s: s, keys: keys, policy: policy, read: read}
	for done := 0; done < len(keys); {
		tell(done, len(keys))
		batch, err := m.next(done)
		if err != nil {
			return nil, err
		}
		goOn, err := m.count(done, m.publish(ctx, batch))
		if err != nil {
			return nil, err
		}
		if done += len(batch); !goOn {
			for _, k := range keys[done:] {
				m.out.SkippedData = append(m.out.SkippedData, Named{k.DataID, k.Group})
			}
			break
		}
	}
	m.out.Skipped = len(m.out.SkippedData)
	tell(len(keys), len(keys))
	return &m.out, nil
}

// next reads the next configs that can be published at once: none twice, and if the first
// existing config ends the import, only one.
func (m *many) next(from int) ([]*Publish, error) {
	most := atOnce
	if m.s.o.CheckQuotas { // which are checked before the write
		most = 1
	}
	var all []*Publish
	seen, size := make(map[Key]bool, most), 0
	for i := from; i < len(m.keys) && len(all) < most && size < atOnceBytes; i++ {
		k := m.keys[i]
		last := m.policy == Abort && m.s.cache.Get(k) != nil
		if len(all) > 0 && (last || seen[k]) {
			break
		}
		p, err := m.read(i)
		if err != nil && len(all) > 0 { // it occurs again after the ones before it are published
			break
		}
		if err != nil {
			return nil, err
		}
		if all = append(all, p); last {
			break
		}
		if seen[k] = true; p != nil {
			size += len(p.Content)
		}
	}
	return all, nil
}

// outcome is the result for one config; none is for one that was removed meanwhile.
type outcome struct {
	none bool
	err  error
}

func (m *many) publish(ctx context.Context, batch []*Publish) []outcome {
	out := make([]outcome, len(batch))
	var wg sync.WaitGroup
	for i, p := range batch {
		if p == nil {
			out[i].none = true
			continue
		}
		wg.Go(func() { out[i].err = m.s.publishFormal(ctx, *p, m.policy != Overwrite) })
	}
	wg.Wait()
	return out
}

// count adds the results for the configs from the given one on. goOn is false if the
// import ends because one exists.
func (m *many) count(from int, all []outcome) (goOn bool, err error) {
	goOn = true
	for i, x := range all {
		name := Named{m.keys[from+i].DataID, m.keys[from+i].Group}
		switch {
		case x.none:
		case x.err == nil:
			m.out.Succeeded++
		case service.CodeOf(x.err) != service.Conflict:
			return false, x.err
		case m.policy == Skip:
			m.out.SkippedData = append(m.out.SkippedData, name)
		default:
			m.out.Failed = append(m.out.Failed, name)
			goOn = false
		}
	}
	return goOn, nil
}
