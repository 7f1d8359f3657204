package client

import (
	"bytes"
	"compress/gzip"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"mime/multipart"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/pharos-registry/pharos/service/config/apply"
)

// Absent is the expected MD5 to pass for a config that must not exist.
const Absent = "absent"

// Consent holds the write options, including the confirmation and note that a namespace policy may
// require.
type Consent struct {
	Confirm string // the namespace ID, as confirmation
	Note    string // recorded in the change history
	Propose bool   // submit a change request; the call returns a *ProposedError

	Unchecked bool // makes Apply publish content that fails validation
	Track     bool // makes Apply record its result, and reject changes that undo what was changed since the last record
	Force     bool // overrides the rejection of a write that is known to do harm

	Source *apply.Source // with Track, makes Apply reject changes that replace what a later commit wrote

	// Secrets is "keep" or "restore". A restore, an undo or an import requires it if a secret would get an earlier value.
	Secrets string

	// DryRun previews the write instead of applying it; the call then returns a *DryRunError. It
	// takes precedence over Propose.
	DryRun bool
}

func (c Consent) addTo(params url.Values) url.Values {
	params.Set("confirm", c.Confirm)
	params.Set("note", c.Note)
	if c.Secrets != "" {
		params.Set("secrets", c.Secrets)
	}
	if c.DryRun {
		params.Set(dryRunParam, "true")
	} else if c.Propose {
		params.Set(proposeParam, "true")
	}
	return params
}

// ReplaceConfig publishes a config if its current MD5 is expect, and otherwise returns ErrConflict.
// expect may also be [Absent] to require a new config, or "any" to skip the check.
func (c *Client) ReplaceConfig(ctx context.Context, p Config, expect string, consent Consent) error {
	params := consent.addTo(p.params())
	params.Set("content", p.Content)
	params.Set("expect", expect)
	if p.Type != "" {
		params.Set("type", p.Type)
	}
	return c.write(ctx, http.MethodPost, extPath+"/config/publish", params)
}

// Change publishes or removes a config whose current MD5 is Expect.
type Change struct {
	Group   string `json:"groupName"`
	DataID  string `json:"dataId"`
	Expect  string `json:"expect"`
	Content string `json:"content,omitempty"`
	Type    string `json:"type,omitempty"` // used only for a new config
	Remove  bool   `json:"remove,omitempty"`
}

func addSource(params url.Values, s *apply.Source) url.Values {
	if s != nil {
		b, _ := json.Marshal(s) // strings, numbers and booleans cannot fail
		params.Set("commit", string(b))
	}
	return params
}

// AppliedCommits returns each commit that was the last to be applied to some config of a namespace.
func (c *Client) AppliedCommits(ctx context.Context, namespace string) ([]apply.Commit, error) {
	return Do[[]apply.Commit](ctx, c, http.MethodGet, extPath+"/config/apply/commits", url.Values{"namespaceId": {namespace}})
}

// Apply has the server validate all changes and then apply them, even if the caller disconnects. It
// returns descriptions of the changes that were rejected after validation.
func (c *Client) Apply(ctx context.Context, namespace string, changes []Change, consent Consent) (skipped []string, err error) {
	return c.sendChanges(ctx, "/config/apply", namespace, changes, consent)
}

// Check validates changes without writing them. It returns the error that Apply would return,
// except that a required approval or confirmation is not an error.
func (c *Client) Check(ctx context.Context, namespace string, changes []Change, consent Consent) error {
	_, err := c.sendChanges(ctx, "/config/apply/check", namespace, changes, Consent{Unchecked: consent.Unchecked, Track: consent.Track, Force: consent.Force, Source: consent.Source})
	return err
}

// RecordUnchanged records configs that have the MD5 in Expect, as if Apply had written them with Track.
// With prune, it also forgets the configs that no longer exist.
func (c *Client) RecordUnchanged(ctx context.Context, namespace string, configs []Change, prune bool, source *apply.Source) error {
	b, err := json.Marshal(configs)
	if err != nil {
		return err
	}
	params := url.Values{"namespaceId": {namespace}, "content": {string(b)}, "prune": {strconv.FormatBool(prune)}}
	_, err = Do[any](ctx, c, http.MethodPost, extPath+"/config/apply/unchanged", addSource(params, source), asJob)
	return err
}

// DeleteConfig deletes a config if its current MD5 is expect, and otherwise returns ErrConflict.
func (c *Client) DeleteConfig(ctx context.Context, k ConfigKey, expect string, consent Consent) error {
	params := consent.addTo(k.params())
	params.Set("expect", expect)
	return c.write(ctx, http.MethodDelete, extPath+"/config", params)
}

