package keypaths

// Value is the effective value of a key.
type Value struct {
	Label string // the key for messages, without any name that is part of a secret
	Text  string // equal for two values that clients read in the same way
}

// Values returns the values of a text by key, with each Spring profile's own values under separate
// keys. It returns nil if the text cannot be parsed into keys.
func (s Secrets) Values(format, text string) map[string]Value {
	t := parseAsRead(format, text)
	if t == nil {
		return nil
	}
	all := t.settings(readOptions{secrets: s.Spans(text), shows: s.Shows})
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
