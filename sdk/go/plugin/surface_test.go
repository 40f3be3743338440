package plugin_test

import (
	"context"
	"encoding/json"
	"log/slog"
	"testing"
	"time"

	"github.com/platform-engineering-labs/formae/pkg/model"
	"github.com/platform-engineering-labs/formae/pkg/plugin"
	"github.com/platform-engineering-labs/formae/pkg/plugin/resource"
	"github.com/platform-engineering-labs/formae/pkg/plugin/sdk"
	"go.opentelemetry.io/otel/attribute"
)

// This file names, with its exact type, every identifier that existing plugins use.

var (
	text     string
	raw      json.RawMessage
	optional *string
	progress *resource.ProgressResult
	code     resource.OperationErrorCode
)

var _ func(plugin.ResourcePlugin, sdk.RunConfig) = sdk.RunWithManifest

var _ = []any{
	sdk.RunConfig{FormaeSchemaPath: text},
	model.RateLimitConfig{Scope: model.RateLimitScope(text), MaxRequestsPerSecondForNamespace: int(0)},
	model.LabelConfig{DefaultQuery: text, ResourceOverrides: map[string]string{}},
	model.MatchFilter{ResourceTypes: []string{}, Conditions: []model.FilterCondition{}},
	model.FilterCondition{PropertyPath: text, PropertyValue: text},
	model.Target{Config: raw},
	resource.CreateRequest{ResourceType: text, Label: text, Properties: raw, TargetConfig: raw},
	resource.ReadRequest{NativeID: text, ResourceType: text, TargetConfig: raw, PriorProperties: raw, RedactSensitive: true},
	resource.UpdateRequest{
		NativeID: text, ResourceType: text, Label: text,
		PriorProperties: raw, DesiredProperties: raw, PatchDocument: optional, TargetConfig: raw,
	},
	resource.DeleteRequest{NativeID: text, ResourceType: text, TargetConfig: raw},
	resource.StatusRequest{RequestID: text, NativeID: text, ResourceType: text, TargetConfig: raw},
	resource.ListRequest{
		ResourceType: text, TargetConfig: raw,
		PageSize: int32(0), PageToken: optional, AdditionalProperties: map[string]string{},
	},
	resource.CreateResult{ProgressResult: progress},
	resource.UpdateResult{ProgressResult: progress},
	resource.DeleteResult{ProgressResult: progress},
	resource.StatusResult{ProgressResult: progress},
	resource.ReadResult{ResourceType: text, Properties: text, ErrorCode: code, NativeID: text, ResourceProperties: raw},
	resource.ListResult{NativeIDs: []string{}, NextPageToken: optional},
	resource.ProgressResult{
		Operation: resource.Operation(text), OperationStatus: resource.OperationStatus(text), ErrorCode: code,
		RequestID: text, NativeID: text, ResourceProperties: raw, StatusMessage: text,
	},
}

// The types of package plugin are aliases.
var (
	_ model.RateLimitScope  = plugin.RateLimitScope(text)
	_ model.RateLimitConfig = plugin.RateLimitConfig{Scope: plugin.RateLimitScopeNamespace}
	_ model.LabelConfig     = plugin.LabelConfig{}
	_ model.MatchFilter     = plugin.MatchFilter{}
	_ model.FilterCondition = plugin.FilterCondition{}
)

type (
	resourcePlugin interface {
		RateLimit() model.RateLimitConfig
		DiscoveryFilters() []model.MatchFilter
		LabelConfig() model.LabelConfig
		Create(context.Context, *resource.CreateRequest) (*resource.CreateResult, error)
		Read(context.Context, *resource.ReadRequest) (*resource.ReadResult, error)
		Update(context.Context, *resource.UpdateRequest) (*resource.UpdateResult, error)
		Delete(context.Context, *resource.DeleteRequest) (*resource.DeleteResult, error)
		Status(context.Context, *resource.StatusRequest) (*resource.StatusResult, error)
		List(context.Context, *resource.ListRequest) (*resource.ListResult, error)
	}
	logger interface {
		Debug(string, ...any)
		Info(string, ...any)
		Warn(string, ...any)
		Error(string, ...any)
		With(...any) plugin.Logger
	}
	metricRegistry interface {
		Counter(string, int64, ...attribute.KeyValue)
		UpDownCounter(string, int64, ...attribute.KeyValue)
		Gauge(string, float64, ...attribute.KeyValue)
		Histogram(string, float64, ...attribute.KeyValue)
	}
	configurable    interface{ Configure(json.RawMessage) error }
	oidcAware       interface{ SetOidcTokenSource(plugin.OidcTokenSource) }
	oidcTokenSource interface {
		IdentityToken(context.Context, string) (string, error)
	}
)

// Converting in both directions proves that the method sets are equal.
var (
	_ resourcePlugin  = plugin.ResourcePlugin(resourcePlugin(nil))
	_ logger          = plugin.Logger(logger(nil))
	_ metricRegistry  = plugin.MetricRegistry(metricRegistry(nil))
	_ configurable    = plugin.Configurable(configurable(nil))
	_ oidcAware       = plugin.OidcAware(oidcAware(nil))
	_ oidcTokenSource = plugin.OidcTokenSource(oidcTokenSource(nil))
)

var (
	_ func(context.Context) plugin.Logger                  = plugin.LoggerFromContext
	_ func(context.Context) plugin.MetricRegistry          = plugin.MetricsFromContext
	_ func(*slog.Logger) plugin.Logger                     = plugin.NewPluginLogger
	_ func(context.Context, plugin.Logger) context.Context = plugin.WithLogger
)

