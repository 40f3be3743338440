// A plugin with one type, NOTES::Book::Note: a file in the directory that the target names.
package main

import "github.com/platform-engineering-labs/formae/pkg/plugin/sdk"

func main() {
	sdk.RunWithManifest(Plugin{}, sdk.RunConfig{})
}
