//! Creates that take over an object which exists. Rolling one back must not delete that object.

use crate::calls::{Planned, Session};
use crate::object::Object;
use crate::value::Value;
use formwork_plugin::CallContext;

/// The types without an identity whose create is known to take over an object, and whose read finds it by its `name`.
const READ_BY_NAME: [&str; 2] = ["postgresql_schema", "postgresql_extension"];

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
