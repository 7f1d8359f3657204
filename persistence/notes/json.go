package notes

import (
	"encoding/json"
	"errors"
	"iter"
)

// Save appends the changed records, which it gets by calling values(false). If the file is new or
// mostly outdated, or appending fails, it rewrites the file with all records, from values(true). A
// nil value deletes its key.
func (f *File) Save(values func(all bool) iter.Seq2[string, []byte]) error {
	outdated, err := f.Append(values(false))
	if outdated || err != nil {
		return f.Rewrite(values(true))
	}
	return nil
}

// SaveJSON encodes each value as JSON and saves the records. It appends values(false), the changed
// records, or rewrites the file with values(true), all records. A value that encodes as null
// deletes its key. A value that cannot be encoded is skipped and reported in the error.
func (f *File) SaveJSON(values func(all bool) iter.Seq2[string, any]) error {
	var failed error
	encoded := func(all bool) iter.Seq2[string, []byte] {
		return func(yield func(string, []byte) bool) {
			for key, value := range values(all) {
				b, err := json.Marshal(value)
				if err != nil { // a nil value would delete the key
					failed = errors.Join(failed, err)
					continue
				}
				if string(b) == "null" {
					b = nil
				}
				if !yield(key, b) {
					return
				}
			}
		}
	}
	err := f.Save(encoded)
	return errors.Join(err, failed)
}
