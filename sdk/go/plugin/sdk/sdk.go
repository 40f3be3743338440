// Package sdk runs a plugin as a process that Formwork starts.
package sdk

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"os"
	"strconv"

	"github.com/platform-engineering-labs/formae/pkg/plugin"
	"github.com/platform-engineering-labs/formae/pkg/plugin/internal/bridge"
	"github.com/platform-engineering-labs/formae/pkg/plugin/internal/wire"
)

// The environment variables that the SDK reads.
const (
	protocolVariable = "FORMWORK_PLUGIN_PROTOCOL"
	socketVariable   = "FORMWORK_PLUGIN_SOCKET"
	tokenVariable    = "FORMWORK_PLUGIN_TOKEN"
	keyVariable      = "FORMWORK_PLUGIN_KEY"
	settingsVariable = "FORMWORK_PLUGIN_SETTINGS"
	// formae's variables, for operators who already set them.
	encodedSettingsVariable = "FORMAE_PLUGIN_CONFIG"
	logLevelVariable        = "FORMAE_LOG_PLUGINS"
)

// RunConfig holds the options of RunWithManifest.
type RunConfig struct {
	// FormaeSchemaPath is ignored: Formwork evaluates the schema itself.
	FormaeSchemaPath string
}

// RunWithManifest serves a plugin until Formwork stops it or is gone, and then ends
// the process. It does not return.
//
// The plugin's name, version, namespace and types are those of the formae-plugin.pkl
// and schema/pkl that are installed with the program.
func RunWithManifest(served plugin.ResourcePlugin, _ RunConfig) {
	logger := newLogger(os.Stderr, os.Getenv(logLevelVariable))
	useAsDefault(logger)
	if err := run(served, logger); err != nil {
		fmt.Fprintln(os.Stderr, "ERROR", err)
		os.Exit(1)
	}
	os.Exit(0)
}

func run(served plugin.ResourcePlugin, logger *slog.Logger) error {
	protocol, socket, token := take(protocolVariable), take(socketVariable), take(tokenVariable)
	key := take(keyVariable)
	if protocol == "" || socket == "" || token == "" || key == "" {
		return errors.New("this program is a plugin, which Formwork starts: install it with `formwork plugin install`")
	}
	if protocol != strconv.Itoa(wire.Protocol) {
		return fmt.Errorf("this plugin uses version %d of the plugin protocol, but `formwork` uses version %s",
			wire.Protocol, protocol)
	}
	calls := bridge.New(served, token, logger)
	// Watch from the start, so that a Configure that hangs does not outlive the host.
	stopping := watchHost(os.Stdin)
	if err := configure(served); err != nil {
		return err
	}
	if aware, ok := served.(plugin.OidcAware); ok {
		aware.SetOidcTokenSource(plugin.NewOidcTokenSource())
	}
	listener, err := net.Listen("unix", socket)
	if err != nil {
		return err
	}
	server := calls.Service().Server(key)
	failed := make(chan error, 1)
	go func() { failed <- server.Serve(listener) }()
	select {
	case err := <-failed:
		return fmt.Errorf("cannot serve calls: %w", err)
	case <-stopping.requested:
		stopping.finish(server, calls.HasUnfinishedOperations)
		return nil
	}
}

// take reads a variable and removes it, so that the plugin's children do not inherit it.
func take(name string) string {
	value := os.Getenv(name)
	_ = os.Unsetenv(name)
	return value
}

// configure passes the operator's settings, if any, to a plugin that accepts them.
func configure(served plugin.ResourcePlugin) error {
	settings := json.RawMessage(take(settingsVariable))
	if encoded := os.Getenv(encodedSettingsVariable); len(settings) == 0 && encoded != "" {
		decoded, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil {
			return fmt.Errorf("%s is not valid base64: %w", encodedSettingsVariable, err)
		}
		settings = decoded
	}
	if len(settings) == 0 {
		return nil
	}
	configurable, ok := served.(plugin.Configurable)
	if !ok {
		fmt.Fprintln(os.Stderr, "WARN this plugin has no settings, so those in plugins.json are ignored")
		return nil
	}
	if err := configurable.Configure(settings); err != nil {
		return fmt.Errorf("the plugin rejected its settings: %w", err)
	}
	return nil
}
