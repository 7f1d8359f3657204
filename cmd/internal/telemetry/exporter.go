package telemetry

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetricgrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlpmetric/otlpmetrichttp"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracegrpc"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/metric"
	"go.opentelemetry.io/otel/sdk/trace"
	"google.golang.org/grpc"

	"github.com/pharos-registry/pharos/service/base/egress"
)

// signal is an OpenTelemetry signal type, spelled as in environment variable names.
type signal string

const (
	traces  signal = "TRACES"
	metrics signal = "METRICS"
)

// defaultTimeout is the export timeout that the OpenTelemetry specification defines.
const defaultTimeout = 10 * time.Second

// option returns an OTLP exporter option, preferring the signal-specific variable to the general
// one.
func (s signal) option(name string) string {
	const prefix = "OTEL_EXPORTER_OTLP_"
	return strings.TrimSpace(cmp.Or(os.Getenv(prefix+string(s)+"_"+name), os.Getenv(prefix+name)))
}

func (s signal) isEnabled() bool {
	exporters := cmp.Or(strings.ToLower(os.Getenv("OTEL_"+string(s)+"_EXPORTER")), "otlp")
	return s.option("ENDPOINT") != "" && strings.Contains(exporters, "otlp") && !strings.EqualFold(os.Getenv("OTEL_SDK_DISABLED"), "true")
}

func spanExporter(ctx context.Context, rule egress.Rule) (trace.SpanExporter, error) {
	switch c, err := traces.newTransport(rule); {
	case err != nil:
		return nil, err
	case c.httpClient != nil:
		return otlptracehttp.New(ctx, otlptracehttp.WithHTTPClient(c.httpClient))
	default:
		return otlptracegrpc.New(ctx, otlptracegrpc.WithDialOption(c.dialOption))
	}
}

func metricExporter(ctx context.Context, rule egress.Rule) (metric.Exporter, error) {
	switch c, err := metrics.newTransport(rule); {
	case err != nil:
		return nil, err
	case c.httpClient != nil:
		return otlpmetrichttp.New(ctx, otlpmetrichttp.WithHTTPClient(c.httpClient))
	default:
		return otlpmetricgrpc.New(ctx, otlpmetricgrpc.WithDialOption(c.dialOption))
	}
}

// transport is an HTTP client or a gRPC dial option that connects only to allowed networks. Exactly
// one field is set.
type transport struct {
	httpClient *http.Client
	dialOption grpc.DialOption
}

func (s signal) newTransport(rule egress.Rule) (transport, error) {
	// Reject an invalid endpoint, for which the SDK would fall back to localhost.
	if u, err := url.Parse(s.option("ENDPOINT")); err != nil || u.Host == "" || (u.Scheme != "http" && u.Scheme != "https") {
		return transport{}, errors.New("OTEL_EXPORTER_OTLP_ENDPOINT must be a URL that starts with http:// or https://")
	}
	dial := rule.Dialer(defaultTimeout).DialContext
	switch strings.ToLower(s.option("PROTOCOL")) {
	case "grpc":
		return transport{dialOption: grpc.WithContextDialer(func(ctx context.Context, addr string) (net.Conn, error) { return dial(ctx, "tcp", addr) })}, nil
	case "", "http/protobuf": // the SDK does not apply the timeout or certificates to a custom client
		ms, _ := strconv.Atoi(s.option("TIMEOUT"))
		config, err := s.tlsConfig()
		timeout := cmp.Or(time.Duration(max(ms, 0))*time.Millisecond, defaultTimeout)
		return transport{httpClient: rule.Client(egress.ClientOptions{Connect: defaultTimeout, Timeout: timeout, Idle: 30 * time.Second, TLS: config})}, err
	default:
		return transport{}, errors.New("OTEL_EXPORTER_OTLP_PROTOCOL must be http/protobuf or grpc")
	}
}

func (s signal) tlsConfig() (*tls.Config, error) {
	config := &tls.Config{MinVersion: tls.VersionTLS12}
	if file := s.option("CERTIFICATE"); file != "" {
		pem, err := os.ReadFile(file) //nolint:gosec // the operator supplies the path
		if err != nil {
			return nil, fmt.Errorf("OTEL_EXPORTER_OTLP_CERTIFICATE: %w", err)
		}
		config.RootCAs = x509.NewCertPool()
		if !config.RootCAs.AppendCertsFromPEM(pem) {
			return nil, errors.New("OTEL_EXPORTER_OTLP_CERTIFICATE must be a file that contains PEM certificates")
		}
	}
	if file := s.option("CLIENT_CERTIFICATE"); file != "" {
		pair, err := tls.LoadX509KeyPair(file, s.option("CLIENT_KEY"))
		if err != nil {
			return nil, fmt.Errorf("failed to load OTEL_EXPORTER_OTLP_CLIENT_CERTIFICATE and OTEL_EXPORTER_OTLP_CLIENT_KEY: %w", err)
		}
		config.Certificates = []tls.Certificate{pair}
	}
	return config, nil
}
