//! Lets Pkl read Terraform's `.tfvars` files: `read("tfvars:<path>")` gives a file's variables as JSON.

mod screen;

use std::fs;
use std::io;
use std::path::{Component, Path, PathBuf};

use formwork_core_model::{Children, SourceFile, SourceMap, SourceNode, Span};
use hcl::edit::Span as _;
use hcl::edit::expr::{Expression as Written, ObjectKey};
use pkl_core::ErrorCode;
use pkl_core::host::{ReadError, Resource, ResourceReader};
use pkl_core::reader::percent_decode;
use serde_json::{Map, Value};

/// The scheme of the variables.
pub const SCHEME: &str = "tfvars";

/// The maximum size of a file, in bytes.
const MAX_BYTES: u64 = 4 << 20;

/// Reads variables from the files below a directory.
#[derive(Clone, Debug)]
pub struct TfvarsReader {
    directory: PathBuf,
}

impl TfvarsReader {
    /// Creates a reader whose paths are relative to `directory` and must stay inside it.
    pub fn new(directory: impl Into<PathBuf>) -> Self {
        Self { directory: directory.into() }
    }

    /// Reads a file, unless it is too large or lies outside the directory once links are resolved.
    fn text(&self, path: &Path) -> Result<String, ReadError> {
        let failed = |error: io::Error| match error.kind() {
            io::ErrorKind::NotFound | io::ErrorKind::NotADirectory => ReadError::NotFound,
            _ => ReadError::Failed(error.to_string()),
        };
        let root = self.directory.canonicalize().map_err(failed)?;
        let real = root.join(path).canonicalize().map_err(failed)?;
        if !real.starts_with(&root) {
            return Err(ReadError::OutsideRoot);
        }
        if fs::metadata(&real).map_err(failed)?.len() > MAX_BYTES {
            return Err(refused(path, &format!("it is longer than {MAX_BYTES} bytes")));
        }
        formwork_diagnostics::text::read(real).map_err(failed)
    }
}

impl ResourceReader for TfvarsReader {
    fn scheme(&self) -> &'static str {
        SCHEME
    }

    fn is_hierarchical(&self) -> bool {
        false
    }

    /// Parses the `.tfvars` file that a URI names, and returns its variables as JSON; `None` if there is no such file.
    fn read(&self, uri: &str) -> Result<Option<Resource>, ReadError> {
        let path = PathBuf::from(percent_decode(uri.strip_prefix("tfvars:").unwrap_or(uri)));
        if path.extension().is_none_or(|extension| extension != "tfvars") {
            return Err(ReadError::InvalidUri("Only files that end with `.tfvars` are read.".to_owned()));
        }
        let is_inside = |part| matches!(part, Component::Normal(_) | Component::CurDir);
        if !path.components().all(is_inside) {
            return Err(ReadError::InvalidUri(
                "The path of a variables file is relative to the project's directory, and must stay inside \
                 it."
                .to_owned(),
            ));
        }
        let text = match self.text(&path) {
            Ok(text) => text,
            Err(ReadError::NotFound) => return Ok(None),
            Err(error) => return Err(error),
        };
        let (variables, _) = located(&text).map_err(|reason| {
            let hint = formwork_rules::pasted_text_hint(&text).map(|hint| format!("; {hint}"));
            refused(&path, &(reason + &hint.unwrap_or_default()))
        })?;
        Ok(Some(Resource::Bytes(Value::Object(variables).to_string().into_bytes().into())))
    }
}

/// The error for a file that exists but cannot be used.
fn refused(path: &Path, reason: &str) -> ReadError {
    let message = format!("Cannot read the variables of `{}`: {reason}.", path.display());
    ReadError::Told { code: ErrorCode::Parse, message, hint: None }
}

