//! The stacks that have no resources. A destroy has no row of theirs to delete, so it lists their
//! removal as a change of settings.

use super::{DestroyForma, RowFilter};
use crate::records::stacks::StackRecord;
use crate::records::stacks::settings::SettingChange;
use formwork_core_model::{Row, TARGET_STACK};
use formwork_services::error::ControlError;
use formwork_services::query::Searchable;
use std::borrow::Cow;
use std::collections::BTreeSet;

/// The label of a stack without resources, which matches no other field of a query.
struct EmptyStack<'a>(&'a str);

impl Searchable for EmptyStack<'_> {
    fn values(&self, field: &str) -> Vec<Cow<'_, str>> {
        if field == "stack" { vec![Cow::Borrowed(self.0)] } else { Vec::new() }
    }
}

/// The labels of the empty stacks that a request selects as a whole. `all` has the rows by stack label.
pub(super) fn selected(
    request: &DestroyForma,
    stacks: &[StackRecord],
    all: &[(String, Vec<Row>)],
) -> Result<BTreeSet<String>, ControlError> {
    let wanted = request.what.row_filter()?;
    let unsearched = wanted.unsearched(&request.options, stacks);
    let named = request.what.named();
    let is_selected = |label: &str| match &wanted {
        RowFilter::Declared { unevaluated, .. } => {
            request.what.whole_forma().is_some() && (named.contains(label) || unevaluated.contains(label))
        }
        RowFilter::Found(query) => query.passes(&EmptyStack(label)) && !unsearched.contains(label),
        RowFilter::Stack(wanted) => *wanted == label,
    };
    let empty = all.iter().filter(|(label, rows)| label != TARGET_STACK && !rows.iter().any(Row::is_live));
    Ok(empty.map(|(label, _)| label.clone()).filter(|label| is_selected(label)).collect())
}

/// The removal of such a stack, as a plan shows it.
pub(super) fn removal(label: &str) -> SettingChange {
    SettingChange {
        kind: "stack".to_owned(),
        stack: Some(label.to_owned()),
        name: label.to_owned(),
        before: Some(label.into()),
        after: None,
        effect: Some("deletes the empty stack, with its policies and outputs".to_owned()),
        place: None,
    }
}
