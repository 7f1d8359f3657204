package controller

import (
	"net/http"
	"strings"
)

// Site serves the static files of the web console.
type Site interface {
	// Serve writes the named file, or the index page if name is "". If the file does not exist, it
	// writes nothing and returns false.
	Serve(w http.ResponseWriter, r *http.Request, name string) bool
	// Build returns the version of the files, or "" if they may change at any time.
	Build() string
}

// serveIndex serves the console's index page or a redirect to it, and reports whether it did.
// Redirects are relative because a proxy may have stripped a path prefix.
func (a *API) page(w http.ResponseWriter, r *http.Request) bool {
	if a.o.Site == nil || r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	ctx, p := a.o.ContextPath, r.URL.Path
	rest, below := strings.CutPrefix(p, ctx)
	switch {
	case below && rest == "/":
		return a.o.Site.Serve(w, r, "")
	case below && rest == "": // "./" would resolve to the parent directory
		asked, _, _ := strings.Cut(r.RequestURI, "?")
		lead(w, asked[strings.LastIndexByte(asked, '/')+1:]+"/")
	case p == "/":
		lead(w, strings.TrimPrefix(ctx, "/")+"/")
	case below && (rest == "/next" || rest == "/legacy"): // the two console paths of Nacos 3.2
		lead(w, "./")
	case below && (rest == "/next/" || rest == "/legacy/"):
		lead(w, "../")
	default:
		return false
	}
	return true
}

func lead(w http.ResponseWriter, to string) {
	w.Header().Set("Location", to)
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusFound)
}

// serveAsset serves a static console file, and reports whether the path named one.
func (a *API) asset(w http.ResponseWriter, r *http.Request) bool {
	if a.o.Site == nil || r.Method != http.MethodGet && r.Method != http.MethodHead {
		return false
	}
	name, below := strings.CutPrefix(r.URL.Path, a.o.ContextPath+"/")
	return below && name != "" && a.o.Site.Serve(w, r, name)
}
