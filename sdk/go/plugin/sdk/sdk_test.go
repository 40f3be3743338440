package sdk

import (
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/platform-engineering-labs/formae/pkg/plugin"
)

func TestARecordIsOneLineThatBeginsWithItsLevel(t *testing.T) {
	for level, expected := range map[string]string{
		"":      "WARN msg=\"two\\nlines\" label=a\n",
		"debug": "DEBUG msg=detail\nWARN msg=\"two\\nlines\" label=a\n",
		"error": "",
	} {
		var out strings.Builder
		logger := newLogger(&out, level)
		logger.Debug("detail")
		logger.With("label", "a").Warn("two\nlines")
		if out.String() != expected {
			t.Errorf("at %q: got %q", level, out.String())
		}
	}
}

func TestOnlyAFinalStopLineIsAnOrderlyStop(t *testing.T) {
	for input, expected := range map[string]bool{"stop\n": true, "x\nstop\n": true, "": false, "stop\nx": false} {
		if endsWithStop(strings.NewReader(input)) != expected {
			t.Errorf("%q is not %v", input, expected)
		}
	}
}

type configured struct {
	plugin.ResourcePlugin
	calls []string
}

func (c *configured) Configure(settings json.RawMessage) error {
	c.calls = append(c.calls, string(settings))
	return nil
}

func TestConfigureIsCalledOnlyWithSettings(t *testing.T) {
	for _, test := range []struct{ ours, encoded, expected string }{
		{"", "", ""}, {`{"a":1}`, "e30=", `[{"a":1}]`}, {"", "e30=", "[{}]"},
	} {
		t.Setenv(settingsVariable, test.ours)
		t.Setenv(encodedSettingsVariable, test.encoded)
		served, got := &configured{}, ""
		if err := configure(served); err != nil {
			t.Fatal(err)
		}
		for _, call := range served.calls {
			got += "[" + call + "]"
		}
		if got != test.expected || os.Getenv(settingsVariable) != "" {
			t.Errorf("%+v: got %s", test, got)
		}
	}
}
