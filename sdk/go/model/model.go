// Package model holds the types with which a plugin describes itself.
//
// It is part of Formwork's Go SDK. It declares formae's module path so that a
// plugin written for formae builds against it without changes.
package model

import "encoding/json"

// RateLimitScope is the set of calls that share a rate limit.
type RateLimitScope string

// RateLimitScopeNamespace applies one limit to all types of the plugin's namespace.
const RateLimitScopeNamespace RateLimitScope = "Namespace"

// RateLimitConfig is the call rate that a provider tolerates.
type RateLimitConfig struct {
	Scope RateLimitScope
	// MaxRequestsPerSecondForNamespace is the limit; 0 means none.
	MaxRequestsPerSecondForNamespace int
}

// LabelConfig selects the label of a discovered resource from its properties.
type LabelConfig struct {
	// DefaultQuery is a JSONPath expression for all types.
	DefaultQuery string
	// ResourceOverrides maps a type to the expression that replaces DefaultQuery.
	ResourceOverrides map[string]string
}

// MatchFilter excludes from discovery the resources that meet all its conditions.
type MatchFilter struct {
	ResourceTypes []string
	Conditions    []FilterCondition
}

// FilterCondition is one condition of a MatchFilter.
type FilterCondition struct {
	// PropertyPath is a JSONPath expression.
	PropertyPath string
	// PropertyValue is the expected value. If it is empty, any value matches.
	PropertyValue string
}

// Target is a place where resources are deployed, such as an account and a region.
type Target struct {
	Label     string
	Namespace string
	// Config holds the endpoint and credentials, as a request's TargetConfig does.
	Config       json.RawMessage
	Discoverable bool
}
