//! Finds the file and the lines that declare each object of a plan. The program's plan has none.

use super::as_is::layout::cleaned;
use super::providers::HOSTS;
use super::root::{Module, Source};
use super::tokens::{scan, statements};
use crate::state_file::without_keys;
use formwork_model::module_call::{DECLARED_AT, Declaration, RESOURCES, inner_path, is_action};
use formwork_model::{Json, Path};
use formwork_plugin::PropertyChange;
use std::collections::BTreeMap;

/// The keywords of the blocks that a plan lists, each with the start of their addresses.
const KINDS: [(&str, &str); 3] = [("resource", ""), ("data", "data."), ("action", "action.")];

/// Declarations, by their addresses in one directory.
type Blocks = BTreeMap<String, Declaration>;

/// Adds the declaration of each object that these changes act on. `host` is the program's default registry.
pub(super) fn add(module: &Module, host: &str, changes: &mut Vec<PropertyChange>) {
    let mut by_directory: BTreeMap<&str, Blocks> = BTreeMap::new();
    let mut added = Vec::new();
    for change in changes.iter().filter(|change| is_action(&change.path)) {
        let Some((address, _)) = inner_path(&change.path) else { continue };
        let Some((directory, name)) = block_of(module, address) else { continue };
        let blocks = by_directory.entry(directory).or_insert_with(|| blocks_in(module, directory, host));
        if let Some(declared) = blocks.get(&name) {
            let path = Path::of([RESOURCES, address, DECLARED_AT]);
            added.push(PropertyChange::new(path, None, Some(serde_json::json!(declared))));
        }
    }
    changes.extend(added);
}

/// The directory of the module that an address lies in, and the address of its block there.
fn block_of<'m>(module: &'m Module, address: &str) -> Option<(&'m str, String)> {
    let bare = without_keys(address);
    // A deposed object and an action have a remark after their address.
    let mut rest = bare.split(' ').next()?;
    let mut calls = Vec::new();
    while let Some((call, inner)) = rest.strip_prefix("module.").and_then(|after| after.split_once('.')) {
        calls.push(call);
        rest = inner;
    }
    let key = calls.join(".");
    let directory = if key.is_empty() {
        &module.manifest.directory
    } else {
        &module.manifest.calls.iter().find(|call| call.key == key)?.directory
    };
    Some((directory, rest.to_owned()))
}

/// The blocks of a directory. An override file only amends a block, and OpenTofu prefers its own files.
fn blocks_in(module: &Module, directory: &str, host: &str) -> Blocks {
    let path = module.files.join(directory);
    let mut sources: Vec<&Source> = module.sources.iter().filter(|source| source.directory == path).collect();
    sources.sort_by_cached_key(|source| {
        let (stem, ending) = source.name.trim_end_matches(".json").rsplit_once('.').unwrap_or_default();
        let is_override = stem == "override" || stem.ends_with("_override");
        (is_override, (ending == "tofu") != (host == HOSTS[0]), source.name.clone())
    });
    let mut all = Blocks::new();
    for source in sources {
        let within = std::path::Path::new(directory).join(&source.name);
        let Some((origin, relative)) = module.origin_of(&within) else { continue };
        let is_json = within.extension().is_some_and(|ending| ending == "json");
        let blocks = if is_json { json_blocks(&source.text) } else { native_blocks(&source.text) };
        for (name, mut declared) in blocks {
            declared.file = file_name(origin, &relative);
            all.entry(name).or_insert(declared);
        }
    }
    all
}

/// The name of a file in a module's source: a path for a local module, and otherwise `SOURCE//FILE`.
fn file_name(source: &str, relative: &str) -> String {
    if !source.starts_with(['.', '/']) {
        let address = source.split_once('?').map_or(source, |(address, _)| address);
        return format!("{address}//{relative}");
    }
    cleaned(&std::path::Path::new(source).join(relative)).display().to_string()
}

/// The offsets of a text's line ends.
struct LineEnds(Vec<usize>);

