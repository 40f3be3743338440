//! `plugin pack`: writes the archives and the checksums that a plugin's author publishes.

use crate::args::PluginPack;
use crate::error::{CommandError, PluginError};
use crate::exit::Exit;
use crate::ui::json;
use formwork_plugin_host::{Packed, pack};
use serde_json::{Value, json};
use std::fmt::Write as _;

pub(super) async fn run(arguments: &PluginPack) -> Result<Exit, CommandError> {
    let PluginPack { path, programs, platform, output_dir, json: as_json } = arguments;
    if !super::verify::check(path).await?.mistakes.is_empty() {
        return Err(PluginError::NotPacked { path: path.clone() }.into());
    }
    let packed = pack(path, programs, platform.as_deref(), output_dir).map_err(PluginError::from)?;
    json::print_either(*as_json, &document(&packed), &page(&packed))?;
    Ok(Exit::Done)
}

fn document(Packed { release, archives, sums }: &Packed) -> Value {
    let mut listed = Vec::new();
    for (platform, archive) in archives {
        let path = archive.path.display().to_string();
        listed.push(json!({ "platform": platform, "path": path, "sha256": archive.sha256 }));
    }
    let sums = sums.display().to_string();
    json!({ "name": release.name, "version": release.version, "archives": listed, "checksums": sums })
}

fn page(Packed { release, archives, sums }: &Packed) -> String {
    let mut page = format!("packed {} {}\n", release.name, release.version);
    for archive in archives.values() {
        let _ = writeln!(page, "  {}, with {}", archive.path.display(), archive.program.display());
    }
    let _ = writeln!(
        page,
        "  {}\n\nPublish these files side by side. Users then run:\n\n  formwork plugin install https://…/{}",
        sums.display(),
        release.sums_file()
    );
    page
}
