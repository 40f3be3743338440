package plugin

import (
	"context"
	"log/slog"

	"go.opentelemetry.io/otel/attribute"
)

// Logger writes to Formwork's log. Attributes are key-value pairs, as in log/slog.
type Logger interface {
	Debug(msg string, attrs ...any)
	Info(msg string, attrs ...any)
	Warn(msg string, attrs ...any)
	Error(msg string, attrs ...any)
	// With returns a logger that adds attrs to every record.
	With(attrs ...any) Logger
}

// MetricRegistry records metrics.
type MetricRegistry interface {
	Counter(name string, value int64, attrs ...attribute.KeyValue)
	UpDownCounter(name string, value int64, attrs ...attribute.KeyValue)
	Gauge(name string, value float64, attrs ...attribute.KeyValue)
	Histogram(name string, value float64, attrs ...attribute.KeyValue)
}

type (
	loggerKey  struct{}
	metricsKey struct{}
)

// NewPluginLogger returns a Logger that writes to logger.
func NewPluginLogger(logger *slog.Logger) Logger {
	return slogLogger{logger}
}

// WithLogger returns a context from which LoggerFromContext returns logger.
func WithLogger(ctx context.Context, logger Logger) context.Context {
	return context.WithValue(ctx, loggerKey{}, logger)
}

// LoggerFromContext returns the logger of a call, which adds the operation, type
// and label to each record. Outside a call it uses slog's default. It is never nil.
func LoggerFromContext(ctx context.Context) Logger {
	if ctx != nil {
		if logger, ok := ctx.Value(loggerKey{}).(Logger); ok {
			return logger
		}
	}
	return NewPluginLogger(slog.Default())
}

// WithMetrics returns a context from which MetricsFromContext returns metrics.
func WithMetrics(ctx context.Context, metrics MetricRegistry) context.Context {
	return context.WithValue(ctx, metricsKey{}, metrics)
}

// MetricsFromContext returns the registry set with WithMetrics, or else one that
// discards everything: Formwork collects no metrics from plugins.
func MetricsFromContext(ctx context.Context) MetricRegistry {
	if ctx != nil {
		if metrics, ok := ctx.Value(metricsKey{}).(MetricRegistry); ok {
			return metrics
		}
	}
	return discardMetrics{}
}

type slogLogger struct{ *slog.Logger }

func (l slogLogger) With(attrs ...any) Logger { return slogLogger{l.Logger.With(attrs...)} }

type discardMetrics struct{}

func (discardMetrics) Counter(string, int64, ...attribute.KeyValue)       {}
func (discardMetrics) UpDownCounter(string, int64, ...attribute.KeyValue) {}
func (discardMetrics) Gauge(string, float64, ...attribute.KeyValue)       {}
func (discardMetrics) Histogram(string, float64, ...attribute.KeyValue)   {}