/// The variables that the text of a `.tfvars` file sets, with their positions.
///
/// # Errors
/// The text is not well formed, or a value is not a literal. The message names the line, and quotes no value.
pub fn located(text: &str) -> Result<(Map<String, Value>, SourceMap), String> {
    // A heredoc must not depend on the line ends of the checkout.
    let text = &text.replace("\r\n", "\n").replace('\r', "\n");
    let at_line = |at: usize, problem: String| {
        format!("line {}: {problem}", text.get(..at).unwrap_or(text).matches('\n').count() + 1)
    };
    if formwork_hcl::has_too_many_tokens(text) {
        return Err(formwork_hcl::TOO_MANY_TOKENS.to_owned());
    }
    let not_literal = |name: &str, what: &str| format!("`{name}` has {what}, not a literal");
    // Reject templates, operations and deep nesting first: they could overflow the parser's stack.
    screen::screen(text).map_err(|found| match found.what {
        Some(what) => at_line(found.at, not_literal(found.variable, what)),
        None => at_line(found.at, format!("values are nested more than {} levels deep", screen::MAX_DEPTH)),
    })?;
    // Only the plain parser gives the right line and column for a mistake.
    let body = formwork_hcl::parse_file(text).or_else(|_| hcl::edit::parser::parse_body(text));
    let body = body.map_err(|error| {
        let at = error.location();
        format!(
            "line {}, column {}: it is not in Terraform's syntax: {}",
            at.line(),
            at.column(),
            error.message()
        )
    })?;
    let mut variables = Map::new();
    let mut nodes = Vec::new();
    for structure in body {
        let at = structure.span().unwrap_or_default().start;
        let attribute = structure.into_attribute().map_err(|other| {
            let name = other.as_block().map_or("", |block| block.ident.as_str());
            at_line(at, format!("`{name}` is a block, not a variable"))
        })?;
        let name = attribute.key.as_str().to_owned();
        let node = SourceNode { key: attribute.key.span().map(span), ..node(&attribute.value) };
        nodes.push((name.as_str().into(), node));
        let value =
            formwork_hcl::to_json(attribute.value).map_err(|what| at_line(at, not_literal(&name, what)))?;
        // The parser rejects a name that is set twice.
        variables.insert(name, value);
    }
    let root = SourceNode { children: Children::Object(nodes.into()), ..SourceNode::default() };
    Ok((variables, SourceMap { files: vec![SourceFile::new("", text.as_str())], root }))
}

/// Reads one literal in Terraform's syntax.
pub fn value(text: &str) -> Option<Value> {
    let (variables, _) = located(&format!("value = {}\n", text.trim())).ok()?;
    Some(variables).filter(|all| all.len() == 1)?.remove("value")
}

fn span(range: std::ops::Range<usize>) -> Span {
    let [start, end] = [range.start, range.end].map(|at| u32::try_from(at).unwrap_or(u32::MAX));
    Span { file: 0, start, end }
}

/// The source locations of an expression and its parts.
fn node(expression: &Written) -> SourceNode {
    let member = |(key, value): (&ObjectKey, &hcl::edit::expr::ObjectValue)| {
        let name = formwork_hcl::key_name(key)?;
        Some((name.into(), SourceNode { key: key.span().map(span), ..node(value.expr()) }))
    };
    let children = match expression {
        Written::Array(items) => Children::Array(items.iter().map(node).collect()),
        Written::Object(members) => Children::Object(members.iter().filter_map(member).collect()),
        _ => Children::None,
    };
    SourceNode { span: span(expression.span().unwrap_or_default()), key: None, children }
}

#[cfg(test)]
mod tests {
    #![allow(clippy::unwrap_used, reason = "a test fails by panicking")]

    use super::*;
    use serde_json::json;

    fn variables(text: &str) -> Result<Map<String, Value>, String> {
        located(text).map(|(variables, _)| variables)
    }

    fn read(text: &str) -> Value {
        Value::Object(variables(text).unwrap())
    }

    #[test]
    fn literals_are_read() {
        let text = "# c\nname = \"wren \\\"1\\\" $${x}\" // c\ncount=3\nratio = -2.5\non = true\nnone = null\n\
                    list = [1, \"a\", [true],]\nmap = {\n  a = 1\n  \"b c\" : { d = \"e\" }\n}\n\
                    text = <<-EOT\n    one\n      two\n    EOT\nbig = 1e3\n/* end */\n";
        assert_eq!(
            read(text),
            json!({
                "name": "wren \"1\" ${x}", "count": 3, "ratio": -2.5, "on": true, "none": null,
                "list": [1, "a", [true]], "map": { "a": 1, "b c": { "d": "e" } },
                "text": "one\n  two\n", "big": 1000
            })
        );
        assert_eq!(read(""), json!({}));
        assert_eq!(read("tags = { a = 1, a = 2 }"), json!({ "tags": { "a": 2 } }));
    }

