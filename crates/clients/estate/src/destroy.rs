//! The checks that keep a destroy from taking away what the remaining roots need.

use crate::estate::{DECLARE_ORDER, Estate, Writer};
use crate::root::Root;
use crate::runner::{Runner, has_objects};
use crate::{Failure, failure};
use formwork_core_model::ErrorCode;
use formwork_hcl::state_reads;
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};

/// The settings of backends that name an object which a root could manage.
const BACKEND_OBJECTS: [&str; 3] = ["bucket", "dynamodb_table", "storage_account_name"];

impl Runner<'_> {
    /// Fails if a root that is not selected has objects, and reads a selected one or may do so.
    pub async fn check_readers(&self, selected: &BTreeSet<usize>) -> Result<(), Failure> {
        let estate = self.estate;
        if let Some((_, error)) = estate.unreadable.first() {
            let message =
                format!("a directory that may read the selected roots cannot be read: {}", error.message);
            return Err(failure(ErrorCode::ValidationFailed, message));
        }
        for at in (0..estate.roots.len()).filter(|at| !selected.contains(at)) {
            let read = &estate.graph.upstream(at) & selected;
            let may_read = !read.is_empty()
                || !estate.unlinked(at, Writer::Unknown).is_empty()
                || self.reads_in_remote_module(at, selected).await?;
            if !may_read || !estate.is_imported(at) && !has_objects(&self.state(&self.open(at)?).await?) {
                continue;
            }
            let reason = if read.is_empty() {
                format!("may read one of the selected roots. {DECLARE_ORDER}")
            } else {
                format!(
                    "reads {}. Destroy it first, or run this command in a directory that has both",
                    estate.listed(read)
                )
            };
            return Err(failure(
                ErrorCode::StillReferenced,
                format!("`{}` has resources, and {reason}", estate.name(at)),
            ));
        }
        Ok(())
    }

    /// Whether a remote module of a root may read one of some others. It downloads the modules, and opens no backend.
    async fn reads_in_remote_module(&self, at: usize, others: &BTreeSet<usize>) -> Result<bool, Failure> {
        let root = &self.estate.roots[at];
        if !root.has_remote_modules || self.estate.after.contains_key(&at) {
            return Ok(false);
        }
        let workspace = self.open(at)?;
        let arguments =
            [vec!["get".to_owned(), "-no-color".to_owned()], workspace.early_variables()?].concat();
        let report = workspace.run(&arguments, |_| {}).await?;
        report.check("search for readers in the modules of", root)?;
        let reads = state_reads(&workspace.modules(), &root.inputs, root.workspace());
        Ok(reads.iter().any(|read| match self.estate.writer(at, read) {
            Writer::Root(writer) => others.contains(&writer),
            Writer::Unknown => true,
            Writer::Outside => false,
        }))
    }
}

impl Estate {
    /// Fails if one of the objects that a root deletes keeps the state or the lock of any root.
    pub(crate) fn check_backends_remain(
        &self,
        at: usize,
        deleted: &BTreeMap<String, Value>,
    ) -> Result<(), Failure> {
        for (address, entry) in deleted {
            let is_storage = entry["type"].as_str().is_some_and(|kind| kind.contains("storage"));
            let name = &entry["change"]["before"][if is_storage { "name" } else { "id" }];
            let uses = |root: &Root| {
                BACKEND_OBJECTS.iter().any(|setting| root.backend_setting(setting).as_ref() == Some(name))
            };
            let users: Vec<usize> =
                (0..self.roots.len()).filter(|other| name.is_string() && uses(&self.roots[*other])).collect();
            if !users.is_empty() {
                let message = format!(
                    "`{}` manages `{address}`, which is the backend of {}. Destroy the others from their own directories, and \
                     then this root with `tofu destroy` or `terraform destroy`",
                    self.name(at),
                    self.listed(users)
                );
                return Err(failure(ErrorCode::StillReferenced, message));
            }
        }
        Ok(())
    }
}
