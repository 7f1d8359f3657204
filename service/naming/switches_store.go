package naming

import (
	"maps"
	"sync"
	"sync/atomic"
)

// switchStore holds the active Switches and the heartbeat responses that depend on them. Reads are
// lock-free. Call reset before the first read.
type switchStore struct {
	mu      sync.Mutex // serializes writers; a leaf lock
	current atomic.Pointer[Switches]
	replies atomic.Pointer[beatReplies]
}

// load returns the active switches, which callers must not modify.
func (st *switchStore) load() *Switches { return st.current.Load() }

// beatReplies returns the heartbeat responses for the active switches.
func (st *switchStore) beatReplies() *beatReplies { return st.replies.Load() }

// reset restores the default switches.
func (st *switchStore) reset() {
	st.mu.Lock()
	defer st.mu.Unlock()
	st.publish(defaultSwitches())
}

// update applies set to a copy of the active switches, and publishes the copy unless set fails.
func (st *switchStore) update(set setter, value string) error {
	st.mu.Lock()
	defer st.mu.Unlock()
	sw := *st.load()
	sw.LimitedURLs = maps.Clone(sw.LimitedURLs)
	if _, err := set(&sw, value); err != nil {
		return err
	}
	st.publish(&sw)
	return nil
}

// publish makes sw the active switches. st.mu must be held.
func (st *switchStore) publish(sw *Switches) {
	st.current.Store(sw)
	st.replies.Store(newBeatReplies(sw))
}
