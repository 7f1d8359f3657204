package system

import (
	"net/http"

	"github.com/pharos-registry/pharos/controller/dialect"
	"github.com/pharos-registry/pharos/middleware"
)

// actuatorJSON is the media type of Spring Boot's management endpoints.
const actuatorJSON = "application/vnd.spring-boot.actuator.v3+json"

type link struct {
	Href      string `json:"href"`
	Templated bool   `json:"templated"`
}

func (h *serverHandlers) actuator(q *middleware.Request) (any, error) {
	scheme := "http://"
	if q.HTTP().TLS != nil {
		scheme = "https://"
	}
	base := scheme + q.HTTP().Host + h.ContextPath + "/actuator"
	links := map[string]link{"self": {Href: base}, "health": {Href: base + "/health"}}
	if h.Metrics != nil {
		links["prometheus"] = link{Href: base + "/prometheus"}
	}
	return actuatorResponse(http.StatusOK, map[string]any{"_links": links})
}

func (h *serverHandlers) health(*middleware.Request) (any, error) {
	if err := h.Probed(); err != nil {
		return actuatorResponse(http.StatusServiceUnavailable, map[string]string{"status": "DOWN"})
	}
	return actuatorResponse(http.StatusOK, map[string]string{"status": "UP"})
}

func actuatorResponse(status int, v any) (any, error) {
	b, err := dialect.JSON(v)
	return middleware.Raw{Status: status, ContentType: []string{actuatorJSON}, Body: b}, err
}

// metrics delegates to the Prometheus handler, which writes the response itself.
func (h *serverHandlers) metrics(q *middleware.Request) (any, error) {
	h.Metrics.ServeHTTP(q.Gin.Writer, q.HTTP())
	return middleware.Answered{}, nil
}
