//! Checks that the core names no plugin and no provider's type. Schemas and manifests declare what it needs to know.
//!
//! It reads string literals and identifiers. Comments, test items and the files of test modules are exempt.

use std::io;
use std::path::{Path, PathBuf};

/// The crates of the core, by their directories in `crates/`.
const CORE: [&str; 15] = [
    "model",
    "core/core-model",
    "core/planner",
    "core/engine-core",
    "core/engine",
    "core/services",
    "core/access",
    "core/deploy",
    "core/commands",
    "core/reviews",
    "core/background",
    "core/control",
    "core/store-core",
    "core/store",
    "serving/server",
];

/// The files that may name a plugin.
const EXEMPT: [&str; 4] = [
    // These definitions are released, and so cannot be removed.
    "crates/model/src/module_call.rs",
    "crates/model/src/lib.rs",
    "crates/model/src/released/row.rs",
    // The rows and plans that releases stored have no declaration.
    "crates/core/core-model/src/group/released.rs",
];

/// The parts of literals that only look like a plugin's name: SQL, and an example in the API's description.
const HARMLESS: [&str; 2] = ["SET LOCAL ", "-type:AWS::*"];

/// The namespaces of the built-in plugins and of common providers. A provider's may begin with `TF`.
const NAMESPACES: [&str; 8] = ["LOCAL", "K8S", "POSTGRES", "TERRAFORM", "AWS", "AZURE", "GCP", "RANDOM"];

/// Common providers. The names of their types begin with these and an underscore.
const PROVIDERS: [&str; 7] = ["aws", "azurerm", "google", "helm", "kubernetes", "postgresql", "random"];

/// The released items that stand for a plugin's namespace or type.
const RELEASED_NAMES: [&str; 3] = ["MODULE_TYPE", "NAMESPACE", "is_module"];

/// One line for each name of a plugin in the core.
pub(super) fn problems(root: &Path) -> Vec<String> {
    let mut problems = Vec::new();
    for name in CORE {
        let directory = root.join("crates").join(name).join("src");
        match sources(&directory) {
            Ok(sources) => problems.extend(in_sources(root, &sources)),
            Err(error) => problems.push(format!("cannot read {}: {error}", directory.display())),
        }
    }
    for file in EXEMPT.iter().filter(|file| !root.join(file).is_file()) {
        problems.push(format!("`{file}` does not exist: remove it from {}", file!()));
    }
    problems
}

/// The paths and texts of the Rust files below a directory, sorted.
fn sources(directory: &Path) -> io::Result<Vec<(PathBuf, String)>> {
    let mut found = Vec::new();
    for entry in directory.read_dir()? {
        let path = entry?.path();
        if path.is_dir() {
            found.extend(sources(&path)?);
        } else if path.extension().is_some_and(|extension| extension == "rs") {
            let text = std::fs::read_to_string(&path)?;
            found.push((path, text));
        }
    }
    found.sort();
    Ok(found)
}

