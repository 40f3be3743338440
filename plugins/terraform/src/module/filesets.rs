//! Refuses a plan of sent code in which `fileset` names a directory that the sandbox hides.
//!
//! `fileset` takes such a directory for an empty one, and the plan would delete objects. Its path is known only to the
//! program, so each call gets a check. A `try` could swallow an error, so a failed check also empties a pipe.

use super::as_is::layout;
use super::root::Module;
use super::sent::SentCode;
use super::sent_text::{SentEdits, quoted};
use super::workspace::is_configuration;
use crate::failure::Failure;
use crate::provider::printable;
use formwork_hcl::{Links, Package};
use std::collections::BTreeSet;
use std::fs::File;
use std::io::{self, Read as _, Write as _};
use std::os::fd::{AsRawFd as _, OwnedFd};
use std::path::{Path, PathBuf};
use walkdir::{DirEntry, WalkDir};

/// The link to the pipe, in a workspace.
const ALARM: &str = ".terraform/hidden-directory";

/// The pipe that a failed check empties.
pub(super) struct Alarm(File);

impl Alarm {
    /// Sets one up in a workspace, and adds it to the files that the program inherits.
    pub(super) fn set(workspace: &Path, inherited: &mut Vec<File>) -> io::Result<Self> {
        let (reader, mut writer) = io::pipe()?;
        writer.write_all(b"/")?;
        let pipe = File::from(OwnedFd::from(reader));
        std::os::unix::fs::symlink(format!("/proc/self/fd/{}", pipe.as_raw_fd()), workspace.join(ALARM))?;
        let alarm = Self(pipe.try_clone()?);
        inherited.push(pipe);
        Ok(alarm)
    }

    /// Fails if a check has failed. The run's own `failure`, if any, names the directory.
    pub(super) fn check(mut self, failure: Option<&Failure>) -> Result<(), Failure> {
        if self.0.read_exact(&mut [0]).is_ok() {
            return Ok(());
        }
        let detail = failure.map_or_default(|failure| format!(". The module failed with: {failure}"));
        Err(Failure::rejected(format!(
            "`fileset` names a directory, or reaches a link to one, that code which was sent cannot read, so its files would seem to be gone. Move \
             them into the module, or ask the server's operator to add the directory to \
             `terraform-modules.grants.LABEL.read` in `plugins.json`, where LABEL is the target's label, and restart the \
             server. A relative path needs `write` on the server's working directory{detail}"
        )))
    }
}

