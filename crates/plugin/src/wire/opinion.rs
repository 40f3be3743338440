//! Protobuf conversions for `PlanChange`, whose response is the provider's opinion, and for `ReadData`, which reads a
//! data source.

use super::value::{
    WireError, decode_optional, decode_secret, encode_json, encode_secret, non_empty, optional_non_empty,
};
use super::{path, pb, private};
use crate::{CallContext, DataRequest, DataResult, Opinion, PlanChangeRequest, Private, PropertyChange};

impl From<(&CallContext, PlanChangeRequest)> for pb::PlanChangeRequest {
    fn from((context, request): (&CallContext, PlanChangeRequest)) -> Self {
        Self {
            context: Some(context.into()),
            resource_type: request.resource_type.to_string(),
            target_config: encode_secret(&request.target_config),
            properties: encode_secret(&request.properties),
            unknown_paths: path::to_wire(&request.unknown_paths),
            secret_paths: path::to_wire(&request.secret_paths),
            native_id: request.native_id.map(|id| id.to_string()),
            prior_properties: request.prior_properties.as_ref().map(encode_json),
            private: private::bytes(request.private.as_ref()),
            pending_dependencies: request.pending_dependencies,
        }
    }
}

impl TryFrom<pb::PlanChangeRequest> for (CallContext, PlanChangeRequest) {
    type Error = WireError;

    fn try_from(message: pb::PlanChangeRequest) -> Result<Self, WireError> {
        let request = PlanChangeRequest {
            resource_type: non_empty("resource_type", message.resource_type)?,
            target_config: decode_secret("target_config", &message.target_config)?,
            properties: decode_secret("properties", &message.properties)?,
            unknown_paths: path::from_wire(message.unknown_paths)?,
            secret_paths: path::from_wire(message.secret_paths)?,
            native_id: optional_non_empty(message.native_id),
            prior_properties: decode_optional("prior_properties", message.prior_properties.as_deref())?,
            private: message.private.map(Private::new),
            pending_dependencies: message.pending_dependencies,
        };
        Ok((message.context.try_into()?, request))
    }
}

impl From<Opinion> for pb::Opinion {
    fn from(opinion: Opinion) -> Self {
        let change = |change: PropertyChange| {
            // A plugin may have set the flag without removing the values.
            let change = if change.secret { change.into_secret() } else { change };
            pb::PropertyChange {
                path: Some((&change.path).into()),
                before: change.before.as_ref().map(encode_json),
                after: change.after.as_ref().map(encode_json),
                unknown: change.unknown,
                secret: change.secret,
            }
        };
        Self {
            changes: opinion.changes.into_iter().map(change).collect(),
            replace_paths: path::to_wire(&opinion.replace_paths),
            problems: pb::PropertyProblemList::from(opinion.problems).problems,
            warnings: opinion.warnings,
            unless_changed: opinion.unless_changed.iter().map(ToString::to_string).collect(),
        }
    }
}

impl TryFrom<pb::Opinion> for Opinion {
    type Error = WireError;

    fn try_from(message: pb::Opinion) -> Result<Self, WireError> {
        let change = |change: pb::PropertyChange| {
            let change = PropertyChange {
                path: change.path.unwrap_or_default().try_into()?,
                before: decode_optional("changes.before", change.before.as_deref())?,
                after: decode_optional("changes.after", change.after.as_deref())?,
                unknown: change.unknown,
                secret: change.secret,
            };
            // The values of a secret are dropped, even if the plugin sent them.
            Ok(if change.secret { change.into_secret() } else { change })
        };
        Ok(Self {
            changes: message.changes.into_iter().map(change).collect::<Result<_, WireError>>()?,
            replace_paths: path::from_wire(message.replace_paths)?,
            problems: pb::PropertyProblemList { problems: message.problems }.try_into()?,
            warnings: message.warnings,
            unless_changed: message.unless_changed.into_iter().map(Into::into).collect(),
            // They are in the metadata of the response.
            findings: Vec::new(),
        })
    }
}

impl From<(&CallContext, DataRequest)> for pb::DataRequest {
    fn from((context, request): (&CallContext, DataRequest)) -> Self {
        Self {
            context: Some(context.into()),
            resource_type: request.resource_type.to_string(),
            target_config: encode_secret(&request.target_config),
            properties: encode_secret(&request.properties),
            secret_paths: path::to_wire(&request.secret_paths),
        }
    }
}

impl TryFrom<pb::DataRequest> for (CallContext, DataRequest) {
    type Error = WireError;

    fn try_from(message: pb::DataRequest) -> Result<Self, WireError> {
        let request = DataRequest {
            resource_type: non_empty("resource_type", message.resource_type)?,
            target_config: decode_secret("target_config", &message.target_config)?,
            properties: decode_secret("properties", &message.properties)?,
            secret_paths: path::from_wire(message.secret_paths)?,
        };
        Ok((message.context.try_into()?, request))
    }
}

impl From<DataResult> for pb::DataResult {
    fn from(result: DataResult) -> Self {
        Self {
            properties: encode_secret(&result.properties),
            secret_paths: path::to_wire(&result.secret_paths),
            problems: pb::PropertyProblemList::from(result.problems).problems,
            warnings: result.warnings,
        }
    }
}

impl TryFrom<pb::DataResult> for DataResult {
    type Error = WireError;

    fn try_from(message: pb::DataResult) -> Result<Self, WireError> {
        let problems: Vec<_> = pb::PropertyProblemList { problems: message.problems }.try_into()?;
        // With problems, the properties are ignored and need not be valid JSON.
        if !problems.is_empty() {
            return Ok(Self { warnings: message.warnings, ..Self::rejected(problems) });
        }
        let values = Self::new(
            decode_secret("properties", &message.properties)?,
            path::from_wire(message.secret_paths)?,
        );
        Ok(Self { warnings: message.warnings, ..values })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use formwork_model::{Path, Secret, Timestamp};
    use serde_json::json;

    #[test]
    fn a_question_survives_the_wire_and_is_not_printed() {
        let context = CallContext::observing("project".into(), "actor".into(), Timestamp(1));
        let properties = Secret::new(json!({ "size": null }));
        let mut request = PlanChangeRequest::new("A::B::C".into(), Secret::new(json!({})), properties)
            .with_object("id".into(), Some(Private::new(b"state".to_vec())));
        request.unknown_paths = vec![Path::of(["size"])];
        let message = pb::PlanChangeRequest::from((&context, request));
        assert_eq!(format!("{message:?}"), "PlanChangeRequest(…)");

        let (_, read): (CallContext, PlanChangeRequest) = message.clone().try_into().expect("a request");
        assert_eq!(read.private.as_ref().map(Private::expose), Some(&b"state"[..]));
        assert_eq!(pb::PlanChangeRequest::from((&context, read)), message);
    }

    #[test]
    fn an_opinion_survives_the_wire_without_the_values_of_secrets() {
        let mut leaky = PropertyChange::new(Path::of(["key"]), Some(json!("old")), Some(json!("new")));
        leaky.secret = true;
        let opinion = |secret| {
            Opinion::default()
                .change(PropertyChange::unknown(Path::of(["arn"]), Some(json!("a"))))
                .change(secret)
                .replace(Path::of(["key"]))
                .reject(Path::of(["size"]), "too large")
                .warn("deprecated")
        };
        let received = pb::PlanChangeResponse::from(Ok(opinion(leaky.clone()))).into_outcome("A", 1);
        assert_eq!(received, Ok(opinion(leaky.into_secret())));
    }
}
