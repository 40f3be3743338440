// Package plugin defines the interface that a resource plugin implements.
//
// It is part of Formwork's Go SDK. It declares formae's module path so that a
// plugin written for formae builds against it without changes.
package plugin

import (
	"context"
	"encoding/json"
	"errors"
	"time"

	"github.com/platform-engineering-labs/formae/pkg/model"
	"github.com/platform-engineering-labs/formae/pkg/plugin/resource"
)

// ResourcePlugin provisions the resources of one provider. Its methods are
// called concurrently, and each context carries the deadline of its call.
//
// Report a provider's refusal as a result with an error code. Return a Go error
// only for the unexpected.
type ResourcePlugin interface {
	// RateLimit returns the call rate that the provider tolerates.
	RateLimit() model.RateLimitConfig
	// DiscoveryFilters returns the resources that discovery skips.
	DiscoveryFilters() []model.MatchFilter
	// LabelConfig returns how discovered resources are labelled.
	LabelConfig() model.LabelConfig

	// Create provisions a resource.
	Create(ctx context.Context, req *resource.CreateRequest) (*resource.CreateResult, error)
	// Read returns a resource's live properties, or the code NotFound.
	Read(ctx context.Context, req *resource.ReadRequest) (*resource.ReadResult, error)
	// Update changes a resource in place.
	Update(ctx context.Context, req *resource.UpdateRequest) (*resource.UpdateResult, error)
	// Delete removes a resource. One that does not exist counts as deleted.
	Delete(ctx context.Context, req *resource.DeleteRequest) (*resource.DeleteResult, error)
	// Status polls a create, update or delete that returned InProgress.
	Status(ctx context.Context, req *resource.StatusRequest) (*resource.StatusResult, error)
	// List returns one page of the native ids of a type.
	List(ctx context.Context, req *resource.ListRequest) (*resource.ListResult, error)
}

// Configurable is implemented by a plugin that has settings.
type Configurable interface {
	// Configure receives the plugin's "settings" object from plugins.json. It is
	// called once, before any other method, and only if there are settings. An
	// error stops the plugin from starting.
	Configure(config json.RawMessage) error
}

// OidcTokenSource issues OpenID Connect identity tokens.
type OidcTokenSource interface {
	IdentityToken(ctx context.Context, audience string) (string, error)
}

// NewOidcTokenSource returns the source that an [OidcAware] plugin is given.
func NewOidcTokenSource() OidcTokenSource {
	return noBroker{}
}

type noBroker struct{}

func (noBroker) IdentityToken(context.Context, string) (string, error) {
	return "", errors.New("Formwork has no OIDC token broker: pass credentials through `environment` in plugins.json")
}

// OidcAware is implemented by a plugin that can exchange an identity token for
// credentials. Formwork has no token broker, so its source always fails.
type OidcAware interface {
	SetOidcTokenSource(source OidcTokenSource)
}

// OperationCallTimeout is the default time limit of one call. An operator can
// change it, so prefer the deadline of the call's context.
const OperationCallTimeout = 60 * time.Second

// OidcOperationInfo describes an operation whose credentials come from a token broker.
type OidcOperationInfo struct {
	// BindingID identifies the broker's configuration.
	BindingID string
	// PollInterval is the pause between two calls of Status.
	PollInterval time.Duration
	// CallTimeout is the time limit of one call.
	CallTimeout time.Duration
	// RetryDelay is the pause before a failed call is repeated.
	RetryDelay time.Duration
	// ThrottleMaxDelay is the longest pause after throttling.
	ThrottleMaxDelay time.Duration
}

// OidcOperationMetadata returns the broker's description of the current operation.
// Formwork has no token broker, so the result is always empty and false.
func OidcOperationMetadata(context.Context) (OidcOperationInfo, bool) {
	return OidcOperationInfo{}, false
}

// Older plugins take these types from this package instead of package model.
type (
	RateLimitScope  = model.RateLimitScope
	RateLimitConfig = model.RateLimitConfig
	LabelConfig     = model.LabelConfig
	MatchFilter     = model.MatchFilter
	FilterCondition = model.FilterCondition
)

// RateLimitScopeNamespace is [model.RateLimitScopeNamespace].
const RateLimitScopeNamespace = model.RateLimitScopeNamespace
