//! `Debug` implementations for the protobuf messages that may hold secrets. They print only the message's name.

use super::pb;
use std::fmt;

macro_rules! redacted {
    ($($message:ident)*) => {
        $(impl fmt::Debug for pb::$message {
            fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
                formatter.write_str(concat!(stringify!($message), "(…)"))
            }
        })*
    };
}

redacted! {
    CreateRequest
    ReadRequest
    UpdateRequest
    DeleteRequest
    ReviewRequest
    StatusRequest
    ListRequest
    ValidateRequest
    ScopeRequest
    ProgressResult
    ReadResult
    Announcement
    PrivateApplyRequest
    PrivateProgressResponse
    PrivateReadRequest
    PrivateReadResponse
    PlanChangeRequest
    ImportRequest
    ImportResult
    DataRequest
    DataResult
    AttachReceiptsRequest
    CancelRequest
    ContentsRequest
    DeleteReplacedRequest
}

/// The variants of an import's source may hold secrets too.
impl fmt::Debug for pb::import_request::Source {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Source(…)")
    }
}

impl fmt::Debug for pb::private_apply_request::Call {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Call(…)")
    }
}
