module github.com/platform-engineering-labs/formae/pkg/plugin

go 1.24.0

// Keep these few and old: a plugin's own go.sum must suffice to build the SDK.
require (
	github.com/platform-engineering-labs/formae/pkg/model v0.0.0
	go.opentelemetry.io/otel v1.39.0
)

require github.com/cespare/xxhash/v2 v2.3.0 // indirect

replace github.com/platform-engineering-labs/formae/pkg/model => ../model
