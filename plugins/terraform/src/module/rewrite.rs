//! Edits the copy of a module's configuration that the program reads. Nothing here does I/O.
//!
//! The program must run in its root module's directory, which is a temporary one. Its provisioners and functions would start
//! relative paths there, and providers start them in the working directory. So each such path is prefixed with `path.cwd`.
//!
//! `plantimestamp()` reads [`PLAN_TIME`] instead of the clock, so that a plan can be made again.

use super::outside::FILE_FUNCTIONS;
use super::tokens::{Token, TokenKind, scan, siblings, statements};
use std::ops::Range;

/// The file in a workspace with the result of `plantimestamp()`.
pub(super) const PLAN_TIME: &str = ".terraform/plan-time";
/// The file in a workspace with the value of `path.cwd`, for code that gives the name `path` to a variable of its own.
pub(super) const WORKING_DIRECTORY: &str = ".terraform/working-directory";
/// The end of a call of `replace` that prefixes a relative path. It evaluates the path once, and keeps it sensitive or unknown.
const PREFIXING: &str = r#", "/^[^\\/~]/", "${replace(path.cwd, "$", "$$")}/$0")"#;
/// The deepest of the directories in a workspace that stand for the working directory and its ancestors, each by a link [`HERE`].
pub(super) const LADDER: &str = ".terraform/ladder/d/d/d/d/d/d/d/d";
pub(super) const HERE: &str = "here";
/// The blocks in which a program may not refer to `path.cwd`.
const RESTRICTED_BLOCKS: [&str; 2] = ["terraform", "variable"];

/// The text of a file after its edits.
pub(super) struct Rewritten {
    pub(super) text: String,
    /// The numbers of the lines that begin after an added line end.
    added_lines: Vec<u64>,
}

struct Edit {
    span: Range<usize>,
    text: String,
}

struct Editor<'t> {
    text: &'t str,
    tokens: Vec<Token>,
    edits: Vec<Edit>,
}

impl Rewritten {
    /// The edited form of a file; `None` if it needs no edit.
    pub(super) fn from_text(name: &str, text: &str) -> Option<Self> {
        let is_json = std::path::Path::new(name).extension().is_some_and(|ending| ending == "json");
        let mut edits = if is_json { edits_of_json(text) } else { Editor::edits_of(text) };
        if edits.is_empty() {
            return None;
        }
        edits.sort_by_key(|edit| (edit.span.start, edit.span.end));
        let mut rewritten = Self { text: String::new(), added_lines: Vec::new() };
        let mut copied = 0;
        let mut line = 1;
        for edit in edits {
            let kept = text.get(copied..edit.span.start)?;
            line += kept.matches('\n').count() as u64;
            for _ in edit.text.matches('\n') {
                line += 1;
                rewritten.added_lines.push(line);
            }
            rewritten.text.push_str(kept);
            rewritten.text.push_str(&edit.text);
            copied = edit.span.end;
        }
        rewritten.text.push_str(text.get(copied..)?);
        Some(rewritten)
    }

    /// The number that a line has in the module's own file.
    pub(super) fn original_line(&self, line: u64) -> u64 {
        line - self.added_lines.iter().filter(|added| **added <= line).count() as u64
    }
}

/// The form of [`PREFIXING`] for `fileset`, whose path is part of its pattern. A working directory with a wildcard in its name
/// would match nothing, so it is reached through the [`LADDER`]. The program resolves `..` before it follows a link.
fn prefixing_of_pattern() -> String {
    let relative = r#""/^((?:[.][.]?(?:/|$))*)([^\\/~].*|)$/""#;
    let has_wildcard = r#"can(regex("[[{*?\\\\]", path.cwd))"#;
    let direct = r#""${replace(path.cwd, "$", "$$")}/$0""#;
    format!(", {relative}, {has_wildcard} ? \"{LADDER}/$1/{HERE}/$2\" : {direct})")
}

