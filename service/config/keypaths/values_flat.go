package keypaths

import "slices"

// Value is the effective value of a key.
type Value struct {
	Label string // the key for messages, without any name that is part of a secret
	Text  string // equal for two values that clients read in the same way
}

// Values returns the values of a text by key, with each Spring profile's own values under separate
// keys. It returns nil if the text cannot be parsed into keys.
func (s Secrets) Values(format, text string) map[string]Value {
	return s.valuesOf(parseAsRead(format, text))
}

// ValuesOf is like Values, but does not parse YAML content again. format is the result of Format.
func (s Secrets) ValuesOf(format string, c *Content) map[string]Value {
	if format != "yaml" || c.format != format {
		return s.Values(format, c.text)
	}
	if !c.hasTree {
		c.tree, c.hasTree = c.parse(), true
	}
	return s.valuesOf(c.tree)
}

func (s Secrets) valuesOf(t *tree) map[string]Value {
	if t == nil {
		return nil
	}
	documents, ok := t.documents(readOptions{secrets: s.Spans(t.text), shows: s.Shows})
	if !ok {
		return nil
	}
	documents = slices.DeleteFunc(documents, func(leaves []leaf) bool { return len(leaves) == 0 })
	if len(documents) == 1 && !slices.ContainsFunc(documents[0], leaf.isActivation) { // nothing is overridden
		values := make(map[string]Value, len(documents[0]))
		for _, l := range documents[0] {
			if !l.isEmptyDocument() {
				addValue(values, "", l)
			}
		}
		return values
	}
	all := t.overlay(documents, false)
	if all == nil {
		return nil
	}
	values := map[string]Value{}
	for k, setting := range all {
		for _, l := range setting.leaves {
			addValue(values, k.profile, l)
		}
	}
	return values
}

func addValue(values map[string]Value, profile string, l leaf) {
	v := l.value()
	values[profile+"\n"+l.path] = Value{settingKey{profile, l.label}.String(), v.tag + " " + v.text}
}
