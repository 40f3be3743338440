package sdk

import (
	"bytes"
	"io"
	"log/slog"
)

// initialDefault is slog's default logger before the plugin's main has run.
var initialDefault = slog.Default()

// newLogger returns a logger that writes one line per record. Each line begins with
// its level, which is where the host looks for it. The default level is info.
func newLogger(out io.Writer, level string) *slog.Logger {
	var lowest slog.Level
	if lowest.UnmarshalText([]byte(level)) != nil {
		lowest = slog.LevelInfo
	}
	withoutTime := func(groups []string, attr slog.Attr) slog.Attr {
		if len(groups) == 0 && attr.Key == slog.TimeKey {
			return slog.Attr{}
		}
		return attr
	}
	return slog.New(slog.NewTextHandler(levelFirst{out}, &slog.HandlerOptions{Level: lowest, ReplaceAttr: withoutTime}))
}

// useAsDefault sends packages log and log/slog to logger, unless the plugin chose its own.
func useAsDefault(logger *slog.Logger) {
	if slog.Default() == initialDefault {
		slog.SetDefault(logger)
	}
}

// levelFirst turns "level=INFO msg=…" into "INFO msg=…".
type levelFirst struct{ out io.Writer }

func (w levelFirst) Write(record []byte) (int, error) {
	_, err := w.out.Write(bytes.TrimPrefix(record, []byte("level=")))
	return len(record), err
}