    #[test]
    fn numbers_are_calculated() {
        let text = "a = 24 * 60\nb = [1 + 2 * 3, 2 * 3 + 1, (1 + 2) * 3, 8 - 2 - 1, 8 / 2 / 2, 1 / 4]";
        assert_eq!(read(text), json!({ "a": 1440, "b": [7, 7, 9, 5, 2, 0.25] }));
        assert!(variables("a = 1 / 0").is_err());
    }

    #[test]
    fn line_ends_do_not_change_a_heredoc() {
        for end in ["\n", "\r\n", "\r"] {
            assert_eq!(read(&"a = <<EOT\nb\nEOT\n".replace('\n', end)), json!({ "a": "b\n" }), "{end:?}");
        }
    }

    #[test]
    fn what_is_no_literal_is_refused_with_its_variable() {
        for (text, told) in [
            ("a = var.b", "`a` has a reference, not a literal"),
            ("a = upper(\"b\")", "`a` has a call, not a literal"),
            ("a = \"x ${b}\"", "`a` has a template, not a literal"),
            ("a = [1 > 2]", "`a` has an operation, not a literal"),
            ("a = true ? 1 : 2", "`a` has a condition, not a literal"),
            ("b \"c\" {}", "`b` is a block, not a variable"),
        ] {
            assert_eq!(variables(text).unwrap_err(), format!("line 1: {told}"), "{text}");
        }
        assert!(variables("a = ").is_err() && variables("= 1").is_err());
        assert!(variables("a = 1\na = 2").is_err());
        let deep = format!("a = {}{}", "[".repeat(100_000), "]".repeat(100_000));
        assert_eq!(variables(&deep).unwrap_err(), "line 1: values are nested more than 100 levels deep");
    }

    #[test]
    fn brackets_count_only_outside_strings_and_comments() {
        let many = "([{".repeat(200);
        let text =
            format!("a = \"{many}\" # {many}\n/* {many} */\nb = <<EOT\n{many} \" ? !\nEOT\nc = [-1, 1e-3]\n");
        assert_eq!(read(&text), json!({ "a": many, "b": format!("{many} \" ? !\n"), "c": [-1, 0.001] }));
    }

    #[test]
    fn no_expression_overflows_the_parser() {
        for part in
            ["[\"]\",", "[ # ]\n", "-", "!", "\"${", "true ? 1 : ", "1 + ", "1 + (", "1 == ", "<<E\n${"]
        {
            assert!(variables(&format!("a = {}", part.repeat(100_000))).is_err(), "{part}");
        }
    }

    #[test]
    fn each_part_of_a_value_has_its_line() {
        let (_, source) = located("a = 1\r\nb = [\r\n  1,\r\n  {\r\n    \"c\" : 2\r\n  },\r\n]\r\n").unwrap();
        let line = |path| source.key_place(&path).unwrap().line;
        let list = formwork_core_model::Path::of(["b"]);
        assert_eq!([list.clone(), list.index(0), list.index(1).key("c")].map(line), [2, 3, 5]);
    }

    #[test]
    fn files_are_read_below_the_directory_only() {
        let directory = tempfile::tempdir().unwrap();
        let project = directory.path().join("project");
        fs::create_dir(&project).unwrap();
        fs::write(project.join("a b.tfvars"), "x = 1").unwrap();
        fs::write(project.join("a.txt"), "x = 1").unwrap();
        fs::write(directory.path().join("secret.tfvars"), "x = 1").unwrap();
        std::os::unix::fs::symlink("../secret.tfvars", project.join("link.tfvars")).unwrap();
        let reader = TfvarsReader::new(&project);
        let Some(Resource::Bytes(bytes)) = reader.read("tfvars:a%20b.tfvars").unwrap() else {
            panic!("no bytes")
        };
        assert_eq!(&*bytes, br#"{"x":1}"#);
        assert_eq!(reader.read("tfvars:missing.tfvars"), Ok(None));
        assert_eq!(reader.read("tfvars:link.tfvars"), Err(ReadError::OutsideRoot));
        for uri in ["tfvars:a.txt", "tfvars:../secret.tfvars", "tfvars:/etc/x.tfvars", "tfvars:"] {
            assert!(matches!(reader.read(uri), Err(ReadError::InvalidUri(_))), "{uri}");
        }
    }
}
