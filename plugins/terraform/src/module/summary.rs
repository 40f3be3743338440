//! Summarises all that a root runs with: its files, variables, remote modules and providers.
//!
//! The state keeps the summary of the last run, whose package and values the plugin may not get again. The host compares
//! summaries to find out whether a merged source makes the edits that were approved.

use super::as_is::variables::decoded;
use super::call::{Call, ROOT_INPUTS};
use super::manifest::Manifest;
use super::providers::{Providers, short};
use super::root::Module;
use super::stored::CallState;
use super::workspace::is_configuration;
use formwork_core_model::group::{CodeChange, CodePart, CodeSummary, LINE_DIGEST_LENGTH};
use formwork_core_model::reserved::CODE_CHANGE;
use formwork_hcl::{Links, Package};
use formwork_model::{Json, Path, canonical_bytes, sha256_hex};
use formwork_plugin::PropertyChange;
use serde_json::json;
use std::collections::BTreeMap;

/// The most lines of one summary, which travels in each message with the state. Further files count as a whole.
const MAX_LINES: usize = 20_000;
/// The directory of the root's own files in its package.
const MAIN: &str = "main";

impl CallState {
    /// The summary of a root with the providers of this state; `None` for another module, or if a file cannot be read.
    pub(super) fn summarise(
        &self,
        module: &Module,
        call: &Call,
        providers: &Providers,
    ) -> Option<CodeSummary> {
        let manifest = &module.manifest;
        if !manifest.is_root {
            return None;
        }
        let package = Package::read(&module.files, Links::Inside).ok()?;
        // An edit of a file that was not read would go unnoticed.
        if manifest.checksum(&package) != module.checksum {
            return None;
        }
        let mut summary = Summariser::new(&self.salt);
        summary.add_declaration(call);
        summary.add_package(manifest, &package);
        let chosen = providers.in_versions(&self.providers).chosen_by_address();
        for address in manifest.providers.iter().map(|provider| short(&provider.source)) {
            if let Some(settings) = chosen.get(&address) {
                let build = json!([settings.version, settings.hash]);
                summary.add_value(format!("the version of the provider `{address}`"), &build);
            }
        }
        Some(summary.parts)
    }

    /// The change that hands the host the summaries of the last run and of a declaration, if both are known.
    pub(super) fn code_change(
        &self,
        module: &Module,
        call: &Call,
        providers: &Providers,
    ) -> Option<PropertyChange> {
        let applied = self.summary.clone()?;
        let change = CodeChange { applied, declared: self.summarise(module, call, providers)? };
        Some(PropertyChange::new(Path::of([CODE_CHANGE]), None, Some(json!(change))))
    }
}

/// A summary that is being made.
struct Summariser<'a> {
    salt: &'a str,
    parts: CodeSummary,
    lines_left: usize,
}

/// A line that the next one may be inside of.
struct OpenLine {
    indent: usize,
    has_open_bracket: bool,
    /// The digest of its words, and of the lines that it is inside of.
    place: String,
}

impl<'a> Summariser<'a> {
    fn new(salt: &'a str) -> Self {
        Self { salt, parts: CodeSummary::new(), lines_left: MAX_LINES }
    }

    fn digest(&self, context: &str, content: &[u8]) -> String {
        // The marks of secret outputs have the same salt, followed by JSON.
        sha256_hex(&[format!("{}#{context}#", self.salt).as_bytes(), content].concat())
    }

    fn add_value(&mut self, name: String, value: &Json) {
        let digest = self.digest("value", &canonical_bytes(value));
        self.parts.insert(name, CodePart { digest, lines: None });
    }

    /// Adds each member or element of the call's properties. The package stands for its checksum.
    fn add_declaration(&mut self, call: &Call) {
        let [.., variable_files] = ROOT_INPUTS;
        for (property, value) in call.properties.as_object().into_iter().flatten() {
            match value {
                _ if property == "checksum" => {}
                Json::Null => {}
                Json::Object(members) => {
                    for (name, member) in members {
                        if let Some(text) = decoded(member).filter(|_| property == variable_files) {
                            let text = with_line_breaks(name, text);
                            self.add_file(format!("the variable file `{name}`"), text.as_bytes(), false);
                        } else {
                            let is_secret = call.is_secret_at(&Path::of([property.as_str(), name.as_str()]));
                            self.add_value(format!("`{name}` in `{property}`"), &json!([member, is_secret]));
                        }
                    }
                }
                Json::Array(elements) => {
                    for element in elements {
                        self.add_value(format!("the entry {element} of `{property}`"), element);
                    }
                }
                _ => self.add_value(format!("the property `{property}`"), value),
            }
        }
    }