impl LineEnds {
    fn from_text(text: &str) -> Self {
        Self(text.match_indices('\n').map(|(offset, _)| offset).collect())
    }

    fn line_at(&self, offset: usize) -> u32 {
        u32::try_from(self.0.partition_point(|end| *end < offset) + 1).unwrap_or(u32::MAX)
    }
}

fn native_blocks(text: &str) -> Blocks {
    let tokens = scan(text);
    let ends = LineEnds::from_text(text);
    let line = |at: usize| ends.line_at(tokens[at].span.start);
    let word = |at: usize| {
        let span = tokens[at].span.start..tokens[tokens[at].last].span.end;
        text.get(span).unwrap_or_default().trim_matches('"')
    };
    let mut blocks = Blocks::new();
    for statement in statements(&tokens, 0) {
        let [keyword, kind, name, body] = statement[..] else { continue };
        let Some((_, prefix)) = KINDS.iter().find(|(known, _)| *known == word(keyword)) else { continue };
        let mut declared = Declaration::default();
        declared.line = line(keyword);
        for inner in statements(&tokens, body + 1) {
            let [first, second, ..] = inner[..] else { continue };
            let is_dynamic = word(first) == "dynamic" && word(second) != "=";
            let attribute = if is_dynamic { word(second) } else { word(first) };
            declared.attributes.entry(attribute.to_owned()).or_insert(line(first));
        }
        blocks.insert(format!("{prefix}{}.{}", word(kind), word(name)), declared);
    }
    blocks
}

/// The blocks of a file in the JSON syntax, without the lines of their attributes.
fn json_blocks(text: &str) -> Blocks {
    let document: Json = serde_json::from_str(text).unwrap_or_default();
    let ends = LineEnds::from_text(text);
    let key_after = |start: usize, key: &str| {
        let quoted = format!("\"{key}\"");
        let mut offsets = text[start..].match_indices(&quoted).map(|(at, _)| start + at + quoted.len());
        offsets.find(|end| text[*end..].trim_start().starts_with(':')).unwrap_or(start)
    };
    let mut blocks = Blocks::new();
    for (keyword, prefix) in KINDS {
        for (kind, named) in document[keyword].as_object().into_iter().flatten() {
            let start = key_after(key_after(0, keyword), kind);
            for (name, _) in named.as_object().into_iter().flatten() {
                let mut declared = Declaration::default();
                declared.line = ends.line_at(key_after(start, name));
                blocks.insert(format!("{prefix}{kind}.{name}"), declared);
            }
        }
    }
    blocks
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn comments_and_heredocs_declare_nothing() {
        let text = "/*\nresource \"a_b\" \"old\" {}\n*/\nresource a_b \"c\" {\n  text = <<E\nresource \"a_b\" \"d\" {}\nE\n  \
                    dynamic \"rule\" {\n    inner = 1\n  }\n}\ndata \"a_b\" \"c\" { name = 1 }";
        let expected = serde_json::json!({
            "a_b.c": { "file": "", "line": 4, "attributes": { "rule": 8, "text": 5 } },
            "data.a_b.c": { "file": "", "line": 12, "attributes": { "name": 12 } },
        });
        assert_eq!(serde_json::json!(native_blocks(text)), expected);
    }

    #[test]
    fn a_json_block_is_on_the_line_of_its_name() {
        let text = "{\"resource\": {\n\"a_b\": {\n\"c\": {\"name\": \"d\"},\n\"d\": {}}}}";
        assert_eq!(json_blocks(text)["a_b.d"].line, 4);
    }

    #[test]
    fn a_file_is_named_from_the_project_or_by_its_source() {
        assert_eq!(file_name(".", "main.tf"), "main.tf");
        assert_eq!(file_name("../infra//envs/prod", "../../net/main.tf"), "../infra/net/main.tf");
        assert_eq!(file_name("acme/vpc/aws", "main.tf"), "acme/vpc/aws//main.tf");
    }
}
