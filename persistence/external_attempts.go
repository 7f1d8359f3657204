package persistence

// ObserveAttempts registers fn to be called before each write to a config in an external database. The
// function that fn returns is called with the write's error; a failed write may still have been
// committed. Neither function may block. Call ObserveAttempts once, before the first write.
func (d *DB) ObserveAttempts(fn func(ConfigKey) (done func(error))) { d.attemptObserver = fn }

func (d *DB) beginAttempt(op Op) (done func(error)) {
	var attempts []func(error)
	if d.attemptObserver != nil {
		for _, k := range keysOf(op) {
			attempts = append(attempts, d.attemptObserver(k))
		}
	}
	return func(err error) {
		for _, done := range attempts {
			done(err)
		}
	}
}
