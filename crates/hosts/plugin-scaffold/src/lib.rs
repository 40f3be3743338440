//! Generates the files of a new plugin project.
//!
//! They are the files of the tutorial's plugin under another name, so the scaffold is compiled and tested along with
//! the tutorial. This crate does no file I/O.

mod go;
mod rust_sdk;

pub use go::{go_files, go_sdk, go_sdk_modules};

use pkl_data::identifier::is_identifier;
use std::path::PathBuf;

/// A file of the tutorial's plugin, by its path there.
macro_rules! tutorial {
    ($($path:literal)*) => {
        [$(($path, include_str!(concat!("../../../../examples/plugin-tutorial/", $path)))),*]
    };
}

/// The files that are the tutorial's.
const TUTORIAL: [(&str, &str); 11] = tutorial! {
    "formae-plugin.pkl"
    "scenarios/notes.yaml"
    "scenarios/notes-replace.yaml"
    "scenarios/notes-update.yaml"
    "schema/pkl/PklProject"
    "schema/pkl/notes.pkl"
    "src/lib.rs"
    "src/main.rs"
    "src/note.rs"
    "src/store.rs"
    "tests/conformance.rs"
};

/// The files that only a plugin outside of this repository has.
const OWN: [(&str, &str); 4] = [
    ("Cargo.toml", include_str!("Cargo.toml.txt")),
    (".github/workflows/ci.yml", concat!(include_str!("ci.yml.txt"), include_str!("pack.yml.txt"))),
    (".gitignore", "/dist\n/target\n"),
    (
        "README.md",
        concat!(
            include_str!("README.md.txt"),
            include_str!("develop.md.txt"),
            include_str!("publish.md.txt")
        ),
    ),
];

/// Where a new plugin has its copy of the SDK.
const VENDORED: &str = "third_party/formwork-sdk";

/// The longest name.
const LONGEST: usize = 40;

/// A name that a plugin can have.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Name {
    name: String,
    namespace: String,
}

/// Why a plugin can't have a name.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NameError {
    /// It has other characters, or too many.
    #[error(
        "a plugin's name has small letters, digits and single dashes between them, begins with a letter, and has \
         at most {LONGEST} characters: `{}` doesn't",
        .0.escape_debug()
    )]
    Shape(String),
    /// It is the name of a Pkl module that the plugin imports.
    #[error("`{}` is the name of a module that every plugin imports: choose another", .0.escape_debug())]
    Taken(String),
    /// Its namespace has other characters, or too many.
    #[error(
        "a namespace has letters and digits, begins with a capital letter, and has at most {LONGEST} characters: \
         `{}` doesn't",
        .0.escape_debug()
    )]
    Namespace(String),
    /// It is a keyword, so neither a Pkl module nor a crate can have it.
    #[error(
        "a plugin can't be called `{}`: its module of Pkl and its crate have its name, and it is a keyword there",
        .0.escape_debug()
    )]
    Keyword(String),
}

/// The keywords of Rust that Pkl lacks, and the names that Cargo forbids for a binary.
const KEYWORDS: &[&str] = &[
    "alloc",
    "async",
    "await",
    "become",
    "box",
    "break",
    "build",
    "continue",
    "core",
    "crate",
    "deps",
    "do",
    "dyn",
    "enum",
    "examples",
    "extern",
    "final",
    "fn",
    "gen",
    "impl",
    "incremental",
    "loop",
    "macro",
    "match",
    "mod",
    "move",
    "mut",
    "priv",
    "pub",
    "ref",
    "return",
    "self",
    "static",
    "std",
    "struct",
    "test",
    "trait",
    "try",
    "type",
    "typeof",
    "unsafe",
    "unsized",
    "use",
    "virtual",
    "where",
    "while",
    "yield",
];

/// Where the plugin finds Formwork's crates.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Source {
    /// In a copy of the SDK that is written into the plugin's directory.
    Bundled,
    /// In a checkout of Formwork's repository.
    Checkout(PathBuf),
}

/// A file to write.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct File {
    /// Its path in the plugin's directory.
    pub path: String,
    /// Its content.
    pub text: String,
}

