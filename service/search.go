package service

import "strings"

// Search is a text that names are searched for. It is case-insensitive, and matches
// anywhere in a name; with a "*", which stands for any text, it matches the whole name.
type Search struct {
	pieces []string // between the wildcards, in lower case
	whole  bool
}

// SearchFor returns the Search for a text.
func SearchFor(text string) Search {
	text = strings.ToLower(strings.TrimSpace(text))
	if strings.Contains(text, "*") {
		return Search{strings.Split(text, "*"), true}
	}
	return Search{pieces: []string{text}}
}

// Blank reports whether it matches every name, as the zero value does.
func (s Search) Blank() bool { return len(s.pieces) == 0 || len(s.pieces) == 1 && s.pieces[0] == "" }

// Match reports whether it matches a name.
func (s Search) Match(name string) bool {
	if s.Blank() {
		return true
	}
	name = strings.ToLower(name)
	if !s.whole {
		return strings.Contains(name, s.pieces[0])
	}
	first, last := s.pieces[0], s.pieces[len(s.pieces)-1]
	if len(name) < len(first)+len(last) || !strings.HasPrefix(name, first) || !strings.HasSuffix(name, last) {
		return false
	}
	name = name[len(first) : len(name)-len(last)]
	for _, p := range s.pieces[1 : len(s.pieces)-1] {
		i := strings.Index(name, p)
		if i < 0 {
			return false
		}
		name = name[i+len(p):]
	}
	return true
}

// Items returns the items of a list that is separated by commas, nil if it is blank.
func Items(list string) []string {
	if strings.TrimSpace(list) == "" {
		return nil
	}
	return strings.Split(strings.TrimRight(list, ","), ",")
}
