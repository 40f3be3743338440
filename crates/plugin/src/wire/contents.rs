//! Protobuf conversions for `ListContents`, which finds the objects that are deleted along with a container, and for
//! `DeleteReplaced`, which deletes the old object of a replacement.

use super::pb;
use super::value::{
    WireError, decode_json, decode_optional, decode_secret, encode_json, encode_secret, non_empty,
    optional_non_empty, present, same_enum,
};
use crate::{
    CallContext, Contents, ContentsRequest, DeleteReplacedRequest, DeleteRequest, Fate, ManagedObject,
};
use formwork_model::Json;

/// The relation of an object that stays, and so takes no others along. A field would break callers that construct the message.
const STAYS: &str = "$stays";

same_enum! { Fate of "fate" { Deleted DeletedElsewhere Remains } }

impl From<ManagedObject> for pb::ManagedObject {
    fn from(object: ManagedObject) -> Self {
        let unless_null = |properties: &Json| (!properties.is_null()).then(|| encode_json(properties));
        Self {
            resource_type: object.resource_type.to_string(),
            native_id: object.native_id.as_ref().map(ToString::to_string),
            fate: pb::Fate::from(object.fate).into(),
            prior_properties: unless_null(&object.prior_properties),
            desired_properties: unless_null(&object.desired_properties),
        }
    }
}

impl TryFrom<pb::ManagedObject> for ManagedObject {
    type Error = WireError;

    fn try_from(message: pb::ManagedObject) -> Result<Self, WireError> {
        let fate = pb::Fate::read(message.fate)?;
        let prior = decode_optional("prior_properties", message.prior_properties.as_deref())?;
        let desired = decode_optional("desired_properties", message.desired_properties.as_deref())?;
        Ok(Self {
            resource_type: non_empty("resource_type", message.resource_type)?,
            native_id: optional_non_empty(message.native_id),
            fate,
            prior_properties: prior.unwrap_or_default(),
            desired_properties: desired.unwrap_or_default(),
        })
    }
}

impl From<(&CallContext, ContentsRequest)> for pb::ContentsRequest {
    fn from((context, request): (&CallContext, ContentsRequest)) -> Self {
        Self {
            context: Some(context.into()),
            target_config: encode_secret(&request.target_config),
            objects: request.objects.into_iter().map(Into::into).collect(),
        }
    }
}

impl TryFrom<pb::ContentsRequest> for (CallContext, ContentsRequest) {
    type Error = WireError;

    fn try_from(message: pb::ContentsRequest) -> Result<Self, WireError> {
        let objects = message.objects.into_iter().map(ManagedObject::try_from).collect::<Result<_, _>>()?;
        let request = ContentsRequest::new(decode_secret("target_config", &message.target_config)?, objects);
        Ok((message.context.try_into()?, request))
    }
}

impl From<Vec<Contents>> for pb::ContentsList {
    fn from(all: Vec<Contents>) -> Self {
        let narrow = |number: usize| u32::try_from(number).unwrap_or(u32::MAX);
        let message = |contents: Contents| pb::Contents {
            deleted: narrow(contents.deleted),
            managed: contents.managed.into_iter().map(narrow).collect(),
            relation: Some(if contents.stays { STAYS.to_owned() } else { contents.relation }),
            unmanaged: contents.unmanaged,
            unnamed: narrow(contents.unnamed),
            blocks: contents.blocks,
            warnings: contents.warnings,
            refusal: contents.refusal,
        };
        Self { contents: all.into_iter().map(message).collect() }
    }
}

impl TryFrom<pb::ContentsList> for Vec<Contents> {
    type Error = WireError;

    fn try_from(message: pb::ContentsList) -> Result<Self, WireError> {
        let contents = |message: pb::Contents| {
            let stays = message.relation.as_deref() == Some(STAYS);
            let empty = Contents::of(message.deleted as usize);
            Contents {
                deleted: empty.deleted,
                managed: message.managed.into_iter().map(|index| index as usize).collect(),
                relation: optional_non_empty(message.relation.filter(|_| !stays)).unwrap_or(empty.relation),
                unmanaged: message.unmanaged,
                unnamed: message.unnamed as usize,
                blocks: message.blocks,
                warnings: message.warnings,
                refusal: optional_non_empty(message.refusal),
                stays,
            }
        };
        Ok(message.contents.into_iter().map(contents).collect())
    }
}

impl From<(&CallContext, DeleteReplacedRequest)> for pb::DeleteReplacedRequest {
    fn from((context, request): (&CallContext, DeleteReplacedRequest)) -> Self {
        Self {
            delete: Some((context, request.delete).into()),
            prior_properties: encode_json(&request.prior_properties),
            desired_properties: encode_json(&request.desired_properties),
        }
    }
}

impl TryFrom<pb::DeleteReplacedRequest> for (CallContext, DeleteReplacedRequest) {
    type Error = WireError;

    fn try_from(message: pb::DeleteReplacedRequest) -> Result<Self, WireError> {
        let (context, delete): (CallContext, DeleteRequest) =
            present("delete", message.delete)?.try_into()?;
        let prior = decode_json("prior_properties", &message.prior_properties)?;
        let desired = decode_json("desired_properties", &message.desired_properties)?;
        Ok((context, DeleteReplacedRequest::new(delete, prior, desired)))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_model::{Secret, Timestamp};
    use serde_json::json;

    #[test]
    fn a_request_survives_the_wire() {
        let context = CallContext::observing("project".into(), "actor".into(), Timestamp(1));
        let mut planned = ManagedObject::new("A::B::C".into(), None, Fate::Remains);
        planned.desired_properties = json!({ "in": "box" });
        let objects =
            vec![ManagedObject::new("A::B::Box".into(), Some("box".into()), Fate::Deleted), planned];
        let request = ContentsRequest::new(Secret::new(json!({ "Token": "canary" })), objects.clone());
        let message = pb::ContentsRequest::from((&context, request));
        assert_eq!(format!("{message:?}"), "ContentsRequest(…)");
        let (_, read): (CallContext, ContentsRequest) = message.try_into().expect("a request");
        assert_eq!(read.objects, objects);
    }

    #[test]
    fn contents_are_bounded_and_survive_the_wire() {
        let refusal = Some("it is in use".to_owned());
        let mut contents =
            Contents { managed: vec![1], blocks: true, refusal, stays: true, ..Contents::of(3) };
        for number in 0..25 {
            contents.add_unmanaged(format!("file {number}"));
        }
        assert_eq!((contents.unmanaged.len(), contents.unnamed), (20, 5));
        let response = pb::ContentsResponse::from(Ok(vec![contents.clone()]));
        assert_eq!(response.into_outcome("A", 1).expect("contents"), [contents]);
    }
}
