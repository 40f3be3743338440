//! Protobuf conversions for `IdentifyObjects`, with which Formwork recognises one object in two resources.

use super::pb;
use super::value::{WireError, decode_json, encode_json, non_empty, same_enum};
use crate::{
    AttributeRole, CallContext, IdentifyRequest, IdentifyingAttribute, ObjectIdentity, ResourceProperties,
};

impl From<(&CallContext, IdentifyRequest)> for pb::IdentifyRequest {
    fn from((context, request): (&CallContext, IdentifyRequest)) -> Self {
        let message = |resource: &ResourceProperties| pb::ResourceProperties {
            resource_type: resource.resource_type.to_string(),
            properties: encode_json(&resource.properties),
        };
        Self { context: Some(context.into()), resources: request.resources.iter().map(message).collect() }
    }
}

impl TryFrom<pb::IdentifyRequest> for (CallContext, IdentifyRequest) {
    type Error = WireError;

    fn try_from(message: pb::IdentifyRequest) -> Result<Self, WireError> {
        let mut resources = Vec::new();
        for resource in message.resources {
            resources.push(ResourceProperties {
                resource_type: non_empty("resource_type", resource.resource_type)?,
                properties: decode_json("properties", &resource.properties)?,
            });
        }
        Ok((message.context.try_into()?, IdentifyRequest::new(resources)))
    }
}

same_enum! { AttributeRole of "role" { OwnName Name Id Parent } }

impl From<IdentifyingAttribute> for pb::IdentifyingAttribute {
    fn from(attribute: IdentifyingAttribute) -> Self {
        let role = pb::AttributeRole::from(attribute.role);
        Self { name: attribute.name, value: encode_json(&attribute.value), role: role.into() }
    }
}

impl TryFrom<pb::IdentifyingAttribute> for IdentifyingAttribute {
    type Error = WireError;

    fn try_from(message: pb::IdentifyingAttribute) -> Result<Self, WireError> {
        let role = pb::AttributeRole::read(message.role)?;
        Ok(Self { name: message.name, value: decode_json("value", &message.value)?, role })
    }
}

impl From<Vec<ObjectIdentity>> for pb::ObjectIdentityList {
    fn from(identities: Vec<ObjectIdentity>) -> Self {
        let message = |identity: ObjectIdentity| pb::ObjectIdentity {
            resource: u32::try_from(identity.resource).unwrap_or(u32::MAX),
            address: identity.address,
            provider: identity.provider,
            kind: identity.kind,
            attributes: identity.attributes.into_iter().map(Into::into).collect(),
            global_id: identity.global_id,
            is_link: identity.is_link,
            is_identified_by_name: identity.is_identified_by_name,
            has_unknown_name: identity.has_unknown_name,
            has_generated_name: identity.has_generated_name,
            relative_to: identity.relative_to,
            container_name: identity.container_name,
            container: identity.container,
        };
        Self { objects: identities.into_iter().map(message).collect() }
    }
}

impl TryFrom<pb::ObjectIdentityList> for Vec<ObjectIdentity> {
    type Error = WireError;

    fn try_from(message: pb::ObjectIdentityList) -> Result<Self, WireError> {
        let identity = |object: pb::ObjectIdentity| {
            let attributes = object.attributes.into_iter().map(IdentifyingAttribute::try_from);
            Ok(ObjectIdentity {
                resource: object.resource as usize,
                address: object.address,
                provider: object.provider,
                kind: object.kind,
                attributes: attributes.collect::<Result<_, WireError>>()?,
                global_id: object.global_id,
                is_link: object.is_link,
                is_identified_by_name: object.is_identified_by_name,
                has_unknown_name: object.has_unknown_name,
                has_generated_name: object.has_generated_name,
                relative_to: object.relative_to,
                container_name: object.container_name,
                container: object.container,
            })
        };
        message.objects.into_iter().map(identity).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_model::{Json, Timestamp};
    use serde_json::json;

    #[test]
    fn a_request_survives_the_wire() {
        let context = CallContext::observing("project".into(), "actor".into(), Timestamp(1));
        let resource = ResourceProperties::new("A::B::C".into(), json!({ "name": null, "id": "1" }));
        let request = IdentifyRequest::new(vec![resource]);
        let message = pb::IdentifyRequest::from((&context, request.clone()));
        let (_, read): (CallContext, IdentifyRequest) = message.try_into().expect("a request");
        assert_eq!(read, request);
    }

    #[test]
    fn identities_survive_the_wire() {
        let roles = [AttributeRole::OwnName, AttributeRole::Name, AttributeRole::Id, AttributeRole::Parent];
        let attributes = roles.map(|role| IdentifyingAttribute::new(format!("{role:?}"), Json::Null, role));
        let link = ObjectIdentity {
            address: Some("cloud_link.this".to_owned()),
            attributes: attributes.into(),
            global_id: Some("urn:1".to_owned()),
            is_link: true,
            has_unknown_name: true,
            container: Some("outer".to_owned()),
            ..ObjectIdentity::new(3, "cloud".to_owned(), "link".to_owned())
        };
        let folder = ObjectIdentity {
            is_identified_by_name: true,
            has_generated_name: true,
            relative_to: Some("directory".to_owned()),
            container_name: Some("outer".to_owned()),
            ..ObjectIdentity::new(4, "cloud".to_owned(), "folder".to_owned())
        };
        let identities = vec![link, folder];
        let response = pb::IdentifyResponse::from(Ok(identities.clone()));
        assert_eq!(response.into_outcome("A", 1).expect("identities"), identities);
    }
}
