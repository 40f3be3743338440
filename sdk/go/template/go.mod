module formwork-plugin-notes

go 1.27.0

require (
	github.com/platform-engineering-labs/formae/pkg/model v0.0.0
	github.com/platform-engineering-labs/formae/pkg/plugin v0.0.0
)

require (
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	go.opentelemetry.io/otel v1.39.0 // indirect
)

replace github.com/platform-engineering-labs/formae/pkg/model => ../model

replace github.com/platform-engineering-labs/formae/pkg/plugin => ../plugin