impl Name {
    /// Validates a name that the user gives, and derives the default namespace from it.
    ///
    /// # Errors
    /// The name is malformed or reserved.
    pub fn parse(text: &str) -> Result<Self, NameError> {
        let is_word = |word: &str| {
            !word.is_empty() && word.bytes().all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit())
        };
        let begins = text.starts_with(|letter: char| letter.is_ascii_lowercase());
        if !begins || text.len() > LONGEST || !text.split('-').all(is_word) {
            return Err(NameError::Shape(text.to_owned()));
        }
        if matches!(text, "formae" | "formwork" | "pkl") {
            return Err(NameError::Taken(text.to_owned()));
        }
        if KEYWORDS.contains(&text) || !is_identifier(&text.replace('-', "_")) {
            return Err(NameError::Keyword(text.to_owned()));
        }
        Ok(Self { name: text.to_owned(), namespace: text.replace('-', "").to_uppercase() })
    }

    /// Replaces the default namespace, which is the name in capitals.
    ///
    /// # Errors
    /// The namespace is malformed.
    pub fn with_namespace(self, namespace: &str) -> Result<Self, NameError> {
        let begins = namespace.starts_with(|letter: char| letter.is_ascii_uppercase());
        if !begins || namespace.len() > LONGEST || !namespace.bytes().all(|byte| byte.is_ascii_alphanumeric())
        {
            return Err(NameError::Namespace(namespace.to_owned()));
        }
        Ok(Self { namespace: namespace.to_owned(), ..self })
    }

    /// The name itself.
    pub fn as_str(&self) -> &str {
        &self.name
    }

    /// The namespace of its types: by default `MYCLOUD` for `my-cloud`.
    pub fn namespace(&self) -> &str {
        &self.namespace
    }

    /// The name in snake case.
    fn snake(&self) -> String {
        self.name.replace('-', "_")
    }

    /// The name in Pascal case.
    fn pascal(&self) -> String {
        let capital = |word: &str| word[..1].to_uppercase() + &word[1..];
        self.name.split('-').map(capital).collect()
    }

    /// Replaces the name of the tutorial's plugin, `notes`, with this one in a path or a file's text.
    fn apply_to(&self, text: &str) -> String {
        // The longer patterns come first, since they contain the shorter ones.
        text.replace("formwork-plugin-notes", &format!("formwork-plugin-{}", self.name))
            .replace("formwork_plugin_notes", &format!("formwork_plugin_{}", self.snake()))
            .replace("NotesPlugin", &format!("{}Plugin", self.pascal()))
            .replace("NOTES", &self.namespace)
            .replace("@NAME@", &self.name)
            .replace("module notes\n", &format!("module {}\n", self.snake()))
            .replace("pkl/notes.pkl", &format!("pkl/{}.pkl", self.snake()))
            .replace("/notes\"", &format!("/{}\"", self.name))
            .replace("/notes@", &format!("/{}@", self.name))
            .replace("\"notes\"", &format!("\"{}\"", self.name))
    }
}

/// The files of a new plugin, by path. Unless it uses a checkout, it has its own copy of the SDK.
pub fn files(name: &Name, source: &Source) -> Vec<File> {
    let mut files: Vec<File> = TUTORIAL
        .iter()
        .chain(&OWN)
        .map(|(path, text)| File { path: name.apply_to(path), text: name.apply_to(text) })
        .collect();
    for file in &mut files {
        file.text = with_source(&file.text, source);
    }
    if *source == Source::Bundled {
        files.extend(rust_sdk::files().into_iter().map(vendored));
    }
    files.sort_by(|left, right| left.path.cmp(&right.path));
    files
}

/// Replaces the placeholder `@SOURCE@` in each Cargo dependency with the path of that Formwork crate.
fn with_source(text: &str, source: &Source) -> String {
    let line = |line: &str| {
        let Some((package, rest)) = line.split_once(" = { @SOURCE@") else { return format!("{line}\n") };
        let crates = match source {
            Source::Bundled => PathBuf::from(VENDORED),
            Source::Checkout(root) => root.join("crates"),
        };
        let path = crates.join(package.strip_prefix("formwork-").unwrap_or(package));
        format!("{package} = {{ path = {:?}{rest}\n", path.to_string_lossy())
    };
    text.lines().map(line).collect()
}

