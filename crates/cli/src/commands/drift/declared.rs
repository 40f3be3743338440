//! Reports the drift of the resources that one forma declares. No other stack is read.

use super::{fetch, stack_path};
use crate::args::Drift;
use crate::commands::answer::items;
use crate::error::CommandError;
use crate::session::Session;
use crate::ui::notice::warn;
use formwork_api::{ClientError, HttpMethod};
use formwork_core_model::ErrorCode;
use formwork_forma::Forma;
use serde_json::{Value, json};
use std::collections::BTreeSet;
use std::sync::Arc;

/// The labels that a stack's declared resources have or had, each with its type.
type DeclaredLabels<'f> = BTreeSet<(&'f str, &'f str)>;

/// Checks each stack of the forma, and combines the results in the format of a whole project's drift report. In
/// `whole_stacks`, undeclared resources count too.
pub(super) async fn report(
    session: &Session,
    arguments: &Drift,
    forma: &Forma,
    whole_stacks: &[Arc<str>],
) -> Result<Value, CommandError> {
    let mut names: BTreeSet<&str> = forma.resources.iter().map(|resource| &*resource.stack).collect();
    names.extend(whole_stacks.iter().map(|label| &**label));
    let source = with_roots(session, arguments, Some(forma)).await?;
    let mut stacks = Vec::new();
    let mut busy = Vec::new();
    for name in names {
        let alias =
            forma.stacks.iter().find(|stack| *stack.label == *name).and_then(|stack| stack.alias.as_deref());
        let mut answer = of_stack(session, arguments, name, source.as_ref()).await;
        let has_failed = |answer: &Result<_, ClientError>, code: ErrorCode| {
            answer
                .as_ref()
                .is_err_and(|error| error.api().is_some_and(|refusal| refusal.body.code == code.as_str()))
        };
        // Until the rename is applied, the stack has its old name.
        if let Some(alias) = alias
            && has_failed(&answer, ErrorCode::ResourceNotFound)
        {
            answer = fetch(session, arguments, &stack_path(alias)).await;
        }
        if has_failed(&answer, ErrorCode::OperationInProgress) {
            busy.push(name);
        } else if has_failed(&answer, ErrorCode::ResourceNotFound) {
            stacks.push(unapplied(name));
        } else if whole_stacks.iter().any(|label| **label == *name) {
            stacks.push(answer?);
        } else {
            stacks.push(without_undeclared(answer?, &declared_in(forma, name)));
        }
    }
    let any = |member: &str| stacks.iter().any(|stack| stack[member] == true);
    let mut report = json!({ "drifted": any("drifted"), "stacks": stacks });
    if any("incomplete") || !busy.is_empty() {
        report["incomplete"] = true.into();
    }
    if !busy.is_empty() {
        report["busy"] = json!(busy);
    }
    Ok(report)
}

/// The report on a stack that is declared, and that the state lacks. It is behind its source.
pub(super) fn unapplied(stack: &str) -> Value {
    json!({ "stack": stack, "drifted": true, "unapplied": true, "checked": 0, "resources": [] })
}

/// The body that makes a check read the root modules of a forma with their present code; `None` if it has none.
#[cfg_attr(
    not(feature = "terraform"),
    allow(clippy::unused_async, reason = "only root modules have code to send")
)]
pub(super) async fn with_roots(
    session: &Session,
    arguments: &Drift,
    forma: Option<&Forma>,
) -> Result<Option<Value>, CommandError> {
    #[cfg(feature = "terraform")]
    if let Some(forma) = forma
        && crate::commands::forma::sent_code::send_roots(session, forma, arguments.project_id.as_deref())
            .await?
    {
        let is_checked = |stack: &str| arguments.stack().is_none_or(|named| named == stack);
        // Only the server knows whether one with a default has a stored value.
        let omitted = forma.sensitive_variables.iter().filter(|own| own.is_required && !own.is_given);
        for secret in omitted.filter(|own| is_checked(&own.stack)) {
            crate::ui::say(format_args!(
                "note: `{}` is read with the stored value of its variable `{}`, which was not given",
                secret.label, secret.name
            ));
        }
        return Ok(Some(
            json!({ "project_id": arguments.project_id, "forma": formwork_forma::wire::write(forma) }),
        ));
    }
    #[cfg(not(feature = "terraform"))]
    let _ = (session, arguments, forma);
    Ok(None)
}

/// Requests the report on a stack, with the body of [`with_roots`].
pub(super) async fn of_stack(
    session: &Session,
    arguments: &Drift,
    stack: &str,
    source: Option<&Value>,
) -> Result<Value, ClientError> {
    let path = stack_path(stack);
    if source.is_some() {
        let client = session.client().clone().with_timeout(None);
        match client.request(HttpMethod::Post, &path, &[], source).await {
            Err(ClientError::Api(error)) if error.status == 403 => {
                let report = fetch(session, arguments, &path).await?;
                warn(&format!(
                    "the root modules of `{stack}` were read with their last applied code, since you may not run this version"
                ));
                return Ok(report);
            }
            answer => return Ok(answer?.body.unwrap_or_default()),
        }
    }
    fetch(session, arguments, &path).await
}

/// The type and label of each resource that the forma declares in `stack`. A former label (`alias`) counts too.
fn declared_in<'f>(forma: &'f Forma, stack: &str) -> DeclaredLabels<'f> {
    let mut declared = DeclaredLabels::new();
    for resource in forma.resources.iter().filter(|resource| *resource.stack == *stack) {
        let labels = std::iter::once(&resource.label).chain(&resource.alias);
        declared.extend(labels.map(|label| (resource.type_name.as_str(), label.as_str())));
    }
    declared
}

/// A stack's report without the resources that the forma does not declare. Those that a patch has added stay.
fn without_undeclared(mut report: Value, declared: &DeclaredLabels<'_>) -> Value {
    let is_declared = |resource: &Value| {
        let [type_name, label] = ["resource_type", "logical_id"].map(|member| resource[member].as_str());
        type_name.zip(label).is_some_and(|key| declared.contains(&key))
    };
    let resources: Vec<Value> = items(&mut report, "resources")
        .map(Value::take)
        .filter(|resource| is_declared(resource) || resource["patch"]["created"] == true)
        .collect();
    if let Some(Value::Array(computed)) = report.get_mut("computed") {
        computed.retain(is_declared);
    }
    // The summary members must describe only the resources that remain.
    if let Some(members) = report.as_object_mut() {
        if resources.iter().all(|resource| resource["status"] != "unreadable") {
            members.shift_remove("incomplete");
        }
        let is_drifted =
            !resources.is_empty() || members.contains_key("behind") || members.contains_key("unapplied");
        members.insert("drifted".to_owned(), is_drifted.into());
        members.insert("resources".to_owned(), resources.into());
    }
    report
}
