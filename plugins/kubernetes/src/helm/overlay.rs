//! Makes a chart see exactly the capabilities and the revision that it is given.
//!
//! `helm template` adds `--api-versions` to a list of its own, which has versions that no cluster serves, and some
//! releases drop the suffix of `--kube-version`. So Helm gets a private view of the chart with one more template, which
//! runs first and replaces `.Capabilities` for the chart and its subcharts.

use super::generated_values::view::write_rewritten;
use super::program::HelmError;
use super::whole_version;
use crate::capabilities::Capabilities;
use flate2::Compression;
use flate2::write::GzEncoder;
use std::fs;
use std::io::{self, Write as _};
use std::os::unix::fs::{PermissionsExt as _, symlink};
use std::path::{Path, PathBuf};

/// The template. A slice of Helm's list keeps its method `Has`, and the given entries come last in it.
const TEMPLATE: &str = r#"{{- define "formwork.capabilities" }}
{{- $_ := set .scope "Capabilities" .seen }}
{{- range .scope.Subcharts }}{{ include "formwork.capabilities" (dict "scope" . "seen" $.seen) }}{{ end }}
{{- end }}
{{- $all := .Capabilities.APIVersions }}
{{- $version := dict "GitVersion" "<VERSION>" "Major" "1" "Minor" "<MINOR>" "String" "<VERSION>" "Version" "<VERSION>" }}
{{- $seen := dict "APIVersions" (slice $all (sub (len $all) <COUNT>)) "KubeVersion" $version "HelmVersion" .Capabilities.HelmVersion }}
{{- if <IS_REWRITTEN> }}{{ $_ := set $seen "Helm" .Capabilities }}{{ end }}
{{- include "formwork.capabilities" (dict "scope" $ "seen" $seen) -}}
# The capabilities are set.
"#;
/// The part of the template that sets the revision, for which Helm has no flag. Subcharts have the same `.Release`.
const REVISION: &str = "{{- $_ := set .Release `Revision` <REVISION> -}}\n# The revision is set.\n";
/// The number of folders around the template. Helm begins with the template whose path has the most.
const DEPTH: usize = 32;
/// The size of a block of an archive.
const BLOCK: usize = 512;

/// A view of a chart with the template. The chart itself is not changed.
pub(super) struct Overlay {
    /// The view, as a directory or an archive.
    pub(super) path: PathBuf,
    /// The template's path in the chart.
    file: String,
    /// The version, and the text that Go prints for the map which stands for it.
    version: String,
    printed_version: String,
    _directory: tempfile::TempDir,
}

impl Overlay {
    /// The view for runs whose only `--api-versions` are those of the capabilities.
    pub(super) fn new(chart: &Path, capabilities: &Capabilities, revision: u64) -> Result<Self, HelmError> {
        let Capabilities { version, minor, apis, is_exact } = capabilities;
        let text = [if *is_exact { TEMPLATE } else { "" }, REVISION].concat();
        let text =
            text.replace("<REVISION>", &revision.to_string()).replace("<COUNT>", &apis.len().to_string());
        let text = text.replace("<VERSION>", version).replace("<MINOR>", minor);
        let file = format!("templates/{}formwork.yaml", "0/".repeat(DEPTH));
        let failed = |error: io::Error| format!("cannot make a temporary view of it: {error}");
        let private = fs::Permissions::from_mode(0o700);
        let directory = tempfile::Builder::new().permissions(private).tempdir().map_err(failed)?;
        // Templates that use `.Capabilities.KubeVersion` as a whole are rewritten in a copy of the chart.
        let copy = directory.path().join("rewritten");
        let rewrite = |template: &str| whole_version::rewrite(template, !capabilities.has_suffix());
        let is_rewritten = *is_exact && write_rewritten(&rewrite, chart, &copy).map_err(failed)?;
        let chart = if is_rewritten { copy.as_path() } else { chart };
        let text = text.replace("<IS_REWRITTEN>", &is_rewritten.to_string());
        let path = if chart.is_dir() {
            link_directory(chart, directory.path(), &file, &text)
        } else {
            extend_archive(chart, directory.path(), &file, &text)
        };
        Ok(Self {
            path: path.map_err(failed)?,
            file,
            version: version.clone(),
            printed_version: format!(
                "map[GitVersion:{version} Major:1 Minor:{minor} String:{version} Version:{version}]"
            ),
            _directory: directory,
        })
    }

    /// Checks that Helm has rendered the added template, and corrects its output: where a string for `tpl` has printed
    /// `.Capabilities.KubeVersion` as a map, the version is put in its place.
    pub(super) fn finish(&self, output: &str) -> Result<String, HelmError> {
        if !output.contains(&self.file) {
            let message = format!(
                "Helm has left out `{}`, which shows it the cluster's APIs and its revision",
                self.file
            );
            return Err(
                HelmError::from(message).hint("remove the line of `.helmignore` that matches this path")
            );
        }
        Ok(output.replace(&self.printed_version, &self.version))
    }
}

/// Builds the view of a chart directory under `parent`: the added template, and links to the chart's own entries.
fn link_directory(chart: &Path, parent: &Path, file: &str, text: &str) -> io::Result<PathBuf> {
    let view = parent.join("chart");
    let added = view.join(file);
    fs::create_dir_all(added.parent().unwrap_or(&view))?;
    fs::write(added, text)?;
    link_entries(chart, &view)?;
    Ok(view)
}

/// Links the entries of a directory from its view. A folder that the view has already gets links of its own.
fn link_entries(directory: &Path, view: &Path) -> io::Result<()> {
    for entry in fs::read_dir(directory)? {
        let entry = entry?;
        let link = view.join(entry.file_name());
        if link.is_dir() {
            link_entries(&entry.path(), &link)?;
        } else {
            symlink(entry.path(), link)?;
        }
    }
    Ok(())
}

/// Writes the template as a gzip member in front of the archive. Readers join the members, and so find one more entry.
fn extend_archive(chart: &Path, parent: &Path, file: &str, text: &str) -> io::Result<PathBuf> {
    let mut header = tar::Header::new_gnu();
    // Helm ignores the name of the first folder.
    header.set_path(format!("chart/{file}"))?;
    header.set_size(text.len() as u64);
    header.set_mode(0o644);
    header.set_cksum();
    let mut entry = [&header.as_bytes()[..], text.as_bytes()].concat();
    entry.resize(entry.len().next_multiple_of(BLOCK), 0);
    let view = parent.join("chart.tgz");
    let mut member = GzEncoder::new(fs::File::create(&view)?, Compression::fast());
    member.write_all(&entry)?;
    io::copy(&mut fs::File::open(chart)?, &mut member.finish()?)?;
    Ok(view)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_user_can_read_the_view() {
        let chart = tempfile::tempdir().unwrap();
        let Ok(overlay) = Overlay::new(chart.path(), &Capabilities::assumed(34), 1) else {
            panic!("no view")
        };
        let mode = fs::metadata(overlay.path.parent().unwrap()).unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o700);
    }
}
