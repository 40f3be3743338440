//! Finds the resources that a forma's file has applied and no longer declares. A destroy deletes them if the next apply would.

use crate::planning::empty_stacks::{EmptyStackMeaning, meaning_of_empty_stack};
use crate::planning::left_behind::FormaRun;
use crate::records::stacks::{StackRecord, inputs_digest, stack_labels};
use formwork_core_model::{ProjectId, Row, RowId};
use formwork_forma_model::stack_id;
use formwork_planner::PatchMark;
use formwork_services::error::ControlError;
use formwork_services::services::Services;
use std::collections::BTreeSet;

/// The rows that a file has applied, whether or not it still declares them.
#[derive(Default)]
pub(super) struct AppliedRows {
    /// Those that it applied with the same variables.
    pub(super) certain: BTreeSet<RowId>,
    /// The others. Other variables may still declare them, or another file.
    pub(super) doubtful: BTreeSet<RowId>,
}

impl AppliedRows {
    /// Searches the stacks that a forma names. `all` has the rows by stack label.
    pub(super) async fn find(
        services: &Services,
        project: &ProjectId,
        run: FormaRun<'_>,
        stacks: &[StackRecord],
        all: &[(String, Vec<Row>)],
    ) -> Result<Self, ControlError> {
        let forma = run.forma;
        let named = stack_labels(forma);
        let with_resources: BTreeSet<&str> =
            forma.resources.iter().map(|resource| &*resource.stack).collect();
        let mut found = Self::default();
        for StackRecord { id, doc, .. } in stacks.iter().filter(|stack| named.contains(&stack.doc.label)) {
            let label = doc.label.as_str();
            let origin = run.origin.of_stack(forma, label);
            // The client has judged the file of the last apply, which may have held only policies.
            let is_inherited =
                forma.selection.inherited.contains(&doc.label) && doc.resources_file == doc.source_file;
            let is_renamed = (is_inherited || origin.is_successor(doc)) && with_resources.contains(label);
            if !is_renamed && !origin.has_declared_resources(doc) {
                continue;
            }
            let is_certain = if is_renamed {
                // The earlier file may have been split, so another one may declare the rest.
                false
            } else if with_resources.contains(label) {
                origin.has_applied(doc)
                    && doc.source_inputs == inputs_digest(services, forma.inputs_of(label))
            } else {
                let filled = with_resources.iter().filter(|other| forma.is_same_file(label, other));
                let filled: Vec<_> = filled.map(|other| stack_id(project, other)).collect();
                match meaning_of_empty_stack(services, run, project, id, doc, &filled).await? {
                    EmptyStackMeaning::Untouched => continue,
                    meaning => matches!(meaning, EmptyStackMeaning::Emptied),
                }
            };
            // The client excludes the resources that another of its formae declares now.
            let is_own = |row: &&Row| {
                !row.is_retained_generator()
                    && !PatchMark::from_metadata(row.declared_metadata()).is_some_and(|mark| mark.is_created)
                    && !doc.added_by_other_files.contains(&row.label)
                    && !forma.selection.exclude.contains(&format!("{label}/{}", row.label))
            };
            let rows = all.iter().filter(|(other, _)| other == label).flat_map(|(_, rows)| rows);
            // It excludes a whole stack if it cannot rule that out.
            let may_have_moved = forma.selection.exclude.contains(&format!("{label}/*"));
            let list = if is_certain && !may_have_moved { &mut found.certain } else { &mut found.doubtful };
            list.extend(rows.filter(is_own).map(|row| row.id.clone()));
        }
        Ok(found)
    }
}
