//! Gives a write a private copy of the stored file that it uploads, so that the file in the checkout does not matter.

use super::Calls;
use super::answer::CallNotMade;
use super::prepared::{Prepared, Request};
use formwork_core_model::reserved::COPIES;
use formwork_core_model::{ErrorCode, Failure, InputFile, OperationId, Path};
use formwork_files::{Flush, Mode};
use formwork_store_core::StoredFile;
use std::fs::{self, DirBuilder};
use std::io;
use std::os::unix::fs::DirBuilderExt as _;
use std::path::PathBuf;

/// The directory with an operation's copies. After a kill, it is removed by the process that settles the operation.
pub(crate) struct CopyDirectory(PathBuf);

impl CopyDirectory {
    pub(crate) fn new(parent: &std::path::Path, operation: &OperationId) -> Self {
        Self(parent.join(format!("formwork-{operation}")))
    }
}

impl Drop for CopyDirectory {
    fn drop(&mut self) {
        // Most operations have none.
        let _ = fs::remove_dir_all(&self.0);
    }
}

impl Calls {
    /// Adds the copy to a create or an update, if the plan carries the file that it uploads.
    pub(super) async fn add_copy(&self, prepared: &mut Prepared) -> Result<(), CallNotMade> {
        if !matches!(prepared.request, Request::Create(_) | Request::Update(_)) {
            return Ok(());
        }
        let Some(step) = prepared.context.step.and_then(|step| self.plan.step(step)) else { return Ok(()) };
        let Some(property) = self.shared.registry.hints().upload(&step.type_name) else { return Ok(()) };
        let Some(digest) = step.metadata.files.get(&Path::of([property]).pointer()) else { return Ok(()) };
        let is_carried =
            |file: &&InputFile| file.is_carried && file.label == step.label && file.digest == *digest;
        let Some(InputFile { name, .. }) = self.plan.files.iter().find(is_carried) else { return Ok(()) };
        let failure = |cause: &dyn std::fmt::Display| {
            let message = format!("cannot copy the planned content of `{name}`: {cause}");
            Failure::new(ErrorCode::InternalError, message)
        };

        // A provider may go by the file's extension.
        let file_name = std::path::Path::new(name).file_name().unwrap_or("file".as_ref());
        let directory = self.copies.0.join(digest);
        let path = directory.join(file_name);
        if !path.exists() {
            let stored = StoredFile::open(
                &*self.shared.store.reader(),
                &self.shared.key,
                &self.observer.project,
                digest,
            )
            .await;
            let stored = stored.map_err(|error| CallNotMade::Unsent(failure(&error)))?;
            let content = stored.ok_or_else(|| CallNotMade::Refused(failure(&"it is not stored")))?;
            let path = path.clone();
            let written = tokio::task::spawn_blocking(move || {
                DirBuilder::new().recursive(true).mode(0o700).create(directory)?;
                formwork_files::write(&path, content.expose(), Mode::Private, Flush::Contents)
            });
            let written = written.await.unwrap_or_else(|error| Err(io::Error::other(error)));
            written.map_err(|error| CallNotMade::Refused(failure(&error)))?;
        }
        prepared.tell(COPIES, serde_json::json!({ property: path.to_string_lossy() }));
        Ok(())
    }
}
