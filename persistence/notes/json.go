package notes

import (
	"encoding/json"
	"errors"
	"iter"
)

// SaveJSON appends the values that have changed, or writes all of them if the file is new or
// mostly outdated. A nil value removes its key.
func (f *File) SaveJSON(values func(all bool) iter.Seq2[string, any]) error {
	var failed error
	encoded := func(all bool) iter.Seq2[string, []byte] {
		return func(yield func(string, []byte) bool) {
			for key, value := range values(all) {
				b, err := json.Marshal(value)
				if failed = errors.Join(failed, err); string(b) == "null" {
					b = nil
				}
				if !yield(key, b) {
					return
				}
			}
		}
	}
	old, err := f.Append(encoded(false))
	if old || err != nil {
		err = f.Rewrite(encoded(true))
	}
	return errors.Join(err, failed)
}
