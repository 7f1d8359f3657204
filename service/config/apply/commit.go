package apply

import (
	"encoding/json"
	"fmt"
	"regexp"
	"time"

	"github.com/pharos-registry/pharos/service"
)

// Commit is a Git commit.
type Commit struct {
	ID   string `json:"id"`
	Time int64  `json:"time"` // the committer's time, in Unix milliseconds
}

// String returns the short ID and the time.
func (c Commit) String() string {
	return fmt.Sprintf("%.12s (%s UTC)", c.ID, time.UnixMilli(c.Time).UTC().Format(time.DateTime))
}

// Relation is how a recorded commit is related to the commit that is being applied.
type Relation string

// The relations.
const (
	Ancestor   Relation = "ancestor"
	Descendant Relation = "descendant"
	Unrelated  Relation = "unrelated" // on another branch, or absent from the client's repository
)

// Source is the commit that an apply reads its files from.
type Source struct {
	Commit

	// Known holds the relation of each recorded commit that the client has seen, by ID. Only the client has the
	// repository. Known is also a precondition: the apply fails where another commit was recorded since.
	Known map[string]Relation `json:"known,omitempty"`
	// AllowOlder permits replacing what the later commits in Known wrote.
	AllowOlder bool `json:"allowOlder,omitempty"`
}

var commitID = regexp.MustCompile(`^[0-9a-f]{40}([0-9a-f]{24})?$`)

// IsCommitID reports whether id is a full SHA-1 or SHA-256 object name.
func IsCommitID(id string) bool { return commitID.MatchString(id) }

// ParseSource parses the JSON encoding of a Source. It returns nil for an empty string.
func ParseSource(text string) (s *Source, _ error) {
	const maxLength = 128 * (maxCommits + 1)
	if text == "" {
		return nil, nil
	}
	if len(text) > maxLength || json.Unmarshal([]byte(text), &s) != nil || s == nil || !s.isValid() {
		return nil, service.Errorf(service.BadParam, "commit must be a JSON object with a full commit ID, its time, and the relations of at most %d commits", maxCommits).
			Because("not_json").At("commit")
	}
	return s, nil
}

func (s *Source) isValid() bool {
	for id, r := range s.Known {
		if !IsCommitID(id) || (r != Ancestor && r != Descendant && r != Unrelated) {
			return false
		}
	}
	return IsCommitID(s.ID) && s.Time >= 0 && len(s.Known) <= maxCommits
}

// mayReplace reports whether s may replace what a recorded commit wrote.
func (s *Source) mayReplace(recorded Commit) bool {
	_, isKnown := s.Known[recorded.ID]
	return recorded.ID == s.ID || (isKnown && (s.AllowOlder || !s.precedes(recorded)))
}

// precedes reports whether a recorded commit is later than s, by ancestry or else by time.
func (s *Source) precedes(recorded Commit) bool {
	r := s.Known[recorded.ID]
	return r == Descendant || (r != Ancestor && recorded.Time > s.Time)
}
