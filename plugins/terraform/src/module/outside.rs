//! Finds out whether a module's plan can change while its inputs and its objects stay the same.
//!
//! It searches the text, comments included. A false alarm only costs a run.

use super::root::{Module, Source};
use crate::type_facts::FACTS;
use std::path::Path;

/// The keywords of the blocks that ask a provider in every plan. A `check` block nests the first.
const BLOCKS: [&str; 2] = ["data", "ephemeral"];
/// The functions that read the file in their first argument.
pub(super) const FILE_FUNCTIONS: [&str; 10] = [
    "file",
    "filebase64",
    "filebase64sha256",
    "filebase64sha512",
    "fileexists",
    "filemd5",
    "filesha1",
    "filesha256",
    "filesha512",
    "templatefile",
];
/// The other functions whose results do not follow from their arguments. A template in a string can call any of them.
const FUNCTIONS: [&str; 8] =
    ["abspath", "bcrypt", "fileset", "pathexpand", "plantimestamp", "templatestring", "timestamp", "uuid"];
/// The signs of the machine's paths, of providers' functions, and of certificates that become due by the clock.
const PHRASES: [&str; 4] = ["path.cwd", "path.root", "provider::", "early_renewal_hours"];

/// Whether a module, with those that it calls, has no data sources and reads neither the clock nor files other than its own.
pub(super) fn is_self_contained(module: &Module) -> bool {
    let is_contained =
        |source: &Source| !has_block(source) && !reads_outside(&source.text, Some(source), module);
    module.sources.iter().all(is_contained)
}

/// Whether a module, or one that it calls, has a block that asks a provider in every plan.
pub(super) fn has_data_sources(module: &Module) -> bool {
    module.sources.iter().any(has_block)
}

/// Whether a file seems to have a `data` or `ephemeral` block.
fn has_block(source: &Source) -> bool {
    if Path::new(&source.name).extension().is_some_and(|ending| ending == "json") {
        return BLOCKS.iter().any(|keyword| source.text.contains(&format!("\"{keyword}\"")));
    }
    // A block begins its line, apart from comments, and a label follows the keyword.
    let mut starts = source.text.lines().flat_map(|line| line.split("*/"));
    starts.any(|start| {
        let start = start.trim_start_matches('\u{feff}').trim_start();
        let mut rests = BLOCKS.iter().filter_map(|keyword| start.strip_prefix(keyword));
        rests
            .any(|rest| !rest.starts_with(is_in_name) && !rest.trim_start().starts_with(['=', '.', ':', '{']))
    })
}

/// Whether a text has an expression that looks outside the module. It has no `source` if it is a template.
fn reads_outside(text: &str, source: Option<&Source>, module: &Module) -> bool {
    if PHRASES.into_iter().chain(FACTS.unstable_plans.types()).any(|phrase| text.contains(phrase)) {
        return true;
    }
    text.match_indices('(').any(|(at, _)| {
        let name =
            text[..at].trim_end().rsplit(|character| !is_in_name(character)).next().unwrap_or_default();
        // A minus before a call is not part of its name.
        let name = name.trim_start_matches('-');
        if !FILE_FUNCTIONS.contains(&name) {
            return FUNCTIONS.contains(&name);
        }
        match source.and_then(|source| own_file(&text[at + 1..], source, module)) {
            Some(content) => name == "templatefile" && reads_outside(&content, None, module),
            None => true,
        }
    })
}

/// The content of the file that a call's arguments begin with, if they name one of the module's own by a literal path.
fn own_file(arguments: &str, source: &Source, module: &Module) -> Option<String> {
    let (relative, _) = arguments.trim_start().strip_prefix("\"${path.module}/")?.split_once('"')?;
    if relative.contains(['$', '%', '\\']) {
        return None;
    }
    let path = source.directory.join(relative).canonicalize().ok()?;
    if !path.starts_with(module.files.canonicalize().ok()?) {
        return None;
    }
    Some(String::from_utf8_lossy(&std::fs::read(path).ok()?).into_owned())
}

/// Whether a character can be in an identifier.
pub(super) fn is_in_name(character: char) -> bool {
    character.is_alphanumeric() || matches!(character, '_' | '-')
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::module::manifest::{Call, Manifest};
    use std::fs;

    /// Whether a module is self-contained if a module that it calls has this file.
    fn is_contained(name: &str, text: &str) -> bool {
        let home = tempfile::tempdir().expect("a directory");
        let files = home.path().join("files");
        fs::create_dir_all(files.join("main/inner")).expect("created");
        for (path, text) in [
            ("../outside.txt", "text"),
            ("main/main.tf", "module \"inner\" { source = \"./inner\" }"),
            ("main/plain.tftpl", "${upper(name)}"),
            ("main/clock.tftpl", "${timestamp()}"),
            (format!("main/inner/{name}").as_str(), text),
        ] {
            fs::write(files.join(path), text).expect("written");
        }
        let calls = vec![Call { directory: "main/inner".to_owned(), ..Call::default() }];
        let manifest = Manifest { directory: "main".to_owned(), calls, ..Manifest::default() };
        let sources = Source::read_all(&files, &manifest).expect("they are read");
        is_self_contained(&Module {
            checksum: String::new(),
            files,
            manifest,
            sources,
            sent: None,
            unpacked: None,
        })
    }

    #[test]
    fn a_module_may_read_its_own_files() {
        for text in [
            "resource \"a_b\" \"c\" {\n  data = var.data\n  data_type = profile(1)\n  data {\n  }\n}",
            r#"locals { a = file("${path.module}/../clock.tftpl") }"#,
            r#"locals { a = templatefile("${path.module}/../plain.tftpl", { name = "x" }) }"#,
        ] {
            assert!(is_contained("main.tf", text), "{text}");
        }
    }

    #[test]
    fn data_sources_other_files_and_the_clock_are_outside() {
        for text in [
            "data \"a_b\" \"c\" {}",
            "/* why */ data a_b c {}",
            "check \"up\" {\n  data \"http\" \"c\" {}\n}",
            "ephemeral \"a_b\" \"c\" {}",
            "locals { a = filemd5 (var.path) }",
            r#"locals { a = file("settings.json") }"#,
            r#"locals { a = file("${path.module}/${var.name}") }"#,
            r#"locals { a = fileexists("${path.module}/generated.zip") }"#,
            r#"locals { a = file("${path.module}/../../../outside.txt") }"#,
            r#"locals { a = templatefile("${path.module}/../clock.tftpl", {}) }"#,
            r#"locals { a = "at ${core::plantimestamp()}" }"#,
            "resource \"time_rotating\" \"c\" {}",
        ] {
            assert!(!is_contained("main.tf", text), "{text}");
        }
        assert!(!is_contained("main.tf.json", r#"{"data": {"a_b": {"c": {}}}}"#));
    }
}
