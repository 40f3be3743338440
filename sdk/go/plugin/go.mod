module github.com/platform-engineering-labs/formae/pkg/plugin

// Keep the version of Go old, here and in ../model, and the requirements few and old:
// an existing plugin must build without an upgrade of its go.mod or go.sum.
go 1.24.0

require (
	github.com/platform-engineering-labs/formae/pkg/model v0.0.0
	go.opentelemetry.io/otel v1.39.0
)

require github.com/cespare/xxhash/v2 v2.3.0 // indirect

replace github.com/platform-engineering-labs/formae/pkg/model => ../model
