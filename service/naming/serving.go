package naming

// Serving reports whether callers send traffic to the instance: it is healthy, is enabled and has a
// positive weight. To account for a rollout, call it on an instance of View.Served.
func (i *Instance) Serving() bool { return i.Healthy && i.Enabled && i.Weight > 0 }
