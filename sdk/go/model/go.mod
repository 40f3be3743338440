module github.com/platform-engineering-labs/formae/pkg/model

go 1.24.0
