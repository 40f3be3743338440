package bridge

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/platform-engineering-labs/formae/pkg/plugin/internal/wire"
	"github.com/platform-engineering-labs/formae/pkg/plugin/resource"
)

const defaultPageSize = 100

func (b *Bridge) read(ctx context.Context, request *wire.ReadRequest) *wire.ReadResponse {
	about := subject{resourceType: request.ResourceType, label: request.Context.Label}
	found, err := invoke(ctx, b, resource.OperationRead, about, b.plugin.Read, &resource.ReadRequest{
		NativeID:        request.NativeID,
		ResourceType:    request.ResourceType,
		TargetConfig:    request.TargetConfig,
		RedactSensitive: request.RedactSensitive,
		PriorProperties: request.PriorProperties,
	})
	result := &wire.ReadResult{ResourceType: request.ResourceType, NativeID: request.NativeID}
	switch {
	case found != nil && found.ErrorCode != resource.OperationErrorCodeNotSet:
		result.ErrorCode = errorCode(found.ErrorCode, false)
		result.StatusMessage = fmt.Sprintf("the plugin returned %s", found.ErrorCode)
		if err != nil {
			result.StatusMessage += ": " + err.Error()
		}
	case err != nil:
		result.ErrorCode, result.StatusMessage = queryErrorCode(err), err.Error()
	case isObject([]byte(found.Properties)):
		result.ResourceProperties = []byte(found.Properties)
	case isObject(found.ResourceProperties):
		result.ResourceProperties = found.ResourceProperties
	default:
		result.ErrorCode = wire.InternalFailure
		result.StatusMessage = "the plugin returned neither an error code nor a JSON object of properties"
	}
	return &wire.ReadResponse{Result: result}
}

func (b *Bridge) list(ctx context.Context, request *wire.ListRequest) *wire.ListResponse {
	query := &resource.ListRequest{
		ResourceType:         request.ResourceType,
		TargetConfig:         request.TargetConfig,
		PageSize:             defaultPageSize,
		AdditionalProperties: map[string]string{},
	}
	if request.PageSize > 0 {
		query.PageSize = int32(min(request.PageSize, math.MaxInt32))
	}
	if request.PageToken != "" {
		query.PageToken = &request.PageToken
	}
	for _, parameter := range request.ListParameters {
		query.AdditionalProperties[parameter.Key] = unquote(parameter.Value)
	}
	about := subject{resourceType: request.ResourceType}
	page, err := invoke(ctx, b, resource.OperationList, about, b.plugin.List, query)
	result := &wire.ListResult{}
	switch {
	case errors.Is(err, errNoResult):
		// Plugins return nil for a type that has nothing to list.
	case err != nil:
		result.ErrorCode, result.StatusMessage = queryErrorCode(err), err.Error()
	default:
		// One empty id would make the host reject the whole page.
		result.NativeIDs = slices.DeleteFunc(slices.Clone(page.NativeIDs), func(id string) bool { return id == "" })
		if page.NextPageToken != nil {
			result.NextPageToken = *page.NextPageToken
		}
	}
	return &wire.ListResponse{Result: result}
}

// unquote returns the content of a JSON string, and any other JSON as it is.
func unquote(value string) string {
	var text string
	if json.Unmarshal([]byte(value), &text) == nil {
		return text
	}
	return value
}

func isObject(text []byte) bool {
	return bytes.HasPrefix(bytes.TrimSpace(text), []byte("{")) && json.Valid(text)
}