/// The expression for [`SentEdits::checked_path`]. `usual` is the working directory that an installed module would have.
pub(super) fn checked_path(sent: &SentCode, usual: &Path, module: &Module) -> io::Result<String> {
    let with_slash = |path: &Path| quoted(&path.join("").to_string_lossy());
    let mut readable = vec![r#""${abspath(".")}/""#.to_owned()];
    let directories = sent.sandbox.readable_directories()?;
    let links: Vec<String> =
        leaving_links(&sent.granted, &directories).iter().map(|link| with_slash(link)).collect();
    let links = links.join(", ");
    readable.extend(directories.iter().map(|path| with_slash(path)));
    let readable = readable.join(", ");
    let own = with_slash(&sent.own_directory().canonicalize()?);
    let usual = with_slash(usual);

    // The search starts above the first wildcard.
    let start = r#"abspath(replace("${coalesce(given[0], ".")}/${given[1]}", "/[^\\/]*[[{*?].*/", ""))"#;
    // The sandbox does not hide that a path exists, and `fileexists` fails for a directory.
    let is_unreadable = format!(
        r#"!can(fileexists(start)) && !anytrue([for root in [{readable}] : startswith("${{start}}/", root)])"#
    );
    let is_left_behind = format!(
        r#"startswith(start, {own}) && can(fileexists(start)) && !can(fileexists(join("", [{usual}, trimprefix(start, {own})])))"#
    );
    let pattern = r#"abspath("${coalesce(given[0], ".")}/${given[1]}")"#;
    let reaches_link = format!(
        r#"can(regex("[*][*]", {pattern})) || length(split("/", link)) <= length(split("/", {pattern}))"#
    );
    let follows_link = format!(
        r#"anytrue([for link in [{links}] : startswith("${{start}}/", link) || (startswith(link, "${{start}}/") && ({reaches_link}))])"#
    );
    let is_left_behind =
        if module.manifest.is_root { is_not_packaged(sent, module)? } else { is_left_behind };
    // Both branches of a condition are evaluated, so the condition chooses the file.
    let path = format!(
        r#""${{given[0]}}${{file(hidden ? "{ALARM}" : "/dev/null")}}${{file(hidden ? start : "/dev/null")}}""#
    );
    Ok(format!(
        "[for start in [{start}] : [for hidden in [({is_unreadable}) || ({is_left_behind}) || {follows_link}] : {path}][0]][0]"
    ))
}

/// The links below the granted paths that lead to a directory which is not readable.
fn leaving_links(granted: &[PathBuf], readable: &BTreeSet<PathBuf>) -> Vec<PathBuf> {
    let real = granted.iter().filter_map(|path| path.canonicalize().ok());
    let granted: Vec<PathBuf> = real.chain(granted.iter().cloned()).collect();
    let is_granted = |path: &&PathBuf| granted.iter().any(|root| path.starts_with(root));
    let entries =
        readable.iter().filter(is_granted).flat_map(|root| WalkDir::new(root).min_depth(1)).flatten();
    let mut leaving = Vec::new();
    let mut staying = Vec::new();
    for link in entries.filter(DirEntry::path_is_symlink).map(DirEntry::into_path) {
        let Some(target) = link.canonicalize().ok().filter(|target| target.is_dir()) else { continue };
        if target.ancestors().any(|above| readable.contains(above)) {
            staying.push((link, target));
        } else {
            leaving.push(link);
        }
    }
    // With `current` leading to `v1`, the link `v1/pages` is also `current/pages`.
    let mut aliases = Vec::new();
    for (link, target) in &staying {
        aliases.extend(leaving.iter().filter_map(|path| Some(link.join(path.strip_prefix(target).ok()?))));
    }
    [leaving, aliases].concat()
}

/// The condition that a root's copy may lack files below `start`: that is outside its modules, and missing or above it.
fn is_not_packaged(sent: &SentCode, module: &Module) -> io::Result<String> {
    let own = sent.copy.canonicalize()?.join(&module.manifest.directory);
    let spelled = |path: &Path| quoted(&layout::cleaned(&own.join(path)).join("").to_string_lossy());
    let modules: Vec<String> =
        layout::module_paths(&module.manifest).values().map(|path| spelled(path)).collect();
    let modules = modules.join(", ");
    let own = spelled(Path::new(""));
    let is_inside = format!(r#"anytrue([for root in [{modules}] : startswith("${{start}}/", root)])"#);
    Ok(format!(r#"!{is_inside} && (try(!fileexists(start), false) || startswith({own}, "${{start}}/"))"#))
}

/// Fails if a template calls `fileset`. Providers read the same file, so it cannot be given the check.
pub(super) fn check_templates(module: &Module) -> Result<(), Failure> {
    if !module.mentions(&["templatefile", "templatestring"]) {
        return Ok(());
    }
    let edits = SentEdits { places: None, checked_path: Some(String::new()) };
    for (path, file) in Package::read(&module.files, Links::Inside).unwrap_or_default().files {
        let text = String::from_utf8_lossy(&file.content);
        let name = path.rsplit('/').next().unwrap_or_default();
        // A manual may quote a call.
        let is_manual =
            Path::new(name).extension().is_some_and(|ending| ending == "md") && !module.mentions(&[name]);
        if text.contains("fileset")
            && !is_configuration(name)
            && !is_manual
            && edits.of_template(&text) != text
        {
            return Err(Failure::rejected(format!(
                "code that was sent cannot call `fileset` in the template `{}`. Call it in a `.tf` file, and pass the \
                 result to the template",
                printable(name)
            )));
        }
    }
    Ok(())
}
