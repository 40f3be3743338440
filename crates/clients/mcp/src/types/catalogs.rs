//! Keeps the catalog of a project's types between calls.

use crate::{Failure, Schemas};
use formwork_type_catalog::{Catalog, PackageFiles};
use std::path::Path;
use std::sync::Arc;
use std::time::{Duration, Instant};

/// The files that change with the project's packages.
const DEFINITION: [&str; 2] = ["PklProject", "formwork.lock"];
/// The most bytes of such a file that is read.
const MAX_DEFINITION: u64 = 16 << 20;
/// How long a catalog is used. A project's own package can change while its definition does not.
const LIFETIME: Duration = Duration::from_secs(60);

/// Builds the catalog from the modules of a project's packages.
pub(crate) fn scan(schemas: Schemas) -> Catalog {
    let mut catalog = Catalog::default();
    for (name, directory) in schemas.packages {
        // Every project has `@formae`, so that says nothing about its use of the platform's types.
        let is_preferred = name != "formae";
        catalog.add_package(
            &name,
            directory.map_or(PackageFiles::Elsewhere, PackageFiles::Directory),
            is_preferred,
        );
    }
    catalog
}

/// Reads a project's definition file. `None` if it is missing, too large or not a regular file.
fn read(path: &Path) -> Option<String> {
    // Opening a pipe would block.
    path.metadata().ok().filter(|found| found.is_file() && found.len() <= MAX_DEFINITION)?;
    std::fs::read_to_string(path).ok()
}

/// The last catalog, for as long as it can be used.
#[derive(Default)]
pub(crate) struct Catalogs(tokio::sync::Mutex<Option<Scanned>>);

struct Scanned {
    definition: [Option<String>; 2],
    at: Instant,
    catalog: Arc<Catalog>,
}

impl Catalogs {
    /// The catalog of the project in `root`. `scan` is run only if there is no current one.
    pub(crate) async fn current(
        &self,
        root: &Path,
        scan: impl Future<Output = Result<Catalog, Failure>>,
    ) -> Result<Arc<Catalog>, Failure> {
        let mut last = self.0.lock().await;
        let definition = DEFINITION.map(|name| read(&root.join(name)));
        if let Some(last) = last
            .as_ref()
            .filter(|scanned| scanned.definition == definition && scanned.at.elapsed() < LIFETIME)
        {
            return Ok(Arc::clone(&last.catalog));
        }
        let catalog = Arc::new(scan.await?);
        *last = Some(Scanned { definition, at: Instant::now(), catalog: Arc::clone(&catalog) });
        Ok(catalog)
    }
}