/// The edits for a file in the JSON syntax: a `working_dir` for each `local-exec`, unless the file has one anywhere and
/// it could be set twice.
fn edits_of_json(text: &str) -> Vec<Edit> {
    const LABEL: &str = "\"local-exec\"";
    if text.contains("working_dir") || !text.contains("\"provisioner\"") {
        return Vec::new();
    }
    let edit = |(at, _): (usize, &str)| {
        let value = text[at + LABEL.len()..].trim_start().strip_prefix(':')?;
        let start = text.len() - value.trim_start().strip_prefix('{')?.len();
        Some(Edit { span: start..start, text: r#""working_dir": "${path.cwd}","#.to_owned() })
    };
    text.match_indices(LABEL).filter_map(edit).collect()
}

impl<'t> Editor<'t> {
    /// The edits for a file in the native syntax, in all top-level blocks but the [`RESTRICTED_BLOCKS`].
    fn edits_of(text: &'t str) -> Vec<Edit> {
        let mut editor = Self { text, tokens: scan(text), edits: Vec::new() };
        let mut keyword = None;
        for index in siblings(&editor.tokens, 0) {
            let last = editor.tokens[index].last;
            match editor.tokens[index].kind {
                TokenKind::Word if keyword.is_none() => keyword = Some(editor.source(index)),
                TokenKind::LineEnd => keyword = None,
                TokenKind::Open if !keyword.is_some_and(|keyword| RESTRICTED_BLOCKS.contains(&keyword)) => {
                    for inner in index..last {
                        editor.edit_at(inner);
                    }
                }
                _ => {}
            }
        }
        if (1..editor.tokens.len()).any(|index| editor.binds_path(index)) {
            let directory = format!("file(\"{WORKING_DIRECTORY}\")");
            for edit in &mut editor.edits {
                edit.text = edit.text.replace("path.cwd", &directory);
            }
        }
        editor.edits
    }

    /// Whether a token after the first may name the variable of a `for` or of a `dynamic` block `path`.
    fn binds_path(&self, index: usize) -> bool {
        self.source(index).trim_matches('"') == "path"
            && matches!(self.source(index - 1), "for" | "," | "dynamic" | "=" | "\n")
            && !matches!(self.source(index + 1), "." | "=")
    }

    /// The text of a token, up to the one that closes it.
    fn source(&self, index: usize) -> &'t str {
        let text = self.text;
        let span = self.tokens.get(index).map(|token| token.span.start..self.tokens[token.last].span.end);
        span.and_then(|span| text.get(span)).unwrap_or_default()
    }

    fn insert(&mut self, at: usize, text: &str) {
        self.edits.push(Edit { span: at..at, text: text.to_owned() });
    }

    /// Puts an expression, given as its sibling tokens, between two texts.
    fn wrap(&mut self, expression: &[usize], before: &str, after: &str) {
        let (Some(&first), Some(&last)) = (expression.first(), expression.last()) else { return };
        // Nothing may follow the end of a heredoc on its line, or the dots that expand a list.
        if self.source(last).starts_with(['<', '.']) {
            return;
        }
        self.insert(self.tokens[first].span.start, before);
        self.insert(self.tokens[self.tokens[last].last].span.end, after);
    }

    /// The expressions between the commas of a bracket.
    fn items(&self, bracket: usize) -> Vec<Vec<usize>> {
        let mut inside = siblings(&self.tokens, bracket + 1);
        inside.retain(|index| self.tokens[*index].kind != TokenKind::LineEnd);
        inside.split(|index| self.source(*index) == ",").map(<[usize]>::to_vec).collect()
    }

    /// Edits the function call or provisioner that begins at a token, if one does.
    fn edit_at(&mut self, index: usize) {
        if self.tokens[index].kind != TokenKind::Word {
            return;
        }
        if self.source(index + 1).starts_with('(') {
            self.edit_call(index);
        } else if self.source(index) == "provisioner" {
            self.edit_provisioner(index);
        }
    }

    /// Edits a call of `plantimestamp`, or of a function that takes a path.
    fn edit_call(&mut self, index: usize) {
        let name = self.source(index);
        let before = &self.text[..self.tokens[index].span.start];
        // Leave providers' functions alone, even those with the name of a built-in one.
        if before.ends_with("::") && !before.ends_with("core::") {
            return;
        }
        if name == "plantimestamp" {
            let start = before.len();
            let end = self.tokens[self.tokens[index + 1].last].span.end;
            self.edits.push(Edit { span: start..end, text: format!("file(\"{PLAN_TIME}\")") });
        } else if name == "abspath" || name == "fileset" || FILE_FUNCTIONS.contains(&name) {
            let path = self.items(index + 1).swap_remove(0);
            let prefixing = if name == "fileset" { prefixing_of_pattern() } else { PREFIXING.to_owned() };
            self.wrap(&path, "replace(", &prefixing);
        }
    }

    /// Prefixes the local paths of a provisioner, and gives a `local-exec` a working directory.
    fn edit_provisioner(&mut self, index: usize) {
        let kind = self.source(index + 1).trim_matches('"');
        let Some(body) = self.tokens.get(index + 1).map(|label| label.last + 1) else { return };
        if !matches!(kind, "local-exec" | "remote-exec" | "file") || !self.source(body).starts_with('{') {
            return;
        }
        let mut has_directory = false;
        for line in statements(&self.tokens, body + 1) {
            let [name, _equals, value @ ..] = line.as_slice() else { continue };
            match (kind, self.source(*name), value) {
                ("local-exec", "working_dir", _) => {
                    has_directory = true;
                    self.wrap(value, "replace(coalesce(", &format!(", \".\"){PREFIXING}"));
                }
                // These may be null.
                ("file", "source", _) | ("remote-exec", "script", _) => {
                    self.wrap(
                        value,
                        "one([for given in compact([",
                        &format!("]) : replace(given{PREFIXING}])"),
                    );
                }
                ("remote-exec", "scripts", _) => {
                    let after = format!(", []) : replace(given{PREFIXING}]");
                    self.wrap(value, "[for given in coalesce(", &after);
                }
                _ => {}
            }
        }
        if kind == "local-exec" && !has_directory {
            // A block on one line can have only one argument.
            self.insert(self.tokens[body].span.end, "\nworking_dir = path.cwd\n");
            self.insert(self.tokens[self.tokens[body].last].span.start, "\n");
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The edited text, with `…` for the prefixing.
    fn edited(text: &str) -> Option<String> {
        Rewritten::from_text("main.tf", text).map(|rewritten| rewritten.text.replace(PREFIXING, "…"))
    }

    #[test]
    fn the_path_of_each_call_is_prefixed() {
        for (given, expected) in [
            (r#"file("a")"#, r#"file(replace("a"…)"#),
            (r#"templatefile(join("/", [a, b]), {})"#, r#"templatefile(replace(join("/", [a, b])…, {})"#),
            ("c ? d : filemd5(\n  a # b)\n)", "c ? d : filemd5(\n  replace(a… # b)\n)"),
            (r#""\" ${file(abspath(a))}""#, r#""\" ${file(replace(abspath(replace(a…)…)}""#),
            ("<<-E\n  \" ${file(a)}\n  E\n", "<<-E\n  \" ${file(replace(a…)}\n  E\n"),
            ("plantimestamp()", r#"file(".terraform/plan-time")"#),
        ] {
            assert_eq!(
                edited(&format!("locals {{ a = {given} }}")),
                Some(format!("locals {{ a = {expected} }}"))
            );
        }
    }

    #[test]
    fn a_variable_named_path_does_not_hide_the_working_directory() {
        for body in [
            "a = [for path in b : file(path)]",
            "a = { for key, path in b : key => fileset(path, c) }",
            r#"a = "%{ for path in b }${file(path)}%{ endfor }""#,
            r#"dynamic "path" { content { a = file(path.value) } }"#,
            "dynamic b {\n iterator = path\n content { a = file(path.value) } }",
        ] {
            let text = edited(&format!("resource a b {{ {body} }}")).expect("it is edited");
            assert!(text.contains(WORKING_DIRECTORY) && !text.contains("path.cwd"), "{text}");
        }
    }

    #[test]
    fn text_that_only_looks_like_a_call_stays() {
        for text in [
            r#"locals { a = "file(a) $${file(a)}" } # file(a)"#,
            "locals {\n  /* file(a) */\n  a = <<E\nfile(a)\nE\n}",
            "locals { a = [profile(a), provider::b::file(a), file(list...)] }",
            "variable \"a\" {\n  validation { condition = fileexists(var.a) }\n}",
            "locals { a = file(\"é\\",
        ] {
            assert_eq!(edited(text), None, "{text}");
        }
    }

    #[test]
    fn a_command_starts_in_the_working_directory_and_keeps_its_line() {
        let text = "resource a b {\n  provisioner \"local-exec\" { command = c }\n  d = e\n}";
        let rewritten = Rewritten::from_text("main.tf", text).expect("it is edited");
        assert!(rewritten.text.contains("{\nworking_dir = path.cwd\n command = c \n}"), "{}", rewritten.text);
        assert_eq!([1, 2, 4, 6].map(|line| rewritten.original_line(line)), [1, 2, 2, 3]);

        let own = edited("resource a b {\n  provisioner \"local-exec\" {\n    working_dir = d\n  }\n}");
        assert!(own.is_some_and(|text| text.contains("working_dir = replace(coalesce(d, \".\")…\n")));
        let json =
            Rewritten::from_text("main.tf.json", r#"{"provisioner": {"local-exec": {"command": "c"}}}"#);
        assert!(json.is_some_and(|json| json.text.contains(r#"{"working_dir": "${path.cwd}","command""#)));
    }
}