/// Moves a file of an SDK into the directory of a new plugin's copy.
fn vendored(file: File) -> File {
    File { path: format!("{VENDORED}/{}", file.path), ..file }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn rendered(name: &str, source: &Source) -> Vec<File> {
        files(&Name::parse(name).expect("it is a name"), source)
    }

    fn text<'a>(files: &'a [File], path: &str) -> &'a str {
        &files.iter().find(|file| file.path == path).unwrap_or_else(|| panic!("there is no {path}")).text
    }

    #[test]
    fn a_plugin_has_its_own_name_everywhere() {
        let files = rendered("my-cloud2", &Source::Bundled);
        let paths: Vec<&str> = files.iter().map(|file| file.path.as_str()).collect();
        assert!(paths.is_sorted() && paths.contains(&"schema/pkl/my_cloud2.pkl"), "{paths:?}");
        assert!(text(&files, "formae-plugin.pkl").contains("name = \"my-cloud2\""));
        assert!(text(&files, "formae-plugin.pkl").contains("namespace = \"MYCLOUD2\""));
        assert!(text(&files, "schema/pkl/my_cloud2.pkl").contains("module my_cloud2\n"));
        assert!(text(&files, "schema/pkl/my_cloud2.pkl").contains("type = \"MYCLOUD2::Book::Note\""));
        assert!(text(&files, "schema/pkl/PklProject").contains("https://example.com/my-cloud2@"));
        assert!(text(&files, "src/main.rs").contains("use formwork_plugin_my_cloud2::MyCloud2Plugin;"));
        let cargo = text(&files, "Cargo.toml");
        assert!(
            cargo.contains("name = \"formwork-plugin-my-cloud2\"") && cargo.contains("name = \"my-cloud2\"")
        );
        for file in files.iter().filter(|file| !file.path.starts_with(VENDORED)) {
            for left in ["NOTES", "NotesPlugin", "plugin-notes", "plugin_notes", "\"notes\"", "@SOURCE@"] {
                assert!(!file.text.contains(left), "{} has {left}", file.path);
            }
        }
    }

    #[test]
    fn a_plugin_in_either_language_has_a_readme_and_a_workflow_that_tests_and_packs_it() {
        let name = Name::parse("my-cloud").expect("it is a name");
        for files in [files(&name, &Source::Bundled), go_files(&name, &Source::Bundled)] {
            assert!(text(&files, "README.md").contains("/my-cloud_0.1.0_SHA256SUMS"));
            let workflow = text(&files, ".github/workflows/ci.yml");
            assert!(
                workflow.contains("formwork plugin test . --program bin/linux_amd64/my-cloud"),
                "{workflow}"
            );
            assert!(workflow.contains("formwork plugin pack . --program bin/*/my-cloud"), "{workflow}");
            assert!(files.iter().all(|file| !file.text.contains("@NAME@")));
        }
    }

    /// The tutorial's files have this repository's style, and another name changes the order and length of their lines.
    #[test]
    fn a_new_rust_plugin_is_not_checked_for_a_style_that_its_files_lack() {
        let files = rendered("my-cloud", &Source::Bundled);
        assert!(!text(&files, ".github/workflows/ci.yml").contains("cargo fmt"));
        assert!(!text(&files, "Cargo.toml").contains("pedantic"));
    }

    #[test]
    fn the_tutorials_own_name_changes_nothing() {
        let files = rendered("notes", &Source::Bundled);
        for (path, original) in TUTORIAL {
            assert_eq!(text(&files, path), original, "{path}");
        }
    }

    #[test]
    fn the_crates_come_from_a_bundled_copy_or_a_checkout() {
        let files = rendered("notes", &Source::Bundled);
        let line =
            "formwork-plugin = { path = \"third_party/formwork-sdk/plugin\", features = [\"serve\"] }\n";
        assert!(text(&files, "Cargo.toml").contains(line));
        assert!(
            text(&files, "third_party/formwork-sdk/plugin/src/lib.rs").contains("pub trait ResourcePlugin")
        );
        let files = rendered("notes", &Source::Checkout("/src/formwork".into()));
        assert!(files.iter().all(|file| !file.path.starts_with(VENDORED)));
        assert!(
            text(&files, "Cargo.toml")
                .contains("formwork-model = { path = \"/src/formwork/crates/model\" }\n")
        );
    }

    #[test]
    fn a_namespace_can_be_another_than_the_name() {
        let name = |namespace: &str| Name::parse("my-cloud").and_then(|name| name.with_namespace(namespace));
        let files = files(&name("MyCloud").expect("it is one"), &Source::Bundled);
        assert!(text(&files, "formae-plugin.pkl").contains("namespace = \"MyCloud\""));
        assert!(text(&files, "scenarios/notes.yaml").contains("type: MyCloud::Book::Note"));
        for bad in ["", "my", "1A", "A-B", "A::B", &"A".repeat(41)] {
            assert_eq!(name(bad), Err(NameError::Namespace(bad.to_owned())));
        }
    }

    #[test]
    fn only_what_can_be_a_name_is_one() {
        for good in ["a", "my-cloud", "s3", "a-1"] {
            assert_eq!(Name::parse(good).map(|name| name.as_str().to_owned()), Ok(good.to_owned()));
        }
        for bad in ["", "A", "1a", "-a", "a-", "a--b", "a_b", "a b", "ä", "../a", "a/b", &"a".repeat(41)] {
            assert_eq!(Name::parse(bad), Err(NameError::Shape(bad.to_owned())));
        }
        assert_eq!(Name::parse("formae"), Err(NameError::Taken("formae".to_owned())));
        for keyword in ["record", "local", "match", "test"] {
            assert_eq!(Name::parse(keyword), Err(NameError::Keyword(keyword.to_owned())));
        }
        assert!(KEYWORDS.is_sorted());
    }
}
