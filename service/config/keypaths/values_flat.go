package keypaths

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
	return s.valuesOf(c.parse())
}

func (s Secrets) valuesOf(t *tree) map[string]Value {
	if t == nil {
		return nil
	}
	all := t.settings(readOptions{secrets: s.Spans(t.text), shows: s.Shows})
	if all == nil {
		return nil
	}
	values := map[string]Value{}
	for k, setting := range all {
		for path, l := range setting.leaves {
			v := l.value()
			values[k.profile+"\n"+path] = Value{settingKey{k.profile, l.label}.String(), v.tag + " " + v.text}
		}
	}
	return values
}
