package changerequest

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"strings"
	"time"

	"github.com/pharos-registry/pharos/persistence"
	"github.com/pharos-registry/pharos/persistence/seal"
	"github.com/pharos-registry/pharos/service"
	"github.com/pharos-registry/pharos/service/base/records"
	"github.com/pharos-registry/pharos/service/config"
)

const contentKind = "draft content"

// contentStore stores the changes of each change request as one document, which is encrypted if
// configs are.
type contentStore struct {
	store   records.Store
	keyring *seal.Keyring
}

func encryptionContext(id string) []byte { return []byte(contentKind + " " + id) }

// requestBody is the content of a change request. Without extras it is stored as a plain list of
// changes, and otherwise as an object.
type requestBody struct {
	Changes []Change
	Extras  []config.Extra
}

func (c contentStore) encode(id string, body requestBody) (string, error) {
	b, err := json.Marshal(body.Changes)
	if len(body.Extras) > 0 {
		b, err = json.Marshal(body)
	}
	switch {
	case len(b) > maxBytes:
		return "", tooLargeError()
	case err != nil || !c.keyring.Seals():
		return string(b), err
	}
	return c.keyring.Seal(encryptionContext(id), b)
}

func (c contentStore) put(ctx context.Context, id string, oldRevision int64, text string) error {
	_, err := c.store.Write(ctx, persistence.PutDocument{
		Rows: 2 * maxTotalRequests,
		Kind: contentKind, Key: id, Revision: oldRevision, Modified: time.Now().UnixMilli(), Body: text,
	})
	return service.Stored(err)
}

// document returns the stored document of a change request. Its Body is empty if there is none.
func (c contentStore) document(ctx context.Context, id string) (persistence.Document, error) {
	all, err := c.store.DB.DocumentHistory(ctx, contentKind, id)
	if err != nil || len(all) == 0 {
		return persistence.Document{}, service.Stored(err)
	}
	return all[0], nil
}

func (c contentStore) read(ctx context.Context, id string) (body requestBody, err error) {
	d, err := c.document(ctx, id)
	if err != nil {
		return body, err
	}
	b := []byte(d.Body)
	if strings.HasPrefix(d.Body, seal.Prefix) {
		b, err = c.keyring.Open(encryptionContext(id), d.Body)
	}
	var into any = &body.Changes
	if bytes.HasPrefix(b, []byte("{")) {
		into = &body
	}
	if err = errors.Join(err, json.Unmarshal(b, into)); err != nil {
		return body, service.Wrap(service.NotFound, err, "the change request's content has expired or its encryption key is missing; submit the change request again").
			Because("request_content_lost")
	}
	return body, nil
}

func (c contentStore) remove(ctx context.Context, id string) error {
	d, err := c.document(ctx, id)
	if d.Body == "" {
		return err
	}
	return c.put(ctx, id, d.Revision, "")
}

// reencrypt re-encrypts a change request's content with the current key. Content that no key can
// decrypt is left unchanged, and is not an error.
func (c contentStore) reencrypt(ctx context.Context, id string) error {
	d, err := c.document(ctx, id)
	if d.Body == "" {
		return err
	}
	if text, same, err := c.keyring.Reseal(encryptionContext(id), d.Body); err == nil && !same {
		return c.put(ctx, id, d.Revision, text)
	}
	return nil
}
