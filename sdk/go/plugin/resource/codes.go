package resource

// Operation names a method of a plugin.
type Operation string

// The operations.
const (
	OperationCreate       Operation = "Create"
	OperationRead         Operation = "Read"
	OperationUpdate       Operation = "Update"
	OperationDelete       Operation = "Delete"
	OperationList         Operation = "List"
	OperationCheckStatus  Operation = "Status"
	OperationNoOp         Operation = "NoOp"
	OperationNotSupported Operation = "NotSupported"
)

// OperationStatus says how far an operation is.
type OperationStatus string

// The states of an operation.
const (
	OperationStatusSuccess    OperationStatus = "Success"
	OperationStatusFailure    OperationStatus = "Failure"
	OperationStatusInProgress OperationStatus = "InProgress"
	OperationStatusPending    OperationStatus = "Pending"
	OperationStatusCanceled   OperationStatus = "Canceled"
)

// OperationErrorCode says why an operation failed. A plugin may return a code of
// its own, which is shown to the user and treated as InternalFailure.
type OperationErrorCode string

// The error codes. ServiceUnavailable, Throttling, ResourceConflict and
// NotStabilized promise that the call had no effect, so even a create is retried.
const (
	OperationErrorCodeNotSet                       OperationErrorCode = ""
	OperationErrorCodeNotFound                     OperationErrorCode = "NotFound"
	OperationErrorCodeAlreadyExists                OperationErrorCode = "AlreadyExists"
	OperationErrorCodeInvalidRequest               OperationErrorCode = "InvalidRequest"
	OperationErrorCodeNotUpdatable                 OperationErrorCode = "NotUpdatable"
	OperationErrorCodeServiceLimitExceeded         OperationErrorCode = "ServiceLimitExceeded"
	OperationErrorCodeAccessDenied                 OperationErrorCode = "AccessDenied"
	OperationErrorCodeInvalidCredentials           OperationErrorCode = "InvalidCredentials"
	OperationErrorCodeUnauthorizedTaggingOperation OperationErrorCode = "UnauthorizedTaggingOperation"
	OperationErrorCodeThrottling                   OperationErrorCode = "Throttling"
	OperationErrorCodeResourceConflict             OperationErrorCode = "ResourceConflict"
	OperationErrorCodeNotStabilized                OperationErrorCode = "NotStabilized"
	OperationErrorCodeServiceUnavailable           OperationErrorCode = "ServiceUnavailable"
	OperationErrorCodeServiceInternalError         OperationErrorCode = "ServiceInternalError"
	OperationErrorCodeServiceTimeout               OperationErrorCode = "ServiceTimeout"
	OperationErrorCodeNetworkFailure               OperationErrorCode = "NetworkFailure"
	OperationErrorCodeInternalFailure              OperationErrorCode = "InternalFailure"
	OperationErrorCodeGeneralServiceException      OperationErrorCode = "GeneralServiceException"
	OperationErrorCodeUnforeseenError              OperationErrorCode = "UnforeseenError"
	OperationErrorCodeDependencyFailure            OperationErrorCode = "DependencyFailure"
	OperationErrorCodePluginNotFound               OperationErrorCode = "PluginNotFound"
)

// IsRecoverable reports whether a failure with this code may be temporary.
func IsRecoverable(code OperationErrorCode) bool {
	switch code {
	case OperationErrorCodeNotFound,
		OperationErrorCodeThrottling,
		OperationErrorCodeResourceConflict,
		OperationErrorCodeNotStabilized,
		OperationErrorCodeServiceUnavailable,
		OperationErrorCodeServiceInternalError,
		OperationErrorCodeServiceTimeout,
		OperationErrorCodeNetworkFailure,
		OperationErrorCodeInternalFailure:
		return true
	}
	return false
}
