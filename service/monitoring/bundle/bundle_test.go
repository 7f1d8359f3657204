package bundle

import (
	"log/slog"
	"strings"
	"testing"
)

func TestScrub(t *testing.T) {
	for text, want := range map[string]string{
		`error="denied: long \"secret\"" q=long+%22secret%22`:  `error="denied: ******" q=******`,
		`Get "https://ann:p@ss@hooks.test:8443/T0/key?a=b": x`: `Get "https://hooks.test:8443/******": x`,
		`http://ann:12/34@hooks.test`:                          `http://******`,
		`jdbc:mysql://(host=db,password=x)/nacos`:              `jdbc:mysql://******`,
		`accessToken=abc password="a \" b" user=nacos`:         `accessToken=****** password=****** user=nacos`,
		`ldap://[::1]:389`:                                     `ldap://[::1]:389`,
	} {
		if got := Scrub(text, []string{"", "nacos", `long "se`, `long "secret"`}); got != want {
			t.Errorf("%s\n got %s\nwant %s", text, got, want)
		}
	}
}

func TestTailIsBounded(t *testing.T) {
	var tail Tail
	log := tail.Tee(slog.New(slog.DiscardHandler))
	log.Warn("dropped")
	for range maxLines {
		log.Warn("kept", "long", strings.Repeat("dropped", maxLineLength))
	}
	log.Info("dropped")
	if got := tail.String(); strings.Count(got, "kept …\n") != maxLines || strings.Contains(got, "dropped") {
		t.Errorf("%.500s", got)
	}
}
