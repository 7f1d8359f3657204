package node

import (
	"net/http"
	"strconv"
	"strings"
	"time"
)

// announceKeepAlive tells clients that request keep-alive how long they can reuse an idle connection.
// Otherwise, the JDK closes it after 5 seconds. The timeout is 60 seconds, as in Nacos, but at most half of
// idleTimeout, so that the client closes first. A drained node does not invite clients to stay.
//
// net/http replaces the Connection header if it closes the connection, as it does during shutdown.
func announceKeepAlive(next http.Handler, idleTimeout time.Duration, isDrained func() bool) http.Handler {
	seconds := int(min(idleTimeout/2, time.Minute).Seconds())
	if seconds == 0 {
		return next
	}
	connection, timeout := []string{"keep-alive"}, []string{"timeout=" + strconv.Itoa(seconds)}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if c := r.Header["Connection"]; len(c) == 1 && r.Proto == "HTTP/1.1" && strings.EqualFold(c[0], "keep-alive") && !isDrained() {
			h := w.Header()
			h["Connection"], h["Keep-Alive"] = connection, timeout
		}
		next.ServeHTTP(w, r)
	})
}