    /// Adds the root's own files, and each remote module as a whole.
    fn add_package(&mut self, manifest: &Manifest, package: &Package) {
        let layout = json!([manifest.source, manifest.version, manifest.directory]);
        self.add_value("the directory of the root".to_owned(), &layout);
        let mut own = Vec::new();
        let mut remote: BTreeMap<&str, Vec<Json>> = BTreeMap::new();
        for (path, file) in &package.files {
            let (top, within) = split_top(path);
            if top == MAIN {
                own.push((path, file));
            } else {
                remote.entry(top).or_default().push(json!([
                    within,
                    file.is_program,
                    sha256_hex(&file.content)
                ]));
            }
        }
        // Large data files must not use up the lines that the configuration needs.
        own.sort_by_key(|(path, file)| (!is_configuration(path), file.content.len()));
        for (path, file) in own {
            let name = format!("the file `{}`", from_directory(&manifest.directory, path));
            self.add_file(name, &file.content, file.is_program);
        }
        // A package's number changes when a call is added before it, so it is named by its calls.
        for (top, files) in remote {
            let files = sha256_hex(&canonical_bytes(&Json::Array(files)));
            let calls: Vec<_> =
                manifest.calls.iter().filter(|call| split_top(&call.directory).0 == top).collect();
            if calls.is_empty() {
                self.add_value(format!("the package `{top}`"), &json!(files));
            }
            for call in calls {
                let module = json!([call.version, split_top(&call.directory).1, files]);
                self.add_value(format!("the remote module `{}`", call.key), &module);
            }
        }
    }

    fn add_file(&mut self, name: String, content: &[u8], is_program: bool) {
        let kind = if is_program { "program" } else { "file" };
        let mut lines = None;
        if let Ok(text) = std::str::from_utf8(content)
            && let Some(left) = self.lines_left.checked_sub(text.split('\n').count())
        {
            self.lines_left = left;
            lines = Some(self.line_digests(kind, text));
        }
        let digest = self.digest(kind, content);
        self.parts.insert(name, CodePart { digest, lines });
    }

    /// The digests of a text's lines, after one for the facts that no line has.
    ///
    /// Each also covers the lines that its line is inside of, by indentation or by brackets. So `size = 1` in one block is
    /// never taken for `size = 1` in another.
    fn line_digests(&self, kind: &str, text: &str) -> String {
        let mut digests = String::new();
        let mut add = |place: &str, line: &str| {
            digests.push_str(&self.digest(place, line.as_bytes())[..LINE_DIGEST_LENGTH]);
        };
        add(kind, if text.ends_with('\n') { "with a final line break" } else { "" });
        let mut open: Vec<OpenLine> = Vec::new();
        for line in text.split_terminator('\n') {
            let words = line.trim();
            if words.is_empty() {
                add("", line);
                continue;
            }
            let indent = line.len() - line.trim_start().len();
            let has_ended =
                |last: &OpenLine| last.indent > indent || last.indent == indent && !last.has_open_bracket;
            while open.last().is_some_and(has_ended) {
                open.pop();
            }
            let outer = open.last().map_or_default(|last| last.place.clone());
            add(&outer, line);
            if words.starts_with(['}', ']', ')']) && open.last().is_some_and(|last| last.indent == indent) {
                open.pop();
            }
            // A formatter realigns `tags = {` when a neighbour is added, which does not move the lines inside it.
            let unaligned: String = words.split_whitespace().collect();
            let place = sha256_hex(format!("{outer}{unaligned}").as_bytes());
            open.push(OpenLine { indent, has_open_bracket: words.ends_with(['{', '[', '(']), place });
        }
        digests
    }
}

