//! Protobuf conversions for `ReviewChange`, with which a plugin warns about or rejects a planned change.

use super::value::{
    WireError, decode_json, decode_optional, decode_secret, encode_json, encode_secret, non_empty, same_enum,
};
use super::{path, pb};
use crate::{CallContext, ChangeKind, Review, ReviewRequest};
use formwork_model::Secret;

same_enum! { ChangeKind of "kind" { Update Replace Delete } }

impl From<(&CallContext, ReviewRequest)> for pb::ReviewRequest {
    fn from((context, request): (&CallContext, ReviewRequest)) -> Self {
        Self {
            context: Some(context.into()),
            kind: pb::ChangeKind::from(request.kind).into(),
            resource_type: request.resource_type.to_string(),
            native_id: request.native_id.to_string(),
            target_config: encode_secret(&request.target_config),
            prior_properties: encode_json(&request.prior_properties),
            desired_properties: request.desired_properties.as_ref().map(encode_secret),
            unknown_paths: path::to_wire(&request.unknown_paths),
            secret_paths: path::to_wire(&request.secret_paths),
        }
    }
}

impl TryFrom<pb::ReviewRequest> for (CallContext, ReviewRequest) {
    type Error = WireError;

    fn try_from(message: pb::ReviewRequest) -> Result<Self, WireError> {
        let kind = pb::ChangeKind::read(message.kind)?;
        let desired = decode_optional("desired_properties", message.desired_properties.as_deref())?;
        let request = ReviewRequest {
            kind,
            resource_type: non_empty("resource_type", message.resource_type)?,
            native_id: non_empty("native_id", message.native_id)?,
            target_config: decode_secret("target_config", &message.target_config)?,
            prior_properties: decode_json("prior_properties", &message.prior_properties)?,
            desired_properties: desired.map(Secret::new),
            unknown_paths: path::from_wire(message.unknown_paths)?,
            secret_paths: path::from_wire(message.secret_paths)?,
        };
        Ok((message.context.try_into()?, request))
    }
}

impl From<Review> for pb::Review {
    fn from(review: Review) -> Self {
        let rejections = pb::PropertyProblemList::from(review.rejections).problems;
        Self { warnings: review.warnings, rejections }
    }
}

impl TryFrom<pb::Review> for Review {
    type Error = WireError;

    fn try_from(message: pb::Review) -> Result<Self, WireError> {
        let rejections = pb::PropertyProblemList { problems: message.rejections }.try_into()?;
        Ok(Self { warnings: message.warnings, rejections })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_model::{NativeId, Path, Timestamp};
    use serde_json::json;

    #[test]
    fn a_request_survives_the_wire() {
        let context = CallContext::observing("project".into(), "actor".into(), Timestamp(1));
        let config = Secret::new(json!({ "Host": "db" }));
        let mut request =
            ReviewRequest::new(ChangeKind::Replace, "A::B::C".into(), NativeId::new("id"), config)
                .with_prior(json!({ "size": 1 }))
                .with_desired(Secret::new(json!({ "size": 2, "owner": null, "key": "k" })));
        request.unknown_paths = vec![Path::of(["owner"])];
        request.secret_paths = vec![Path::of(["key"])];
        let message = pb::ReviewRequest::from((&context, request));
        assert_eq!(format!("{message:?}"), "ReviewRequest(…)");

        let (_, read): (CallContext, ReviewRequest) = message.clone().try_into().expect("a request");
        assert_eq!(read.kind, ChangeKind::Replace);
        assert_eq!(read.prior_properties, json!({ "size": 1 }));
        assert_eq!(read.unknown_paths, [Path::of(["owner"])]);
        assert_eq!(pb::ReviewRequest::from((&context, read)), message);

        let unknown = <(CallContext, ReviewRequest)>::try_from(pb::ReviewRequest { kind: 9, ..message });
        assert!(matches!(unknown, Err(WireError::Unknown { field: "kind", value: 9 })));
    }

    #[test]
    fn a_review_survives_the_wire() {
        let review = Review::default().warn("drops data").reject(Path::of(["size"]), "cannot shrink");
        let response = pb::ReviewResponse::from(Ok(review.clone()));
        assert_eq!(response.into_outcome("A", 1).expect("a review"), review);
    }
}