func expectValues[Name ~string](t *testing.T, values map[Name]string) {
	t.Helper()
	for constant, expected := range values {
		if string(constant) != expected {
			t.Errorf("the constant for %q is %q", expected, constant)
		}
	}
}

func TestConstantsHaveTheValuesThatPluginsCastFrom(t *testing.T) {
	expectValues(t, map[model.RateLimitScope]string{model.RateLimitScopeNamespace: "Namespace"})
	expectValues(t, map[resource.Operation]string{
		resource.OperationCreate:       "Create",
		resource.OperationRead:         "Read",
		resource.OperationUpdate:       "Update",
		resource.OperationDelete:       "Delete",
		resource.OperationList:         "List",
		resource.OperationNoOp:         "NoOp",
		resource.OperationNotSupported: "NotSupported",
		resource.OperationCheckStatus:  "Status",
	})
	expectValues(t, map[resource.OperationStatus]string{
		resource.OperationStatusSuccess:    "Success",
		resource.OperationStatusFailure:    "Failure",
		resource.OperationStatusInProgress: "InProgress",
		resource.OperationStatusPending:    "Pending",
		resource.OperationStatusCanceled:   "Canceled",
	})
	expectValues(t, map[resource.OperationErrorCode]string{
		resource.OperationErrorCodeNotSet:                       "",
		resource.OperationErrorCodeNotFound:                     "NotFound",
		resource.OperationErrorCodeAlreadyExists:                "AlreadyExists",
		resource.OperationErrorCodeInvalidRequest:               "InvalidRequest",
		resource.OperationErrorCodeNotUpdatable:                 "NotUpdatable",
		resource.OperationErrorCodeServiceLimitExceeded:         "ServiceLimitExceeded",
		resource.OperationErrorCodeAccessDenied:                 "AccessDenied",
		resource.OperationErrorCodeInvalidCredentials:           "InvalidCredentials",
		resource.OperationErrorCodeThrottling:                   "Throttling",
		resource.OperationErrorCodeResourceConflict:             "ResourceConflict",
		resource.OperationErrorCodeServiceInternalError:         "ServiceInternalError",
		resource.OperationErrorCodeServiceTimeout:               "ServiceTimeout",
		resource.OperationErrorCodeNetworkFailure:               "NetworkFailure",
		resource.OperationErrorCodeNotStabilized:                "NotStabilized",
		resource.OperationErrorCodeInternalFailure:              "InternalFailure",
		resource.OperationErrorCodeGeneralServiceException:      "GeneralServiceException",
		resource.OperationErrorCodeUnforeseenError:              "UnforeseenError",
		resource.OperationErrorCodeUnauthorizedTaggingOperation: "UnauthorizedTaggingOperation",
		resource.OperationErrorCodeDependencyFailure:            "DependencyFailure",
		resource.OperationErrorCodePluginNotFound:               "PluginNotFound",
		resource.OperationErrorCodeServiceUnavailable:           "ServiceUnavailable",
	})
}

func TestOnlyTemporaryCodesAreRecoverable(t *testing.T) {
	for expected, codes := range map[bool][]resource.OperationErrorCode{
		true: {
			"NotFound", "Throttling", "ResourceConflict", "ServiceInternalError", "ServiceTimeout",
			"NetworkFailure", "NotStabilized", "InternalFailure", "ServiceUnavailable",
		},
		false: {
			"", "AlreadyExists", "InvalidRequest", "NotUpdatable", "ServiceLimitExceeded", "AccessDenied",
			"InvalidCredentials", "GeneralServiceException", "UnforeseenError", "SomethingNew",
		},
	} {
		for _, code := range codes {
			if resource.IsRecoverable(code) != expected {
				t.Errorf("IsRecoverable(%q) is not %v", code, expected)
			}
		}
	}
}

func TestAnOperationIsInProgressUntilItSucceedsOrFails(t *testing.T) {
	for status, expected := range map[resource.OperationStatus][4]bool{
		"Success":    {true, false, true, false},
		"Failure":    {false, true, true, false},
		"InProgress": {false, false, false, true},
		"Pending":    {false, false, false, true},
	} {
		p := &resource.ProgressResult{OperationStatus: status}
		if got := [4]bool{p.FinishedSuccessfully(), p.Failed(), p.HasFinished(), p.InProgress()}; got != expected {
			t.Errorf("%s: got %v", status, got)
		}
	}
}

func TestEveryContextHasALoggerAndMetrics(t *testing.T) {
	if plugin.LoggerFromContext(t.Context()) == nil || plugin.MetricsFromContext(t.Context()) == nil {
		t.Error("one is nil")
	}
}

var _ = plugin.OidcOperationInfo{
	BindingID:        "binding",
	PollInterval:     time.Second,
	CallTimeout:      plugin.OperationCallTimeout,
	RetryDelay:       time.Second,
	ThrottleMaxDelay: time.Second,
}

func TestNoOperationHasABroker(t *testing.T) {
	if _, err := plugin.NewOidcTokenSource().IdentityToken(t.Context(), "audience"); err == nil {
		t.Error("got a token")
	}
	if info, found := plugin.OidcOperationMetadata(t.Context()); found || info != (plugin.OidcOperationInfo{}) {
		t.Errorf("got %v, %v", info, found)
	}
}
