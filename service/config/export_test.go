package config

// Waiting reports whether w is subscribed. Only the owner of w may call it.
func (w *Waiter) Waiting() bool { return w.entry != nil }
