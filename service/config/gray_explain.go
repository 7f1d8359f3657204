package config

// Candidate is a canary version together with the result of matching its rule against a client.
type Candidate struct {
	*Copy

	Rule    string // as stored
	Matches bool
}

// Candidates returns the canary versions in order of precedence, each with whether its rule matches
// client v.
func (it *Item) Candidates(v Viewer) []Candidate {
	if it == nil {
		return nil
	}
	out := make([]Candidate, len(it.grays))
	for i := range it.grays {
		g := &it.grays[i]
		out[i] = Candidate{g.Copy, g.storedRule, g.matches(v)}
	}
	return out
}
