//! Creates that take over an object which exists. Rolling one back must not delete that object.

use super::Bridge;
use crate::calls::{Planned, Session};
use crate::naming::TypeKind;
use crate::object::Object;
use crate::value::Value;
use formwork_model::{Json, Secret};
use formwork_plugin::{CallContext, DataRequest, EXISTED};

/// The types without an identity whose create is known to take over an object, and whose read finds it by its `name`.
const READ_BY_NAME: [&str; 2] = ["postgresql_schema", "postgresql_extension"];

/// The types whose create takes over an object, and whose identity the provider derives from the `name`. The data source
/// of the same type finds the object, and takes the name in this argument.
const FOUND_BY_DATA_SOURCE: [(&str, &str); 3] =
    [("aws_sns_topic", "name"), ("aws_sqs_queue", "name"), ("aws_ecs_cluster", "cluster_name")];

impl Bridge {
    /// Whether a data source finds the object of a planned create. Its error for a missing object is like any other.
    pub(super) async fn is_found_by_data_source(
        &self,
        provider_type: &str,
        planned: &Planned,
        target_config: &Secret<Json>,
    ) -> bool {
        let Some((_, argument)) = FOUND_BY_DATA_SOURCE.iter().find(|(listed, _)| *listed == provider_type)
        else {
            return false;
        };
        let Some(entry) = self.0.installed.provider_entry(TypeKind::DataSource, provider_type) else {
            return false;
        };
        let Some(name) = planned.config.get("name").as_str() else { return false };
        let mut arguments = serde_json::json!({ *argument: name });
        if let Some(region) = planned.config.get("region").as_str() {
            arguments["region"] = region.into();
        }
        let type_name = entry.names.type_name.as_str().into();
        let request = DataRequest::new(type_name, target_config.clone(), Secret::new(arguments));
        self.read_data_source(&request).await.is_ok()
    }
}

/// Adds the output that tells the host of a takeover to an object's properties.
pub(super) fn with_takeover(mut properties: Json, object: &Object) -> Json {
    if object.notes.taken_over_in.is_some() {
        properties[EXISTED] = true.into();
    }
    properties
}

/// Whether the object of a planned create may exist, for a type that has no identity to tell. A read that fails does not
/// show that there is none.
pub(super) async fn is_found_by_name(session: &Session, planned: &Planned) -> bool {
    if !READ_BY_NAME.iter().any(|name| *name == session.kind.name) {
        return false;
    }
    let Value::Map(mut state) = planned.object.state.clone().without_unknowns() else { return false };
    state.insert("id".to_owned(), planned.object.state.get("name").clone());
    let object = Object { state: Value::Map(state), ..Object::default() };
    // A session of its own, so that the read's warnings are not shown.
    let mut probe = session.clone();
    !matches!(probe.read(&object).await, Ok(None))
}

/// Names the step that a call belongs to. A delete in the step of a create is its rollback.
pub(super) fn step_of(context: &CallContext) -> Option<String> {
    Some(format!("{}/{}", context.operation.as_ref()?, context.step?))
}
