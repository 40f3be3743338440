//! Finds the files that relative paths name, so that they are copied to the export's directory, where Terraform looks.
//!
//! Changing such a path would be a change of its object. Only `path.module` is rewritten, in the state, since the module
//! computes it.

use super::calls::Call;
use super::values::EnclosingBlock;
use super::writer::Writer;
use formwork_core_model::json::edit_scalars;
use formwork_core_model::setting_names::{holds_path, may_hold_path};
use formwork_forma_model::export::{FileCopy, SnapshotResource};
use formwork_model::{Json, Segment};

/// The attributes whose file a plan reads.
const READ_BY_PLANS: [&str; 3] = ["filename", "source_dir", "source_file"];
/// The attributes whose files go into an archive.
const ARCHIVED: [&str; 2] = ["source_dir", "source_file"];
/// The longest string that is taken for a path, in bytes.
const LONGEST_PATH: usize = 1024;

impl Writer<'_> {
    /// Asks for copies of the files that a block's arguments name.
    pub(super) fn copy_named_files(&mut self, owner: &EnclosingBlock, configuration: usize, is_secret: bool) {
        let directory = self.configurations.directory(configuration).map(str::to_owned);
        for (path, text) in &owner.strings {
            let mut keys = path.segments().iter().filter(|segment| matches!(segment, Segment::Key(_)));
            let is_top_level = keys.clone().count() == 1;
            let Some(Segment::Key(name)) = keys.next_back() else { continue };
            if holds_path(name) {
                let is_needed = is_top_level && READ_BY_PLANS.contains(&&**name);
                let is_archived = ARCHIVED.contains(&&**name);
                self.copy(
                    directory.as_deref(),
                    FileCopy { is_secret, is_needed, is_archived, ..plain_copy(text) },
                );
            }
        }
    }

    /// Asks for copies of the files that a call's objects, inputs and code name.
    pub(super) fn copy_files_of_call(&mut self, call: &Call<'_>, owner: &EnclosingBlock, resources: &[Json]) {
        let configurations = self.configurations.of_target(call.target);
        let directory = configurations
            .iter()
            .find_map(|(_, found)| self.configurations.directory(*found))
            .map(str::to_owned);
        let directory = directory.as_deref();
        // First the paths in the attributes of the module's objects.
        for entry in resources {
            let moves = call.moved_directories(&crate::state_file::without_keys(
                entry["module"].as_str().unwrap_or_default(),
            ));
            for instance in entry["instances"].as_array().into_iter().flatten() {
                let attributes = &instance["attributes"];
                let mut marks = instance["sensitive_attributes"].as_array().into_iter().flatten();
                let is_secret = marks
                    .any(|mark| mark[0]["value"].as_str().is_some_and(|name| !attributes[name].is_null()));
                for (name, value) in attributes.as_object().into_iter().flatten() {
                    let Some(from) = value.as_str().filter(|_| holds_path(name)) else { continue };
                    let mut to = value.clone();
                    apply_moves(&mut to, &moves);
                    let to = to.as_str().unwrap_or_default();
                    // `init` replaces the directories of the modules that it fetches.
                    if !to.trim_start_matches("./").starts_with(".terraform/") {
                        let is_needed = to == from && READ_BY_PLANS.contains(&name.as_str());
                        let is_archived = ARCHIVED.contains(&name.as_str());
                        let (from, to) = (from.to_owned(), to.to_owned());
                        let copy = FileCopy { from, to, is_secret, is_needed, is_archived };
                        self.copy(directory, copy);
                    } else if entry["mode"] == "managed"
                        && entry["type"].as_str().is_some_and(|kind| kind.starts_with("local_"))
                    {
                        self.notes.push(format!("`module.{}` keeps `{to}` in its own directory, so the plan creates that file again", call.name));
                    }
                }
            }
        }
        for (path, text) in &owner.strings {
            // An input has no schema, so its name or its text must suggest a path.
            if may_hold_path(&path.to_string()) || text.contains(['.', '/']) {
                self.copy(directory, plain_copy(text));
            }
        }
        // Finally the literal paths in the module's own code.
        let sources = call.module.package.files.iter().filter(|(path, _)| path.strip_suffix(".tf").is_some());
        for (_, file) in sources {
            let code = String::from_utf8_lossy(&file.content);
            if code.contains("path.cwd") || code.contains("abspath(") {
                self.notes.push(format!(
                    "`module.{}` uses `path.cwd` or `abspath`, whose values change with the directory",
                    call.name
                ));
            }
            for path in read_paths(&code) {
                self.copy(directory, plain_copy(path));
            }
        }
    }

    /// Asks for a copy of a file, if `from` looks like a path relative to `directory`.
    fn copy(&mut self, directory: Option<&str>, mut copy: FileCopy) {
        let from = &copy.from;
        let is_relative = !from.starts_with(['/', '~']) && !from.contains("://");
        if is_relative && (1..=LONGEST_PATH).contains(&from.len()) && !from.contains(char::is_control) {
            if let Some(directory) = directory {
                copy.from = format!("{directory}/{from}");
            }
            self.copies.insert(copy);
        }
    }

    /// Rewrites the `path.module` that a resource's attributes have from the outputs of modules.
    pub(super) fn follow_moved_directories(&self, resource: &SnapshotResource, attributes: &mut Json) {
        for written in resource.references.iter().filter_map(|position| self.written.get(position)) {
            apply_moves(attributes, written.moved_directory.as_slice());
        }
    }
}

/// The copy of a public file that keeps its path, and that no plan is known to need.
fn plain_copy(path: &str) -> FileCopy {
    FileCopy {
        from: path.to_owned(),
        to: path.to_owned(),
        is_secret: false,
        is_needed: false,
        is_archived: false,
    }
}

/// The literal paths in a module's code that start at the root module: `file("a")` or `"${path.root}/a"`.
fn read_paths(code: &str) -> Vec<&str> {
    let mut paths = Vec::new();
    for (start, _) in code.match_indices('"') {
        let Some((literal, _)) = code[start + 1..].split_once('"') else { continue };
        let function = code[..start]
            .strip_suffix('(')
            .and_then(|before| before.rsplit(|letter: char| !letter.is_alphanumeric()).next());
        let rooted = ["${path.root}/", "${path.cwd}/"].iter().find_map(|root| literal.strip_prefix(root));
        if rooted.is_some() || function.is_some_and(|name| name.contains("file")) {
            paths.push(rooted.unwrap_or(literal));
        }
    }
    paths.retain(|path| !path.contains("${"));
    paths
}

/// Replaces each former directory by its new one, in all strings of a value.
pub(super) fn apply_moves(value: &mut Json, moves: &[(String, String)]) {
    for (from, to) in moves {
        replace_in(value, from, to);
    }
}

/// Replaces a directory in all strings of a value.
pub(super) fn replace_in(value: &mut Json, from: &str, to: &str) {
    edit_scalars(value, &|scalar| {
        let Some((start, rest)) = scalar.as_str().and_then(|text| text.split_once(from)) else { return };
        let mut replaced = start.to_owned();
        for part in rest.split(from) {
            // The package `1` is not the start of the package `12`.
            replaced.push_str(if part.starts_with(|next: char| next.is_ascii_digit()) { from } else { to });
            replaced.push_str(part);
        }
        *scalar = replaced.into();
    });
}
