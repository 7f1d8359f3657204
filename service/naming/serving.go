package naming

// Serving reports whether callers send traffic to the instance: it is healthy, is enabled and has a
// positive weight. To account for a rollout, call it on an instance of View.Served.
func (i *Instance) Serving() bool { return i.Healthy && i.Enabled && i.Weight > 0 }

// Serving returns the number of serving instances in the list that callers receive.
func (v *View) Serving() (n int) {
	for _, in := range v.Served().Instances {
		n += oneIf(in.Serving())
	}
	return n
}

// Standby returns the number of instances that would serve if a rollout did not exclude them. They
// take over if the serving instances fail, so they are neither serving nor faulty.
func (v *View) Standby() (n int) {
	for i, served := range v.Served().Instances {
		n += oneIf(v.Instances[i].Serving() && !served.Serving())
	}
	return n
}

// Serving returns the same count as View.Serving.
func (b *Brief) Serving() int { return int(b.servingCount) }

// Standby returns the same count as View.Standby.
func (b *Brief) Standby() int { return int(b.standbyCount) }

// rolloutView returns the View of e if a split divides its traffic, and otherwise nil. e.mu must be
// held.
func (e *entry) rolloutView() *View {
	if e.canary == nil || e.canary.Chosen == nil {
		return nil
	}
	return e.buildView(e.canary, e.overlay, func(reg *registration) *Instance { return reg.effective.Load() })
}

// appendMonitored appends the instances whose availability is measured. They are the instances that
// callers receive, except that a standby instance keeps its own values. Otherwise a rollout would
// look like a loss of instances, and trigger its own guard. e.mu must be held.
func (e *entry) appendMonitored(all []*Instance) []*Instance {
	v := e.rolloutView()
	if v == nil {
		for _, reg := range e.regs {
			all = append(all, reg.effective.Load())
		}
		return all
	}
	for i, in := range v.served.Instances {
		if !in.Serving() {
			in = v.Instances[i]
		}
		all = append(all, in)
	}
	return all
}
