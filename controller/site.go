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
func (a *API) serveIndex(w http.ResponseWriter, r *http.Request) bool {
	if a.o.Site == nil || (r.Method != http.MethodGet && r.Method != http.MethodHead) {
		return false
	}
	ctx, p := a.o.ContextPath, r.URL.Path
	rest, inContext := strings.CutPrefix(p, ctx)
	switch {
	case inContext && rest == "/":
		return a.o.Site.Serve(w, r, "")
	case inContext && rest == "": // add the slash by repeating the last segment; "./" would lead to the parent
		rawPath, _, _ := strings.Cut(r.RequestURI, "?")
		redirect(w, rawPath[strings.LastIndexByte(rawPath, '/')+1:]+"/")
	case p == "/":
		redirect(w, strings.TrimPrefix(ctx, "/")+"/")
	case inContext && (rest == "/next" || rest == "/legacy"): // the two console paths of Nacos 3.2
		redirect(w, "./")
	case inContext && (rest == "/next/" || rest == "/legacy/"):
		redirect(w, "../")
	default:
		return false
	}
	return true
}

func redirect(w http.ResponseWriter, to string) {
	w.Header().Set("Location", to)
	w.Header().Set("Cache-Control", "no-store")
	w.WriteHeader(http.StatusFound)
}

// serveAsset serves a static console file, and reports whether the path named one.
func (a *API) serveAsset(w http.ResponseWriter, r *http.Request) bool {
	if a.o.Site == nil || (r.Method != http.MethodGet && r.Method != http.MethodHead) {
		return false
	}
	name, inContext := strings.CutPrefix(r.URL.Path, a.o.ContextPath+"/")
	return inContext && name != "" && a.o.Site.Serve(w, r, name)
}