/// Splits a path in a package into its first directory and the rest.
fn split_top(path: &str) -> (&str, &str) {
    path.split_once('/').unwrap_or((path, ""))
}

/// A path in a package, relative to one of its directories.
fn from_directory(directory: &str, path: &str) -> String {
    let shared = directory.split('/').zip(path.split('/')).take_while(|(own, other)| own == other).count();
    let up = directory.split('/').skip(shared).map(|_| "..");
    up.chain(path.split('/').skip(shared)).collect::<Vec<_>>().join("/")
}

/// Gives each member of a JSON file that has only one line, as a generated one does, a line of its own.
fn with_line_breaks(name: &str, text: String) -> String {
    if name.rsplit('.').next() != Some("json") || text.trim_end().contains('\n') {
        return text;
    }
    text.replace('{', "{\n").replace(',', "\n,\n").replace('}', "\n}")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module::manifest;
    use base64::Engine as _;
    use base64::engine::general_purpose::STANDARD;
    use formwork_hcl::File;

    fn lines(text: &str) -> Vec<Vec<u8>> {
        let digests = Summariser::new("salt").line_digests("file", text);
        digests.as_bytes().chunks(LINE_DIGEST_LENGTH).skip(1).map(<[u8]>::to_vec).collect()
    }

    #[test]
    fn equal_lines_in_different_blocks_have_different_digests() {
        for text in [
            "a {\n  size = 1\n}\nb {\n  size = 1\n}\n",
            "a {\nsize = 1\n}\nb {\nsize = 1\n}\n",
            "a:\n  x\n\nb:\n  x\n",
        ] {
            assert_ne!(lines(text)[1], lines(text)[4], "{text}");
        }
    }

    #[test]
    fn a_block_keeps_its_digests_when_another_is_added_before_it() {
        let block = "b {\n  tags = {\n    of = 1\n  }\n}\n";
        assert_eq!(lines(&format!("a {{\n  x = 1\n}}\n{block}"))[3..], lines(block));
    }

    #[test]
    fn a_variable_file_is_summarised_by_line_under_the_salt() {
        let part = |salt: &str, text: &str| {
            let properties =
                json!({ "checksum": "1", "variableFiles": { "1:prod.json": STANDARD.encode(text) } });
            let mut summary = Summariser::new(salt);
            summary.add_declaration(&Call::new(&properties, &[], &[]));
            assert_eq!(summary.parts.len(), 1);
            summary.parts.remove("the variable file `1:prod.json`").unwrap().lines.unwrap()
        };
        let differing = |left: &str, right: &str| {
            let [left, right] = [left, right].map(|digests| digests.as_bytes().chunks(LINE_DIGEST_LENGTH));
            left.zip(right).filter(|(left, right)| left != right).count()
        };
        let first = part("salt", r#"{"web":1,"queue":1}"#);
        assert_eq!(differing(&first, &part("salt", r#"{"web":2,"queue":1}"#)), 1);
        assert_eq!(
            differing(&first, &part("other", r#"{"web":1,"queue":1}"#)),
            first.len() / LINE_DIGEST_LENGTH
        );
    }

    #[test]
    fn a_part_keeps_its_name_when_its_package_is_rearranged() {
        let parts = |directory: &str, number: &str| {
            let call = manifest::Call {
                key: "net".to_owned(),
                directory: number.to_owned(),
                ..manifest::Call::default()
            };
            let manifest =
                Manifest { directory: directory.to_owned(), calls: vec![call], ..Manifest::default() };
            let file = File { content: b"x".to_vec(), is_program: false };
            let files = [directory, number].map(|directory| (format!("{directory}/main.tf"), file.clone()));
            let mut summary = Summariser::new("salt");
            summary.add_package(&manifest, &Package { files: files.into() });
            summary.parts.remove("the directory of the root");
            summary.parts
        };
        assert_eq!(parts("main", "1"), parts("main/shop", "2"));
        assert_eq!(
            parts("main", "1").into_keys().collect::<Vec<_>>(),
            ["the file `main.tf`", "the remote module `net`"]
        );
        assert_eq!(from_directory("main/shop", "main/shared/run.sh"), "../shared/run.sh");
    }
}
