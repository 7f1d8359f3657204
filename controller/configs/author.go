package configs

import (
	"regexp"
	"strings"

	"github.com/pharos-registry/pharos/service/auth"
)

// claimInExtInfo matches a claimed author in the ext_info of a history row.
var claimInExtInfo = regexp.MustCompile(`("src_user":"(?:[^"\\]|\\.)*)` + regexp.QuoteMeta(auth.ClaimMark) + `"`)

// nacosAuthor returns a stored author as Nacos returns it, which is as the request gave it.
func nacosAuthor(author *string) *string {
	if author == nil {
		return nil
	}
	return new(strings.TrimSuffix(*author, auth.ClaimMark))
}

// nacosExtInfo applies nacosAuthor to the author in the ext_info of a history row.
func nacosExtInfo(info *string) *string {
	if info == nil {
		return nil
	}
	return new(claimInExtInfo.ReplaceAllString(*info, `$1"`))
}