/// One line for each name of a plugin in a crate's files, outside its tests.
fn in_sources(root: &Path, sources: &[(PathBuf, String)]) -> Vec<String> {
    let files: Vec<(&PathBuf, Product<'_>)> =
        sources.iter().map(|(path, text)| (path, Product::of(text))).collect();
    // First find the paths of the test modules, whose files are skipped below.
    let mut test_modules = Vec::new();
    for (path, product) in &files {
        let is_directory_owner = ["lib.rs", "main.rs", "mod.rs"].iter().any(|name| path.ends_with(name));
        let directory = if is_directory_owner { path.with_file_name("") } else { path.with_extension("") };
        test_modules.extend(product.test_modules.iter().map(|name| directory.join(name)));
    }
    let mut problems = Vec::new();
    for (path, product) in &files {
        let file = path.strip_prefix(root).unwrap_or(path);
        let is_test = test_modules.iter().any(|module| path.with_extension("").starts_with(module));
        if is_test || EXEMPT.iter().any(|exempt| file == Path::new(exempt)) {
            continue;
        }
        for (line, token) in &product.tokens {
            if let Some(name) = token.plugin_name() {
                problems.push(format!(
                    "{}:{line}: the core must not name `{name}`: let the plugin declare it, as in crates/core/core-model/src/hints",
                    file.display()
                ));
            }
        }
    }
    problems
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Token<'t> {
    Word(&'t str),
    /// The text between a string's quotes.
    Literal(&'t str),
    Punctuation(char),
}

impl Token<'_> {
    /// The name of a plugin that this token contains, if any.
    fn plugin_name(self) -> Option<String> {
        match self {
            Self::Word(word) => RELEASED_NAMES.contains(&word).then(|| word.to_owned()),
            Self::Literal(text) => plugin_name_in(text),
            Self::Punctuation(_) => None,
        }
    }
}

/// The first word of a string literal that names a provider, a namespace or one of their types.
fn plugin_name_in(literal: &str) -> Option<String> {
    if PROVIDERS.contains(&literal) {
        return Some(literal.to_owned());
    }
    let text =
        HARMLESS.iter().fold(literal.replace("\\n", " "), |text, harmless| text.replace(harmless, " "));
    let is_namespace = |part: &str| NAMESPACES.contains(&part.strip_prefix("TF").unwrap_or(part));
    let mut words = text.split(|letter: char| !is_in_word(letter) && letter != ':');
    let found = words.find(|word| {
        // A type looks like `AWS::S3::Bucket`, or like `aws_s3_bucket` for a Terraform provider.
        let is_type = word.split_once("::").is_some_and(|(namespace, _)| {
            !namespace.is_empty()
                && namespace.chars().all(|letter| letter.is_ascii_uppercase() || letter.is_ascii_digit())
        });
        let is_providers = word.split_once('_').is_some_and(|(provider, _)| PROVIDERS.contains(&provider));
        is_type || is_providers || word.split(['_', ':']).any(is_namespace)
    });
    found.map(str::to_owned)
}

fn is_in_word(letter: char) -> bool {
    letter.is_alphanumeric() || letter == '_'
}

/// A source file without its comments and its tests.
#[derive(Default)]
struct Product<'t> {
    /// Each token with its line.
    tokens: Vec<(usize, Token<'t>)>,
    /// The test modules that have files of their own.
    test_modules: Vec<&'t str>,
}

impl<'t> Product<'t> {
    /// Tokenises a file, and drops each item that is marked `#[cfg(test)]`.
    fn of(text: &'t str) -> Self {
        let marker: Vec<Token<'_>> = tokens("#[cfg(test)]").into_iter().map(|(_, token)| token).collect();
        let all = tokens(text);
        let mut product = Self::default();
        let mut rest = all.as_slice();
        while let [first, after @ ..] = rest {
            if rest.iter().map(|(_, token)| token).take(marker.len()).eq(&marker) {
                let (item, after) = rest.split_at(item_length(rest));
                if let [.., (_, Token::Word("mod")), (_, Token::Word(name)), (_, Token::Punctuation(';'))] =
                    item
                {
                    product.test_modules.push(name);
                }
                rest = after;
            } else {
                product.tokens.push(*first);
                rest = after;
            }
        }
        product
    }
}

/// The number of tokens in the first item, field or statement, with its attributes.
fn item_length(tokens: &[(usize, Token<'_>)]) -> usize {
    let mut depth = 0_usize;
    // A comma ends a field or a variant, but not the generics of an item.
    let mut is_item = false;
    for (index, (_, token)) in tokens.iter().enumerate() {
        match token {
            Token::Word("fn" | "impl" | "struct" | "enum" | "trait" | "type" | "const" | "static") => {
                is_item = true;
            }
            Token::Punctuation('(' | '[' | '{') => depth += 1,
            Token::Punctuation(')' | ']' | '}') if depth == 0 => return index,
            Token::Punctuation('}') if depth == 1 => return index + 1,
            Token::Punctuation(')' | ']' | '}') => depth -= 1,
            Token::Punctuation(';') if depth == 0 => return index + 1,
            Token::Punctuation(',') if depth == 0 && !is_item => return index + 1,
            _ => {}
        }
    }
    tokens.len()
}

/// The tokens of Rust source, each with its line.
fn tokens(text: &str) -> Vec<(usize, Token<'_>)> {
    let mut found = Vec::new();
    let mut line = 1;
    let mut rest = text;
    while !rest.is_empty() {
        let (token, length) = first_token(rest);
        found.extend(token.map(|token| (line, token)));
        let (read, after) = rest.split_at(length.min(rest.len()));
        line += read.matches('\n').count();
        rest = after;
    }
    found
}

/// The token at the start of a text, and its length in bytes. Space, comments and characters yield none.
fn first_token(text: &str) -> (Option<Token<'_>>, usize) {
    let end_of =
        |start: usize, closing: &str| text[start..].find(closing).map_or(text.len(), |at| start + at);
    let first = text.chars().next().unwrap_or(' ');
    if text.starts_with("//") {
        return (None, end_of(0, "\n"));
    }
    if text.starts_with("/*") {
        return (None, end_of(2, "*/") + 2);
    }
    if first == '"' {
        let mut is_escaped = false;
        let closing = text[1..].find(|letter| {
            let closes = letter == '"' && !is_escaped;
            is_escaped = letter == '\\' && !is_escaped;
            closes
        });
        let end = closing.map_or(text.len(), |at| at + 1);
        return (Some(Token::Literal(&text[1..end])), end + 1);
    }
    // A character literal with an escape.
    if text.starts_with("'\\") {
        return (None, end_of(3, "'") + 1);
    }
    // Without a closing quote it is a lifetime.
    if let ('\'', Some((end, '\''))) = (first, text.char_indices().nth(2)) {
        return (None, end + 1);
    }
    if !is_in_word(first) {
        return ((!first.is_whitespace()).then_some(Token::Punctuation(first)), first.len_utf8());
    }
    let (word, after) = text.split_at(text.find(|letter| !is_in_word(letter)).unwrap_or(text.len()));
    // The word may be the prefix of a raw string, which ends with as many `#` as it begins with.
    let hashes = after.len() - after.trim_start_matches('#').len();
    if ["r", "br"].contains(&word) && after[hashes..].starts_with('"') {
        let start = word.len() + hashes + 1;
        let end = end_of(start, &format!("\"{}", &after[..hashes]));
        return (Some(Token::Literal(&text[start..end])), end + 1 + hashes);
    }
    (Some(Token::Word(word)), word.len())
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The start of each problem in these files, up to the advice.
    fn found(files: &[(&str, &str)]) -> Vec<String> {
        let sources: Vec<_> =
            files.iter().map(|(path, text)| (PathBuf::from(path), (*text).to_owned())).collect();
        let problems = in_sources(Path::new(""), &sources);
        problems.iter().filter_map(|problem| problem.split(": let").next()).map(str::to_owned).collect()
    }

    #[test]
    fn the_core_of_this_repository_names_no_plugin() {
        assert_eq!(problems(&crate::root()), Vec::<String>::new());
    }

    #[test]
    fn namespaces_types_and_released_constants_are_found() {
        for (code, name) in [
            (r#"namespace == "K8S""#, "K8S"),
            (r#"name.starts_with("LOCAL::FS::")"#, "LOCAL::FS::"),
            (r##"r#"a "ACME::Store::Blob" b"#"##, "ACME::Store::Blob"),
            (r#""say so (POSTGRES: `cloneName`)""#, "POSTGRES:"),
            (r#""first\nTFAWS""#, "TFAWS"),
            (r#""FORMWORK_ALLOWED_LOCAL_ROOTS""#, "FORMWORK_ALLOWED_LOCAL_ROOTS"),
            (r#"("aws", "s3bucket") => 1"#, "aws"),
            (r#""a kubernetes_namespace""#, "kubernetes_namespace"),
            (r#"f::<'a>('"', '\'', "\\", "http://K8S")"#, "K8S"),
            ("use formwork_model::module_call::NAMESPACE as MODULES;", "NAMESPACE"),
            ("name == MODULE_TYPE", "MODULE_TYPE"),
        ] {
            let expected = format!("src/a.rs:2: the core must not name `{name}`");
            assert_eq!(found(&[("src/a.rs", &format!("// A comment.\n{code}"))]), [expected], "{code}");
        }
    }

    #[test]
    fn comments_sql_and_other_words_are_not() {
        let code = r#"
            /// As `LOCAL::FS::File` has, or "K8S".
            /* "POSTGRES" */
            const SQL: &str = "BEGIN; SET LOCAL lock_timeout TO 0";
            const OTHERS: [&str; 4] = ["::", "Formwork::Platform::Agent", "LOCALHOST", "a random value"];
        "#;
        assert_eq!(found(&[("src/a.rs", code)]), Vec::<String>::new());
    }

    #[test]
    fn tests_are_exempt_and_the_code_after_them_is_not() {
        let code = r#"#[cfg(test)] mod cases;
            #[cfg(test)] fn helper<A, B>(all: [u8; 1]) { "K8S"; { "}" } }
            struct Fields { #[cfg(test)] first: u8, second: [u8; "AWS".len()] }
            #[cfg(test)] mod tests { const A: &str = "K8S"; }
            const AFTER: &str = "LOCAL";"#;
        let named = r#""K8S""#;
        let files = [
            ("src/a.rs", code),
            ("src/a/cases.rs", named),
            ("src/a/cases/more.rs", named),
            ("src/cases.rs", named),
            (EXEMPT[0], named),
        ];
        let expected = [
            "src/a.rs:3: the core must not name `AWS`",
            "src/a.rs:5: the core must not name `LOCAL`",
            "src/cases.rs:1: the core must not name `K8S`",
        ];
        assert_eq!(found(&files), expected);
    }
}