func (c *Client) sendChanges(ctx context.Context, path, namespace string, changes []Change, consent Consent) (skipped []string, err error) {
	content, err := encodeChanges(changes)
	if err != nil {
		return nil, err
	}
	params := consent.addTo(url.Values{"namespaceId": {namespace}, "content": {content}, "skipCheck": {strconv.FormatBool(consent.Unchecked)}})
	params.Set("track", strconv.FormatBool(consent.Track))
	params.Set("force", strconv.FormatBool(consent.Force))
	out, err := Do[struct{ Skipped []string }](ctx, c, http.MethodPost, extPath+path, addSource(params, consent.Source), asJob)
	return out.Skipped, err
}

// SizeOf returns the size of changes in bytes, as the server's limit counts it.
func SizeOf(changes []Change) int {
	b, _ := json.Marshal(changes) // strings and booleans cannot fail
	return len(b)
}

// encodeChanges returns changes as JSON, which it compresses if it is large.
func encodeChanges(changes []Change) (string, error) {
	const maxUncompressed = 8 << 20
	b, err := json.Marshal(changes)
	if err != nil || len(b) <= maxUncompressed {
		return string(b), err
	}
	var compressed bytes.Buffer
	z, err := gzip.NewWriterLevel(&compressed, gzip.BestSpeed)
	if err != nil {
		return "", err
	}
	_, err = z.Write(b)
	err = errors.Join(err, z.Close())
	return "gzip:" + base64.RawURLEncoding.EncodeToString(compressed.Bytes()), err
}

// ExportConfigs returns a group's configs as a zip file in Nacos format. An empty group exports all
// groups.
func (c *Client) ExportConfigs(ctx context.Context, namespace, group string) ([]byte, error) {
	return c.Download(ctx, configPath+"/export2", url.Values{"namespaceId": {namespace}, "groupName": {group}})
}

// Imported is the result of ImportConfigs: the number of archive entries with each outcome.
type Imported struct {
	Written      int `json:"succCount"`
	Skipped      int `json:"skipCount"`
	Unrecognized int `json:"unrecognizedCount"`

	// SkippedConfigs lists the configs counted by Skipped.
	SkippedConfigs []SkippedConfig `json:"skipData,omitempty"`
	// LeftOut lists the files counted by Unrecognized.
	LeftOut []LeftOut `json:"unrecognizedData,omitempty"`
}

// SkippedConfig is a config that already existed, or that another request changed during the import.
type SkippedConfig struct {
	Group  string `json:"group"`
	DataID string `json:"dataId"`
}

// LeftOut is an archive entry that was not imported.
type LeftOut struct {
	Name string `json:"itemName"` // entry name, optionally followed by the reason
}

// ImportConfigs publishes the configs in a zip file. Existing configs are skipped unless overwrite
// is true.
func (c *Client) ImportConfigs(ctx context.Context, namespace string, zip []byte, overwrite bool, consent Consent) (Imported, error) {
	params := consent.addTo(url.Values{"namespaceId": {namespace}, "policy": {"SKIP"}})
	if overwrite {
		params.Set("policy", "OVERWRITE")
	}
	if consent.Propose || consent.DryRun {
		return upload[Imported](ctx, c, request{path: configPath + "/import", params: params, isJob: true}, zip)
	}
	return upload[Imported](ctx, c, request{path: extPath + "/config/import", params: params, isJob: true}, zip)
}

// upload posts file as a multipart form and decodes the response data into a T.
func upload[T any](ctx context.Context, c *Client, r request, file []byte) (out T, err error) {
	var body bytes.Buffer
	w := multipart.NewWriter(&body)
	part, err := w.CreateFormFile("file", "file")
	if err == nil {
		_, err = part.Write(file)
	}
	if err = errors.Join(err, w.Close()); err != nil {
		return out, err
	}
	r.method, r.header, r.body = http.MethodPost, http.Header{"Content-Type": {w.FormDataContentType()}}, body.Bytes()
	return call[T](ctx, c, r)
}

// Cursor is a position in a node's event stream.
type Cursor struct {
	Epoch string `json:"epoch"`
	Seq   uint64 `json:"seq"`
}

// Await blocks until topic has an event after the cursor, or until wait elapses. It returns
// immediately if the node does not recognize the cursor, as with the zero Cursor.
func (c *Client) Await(ctx context.Context, topic string, after Cursor, wait time.Duration) (Cursor, error) {
	return Do[Cursor](ctx, c, http.MethodGet, extPath+"/changes", url.Values{
		"topics": {topic}, "epoch": {after.Epoch}, "seq": {strconv.FormatUint(after.Seq, 10)}, "wait": {strconv.Itoa(int(wait.Seconds()))},
	})
}
