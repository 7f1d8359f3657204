package remote

import (
	"context"
	"errors"
	"net/http"
	"net/url"
	"strings"

	"github.com/pharos-registry/pharos/service/operations/transfer"
)

// The Nacos management API returns the md5 column, and compare-and-set compares with it. The column
// is stale in rows that were edited with SQL.

// digest returns the MD5 of the content.
func (r *configRow) digest() string { return transfer.Record{"content": r.Content}.MD5() }

// checkUnaltered returns an error if the content may differ from the stored content, because the
// server has decrypted or masked it. Any other mismatch with the MD5 is a stale column.
func (r *configRow) checkUnaltered() error {
	switch {
	case r.MD5 == "" || strings.EqualFold(r.MD5, r.digest()):
		return nil
	case r.EncryptedDataKey != "" || strings.HasPrefix(r.DataID, "cipher-") || strings.Contains(r.Content, "******"):
		return errors.New("content does not match its MD5 and may have been decrypted or masked; use --from-db, " +
			"or if this server is the target and the row was edited with SQL, publish the config again on this server")
	}
	return nil
}

// replaceConfig publishes a config if its content has the MD5 c.Expect.
func (n *nacosClient) replaceConfig(ctx context.Context, c transfer.Change, p url.Values) error {
	write := func(md5 string) error {
		return n.write(ctx, http.MethodPost, n.byVersion(configsV1, configsV3), p, http.Header{"Casmd5": {md5}})
	}
	err := write(c.Expect)
	if err == nil || c.Expect == "" {
		return err
	}
	if r, readErr := n.fetchConfigRow(ctx, c.Key); readErr == nil && r != nil && r.MD5 != "" && r.MD5 != c.Expect && r.digest() == c.Expect {
		return write(r.MD5)
	}
	return err
}
