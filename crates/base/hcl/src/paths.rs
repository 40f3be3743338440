//! Finds the strings of a configuration that may name files.

use crate::Configuration;
use hcl::edit::expr::Expression;
use hcl::edit::structure::{Attribute, Block};
use hcl::edit::template::{Element, Template};
use hcl::edit::visit::{Visit, visit_attr, visit_block, visit_expr};
use std::collections::BTreeSet;
use std::path::{Component, Path, PathBuf};

const MODULE: &str = "${path.module}";
/// The blocks whose strings name no file that is read.
const WITHOUT_FILES: [&str; 4] = ["terraform", "import", "moved", "removed"];
/// The resources that write their `filename`.
const WRITERS: [&str; 2] = ["local_file", "local_sensitive_file"];

/// A relative path that a configuration may read.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct NamedPath {
    /// Whether it starts at `path.module`, and not at the root module.
    pub is_in_module: bool,
    /// The part of it that is written out.
    pub start: String,
    /// Whether a pattern or a calculated part follows.
    pub is_partial: bool,
}

impl NamedPath {
    /// Reads a string in which `*` stands for a calculated part; `None` if it cannot be a relative path.
    pub fn parse(text: &str) -> Option<Self> {
        let is_in_module = text.starts_with(MODULE);
        let mut anchors = [MODULE, "${path.root}", "${path.cwd}"].into_iter();
        let anchored = anchors.find_map(|anchor| text.strip_prefix(anchor)).map(|rest| format!("./{rest}"));
        let text = anchored.as_deref().unwrap_or(text);
        let (start, rest) = text.split_at(text.find(['*', '?', '[', '{', '$']).unwrap_or(text.len()));
        let is_partial = !rest.is_empty();
        // A lone dot is a separator, and `app-*` is a name.
        let is_other = matches!(start, "" | "." | "..") || is_partial && !start.contains('/');
        if is_other || start.starts_with('/') || start.contains('\n') {
            return None;
        }
        Some(Self { is_in_module, start: start.to_owned(), is_partial })
    }
}

impl Configuration {
    /// The paths that it may read. Where the code does not tell, as for a script, that is its whole directory.
    pub fn named_paths(&self) -> BTreeSet<NamedPath> {
        let mut search = Search::default();
        for declared in self.blocks.iter().filter(|declared| !WITHOUT_FILES.contains(&declared.kind())) {
            search.skipped = match (declared.kind(), declared.label(0)) {
                ("module", _) => "source",
                ("resource", Some(kind)) if WRITERS.contains(&kind) => "filename",
                (_, Some("archive_file")) => "output_path",
                _ => "description",
            };
            if declared.is_json() || declared.kind() == "data" && declared.label(0) == Some("external") {
                search.add(MODULE);
            }
            search.visit_block(&declared.block);
        }
        search.found
    }
}

#[derive(Default)]
struct Search {
    found: BTreeSet<NamedPath>,
    /// The argument of the current block that names no file to read.
    skipped: &'static str,
}

impl Search {
    /// Adds a string, and the paths among its words, since it may be a command.
    fn add(&mut self, text: &str) {
        let words = text.split([' ', '\n', '"', '\'', '=']).filter(|word| word.contains('/'));
        self.found.extend(words.chain([text]).filter_map(NamedPath::parse));
    }

    /// The text of an expression, with `*` for each calculated part. Those parts are searched too.
    fn pattern(&mut self, expression: &Expression) -> String {
        match expression {
            Expression::String(text) => text.value().clone(),
            Expression::StringTemplate(template) => self.template(template),
            Expression::HeredocTemplate(heredoc) => self.template(&heredoc.template),
            Expression::Traversal(traversal)
                if traversal.expr.as_variable().is_some_and(|name| name.as_str() == "path") =>
            {
                format!("${{{}}}", expression.to_string().trim())
            }
            _ => {
                if let Some(path) = path_argument(expression) {
                    let text = self.pattern(path);
                    self.add(&if text.starts_with(['$', '/']) { text } else { format!("./{text}") });
                    let others =
                        expression.as_func_call().into_iter().flat_map(|call| call.args.iter().skip(1));
                    for argument in others {
                        self.visit_expr(argument);
                    }
                } else {
                    visit_expr(self, expression);
                }
                "*".to_owned()
            }
        }
    }

    fn template(&mut self, template: &Template) -> String {
        let mut text = String::new();
        for element in template {
            match element {
                Element::Literal(part) => text.push_str(part.value()),
                Element::Interpolation(part) => text.push_str(&self.pattern(&part.expr)),
                Element::Directive(_) => {
                    self.visit_element(element);
                    text.push('*');
                }
            }
        }
        text
    }
}

/// The first argument of a call of a function that reads files.
fn path_argument(expression: &Expression) -> Option<&Expression> {
    let call = expression.as_func_call()?;
    let name = call.name.name.as_str();
    call.args.iter().next().filter(|_| name.starts_with("file") || name == "templatefile")
}

impl Visit for Search {
    fn visit_block(&mut self, block: &Block) {
        if block.has_ident("provisioner") {
            self.add(MODULE);
        }
        visit_block(self, block);
    }

    fn visit_attr(&mut self, attribute: &Attribute) {
        if !attribute.has_key(self.skipped) {
            visit_attr(self, attribute);
        }
    }

    fn visit_expr(&mut self, expression: &Expression) {
        let text = self.pattern(expression);
        self.add(&text);
    }
}

/// An absolute path without `.` and `..`.
pub fn lexical(path: &Path) -> PathBuf {
    let mut plain = PathBuf::new();
    for part in path.components() {
        if part == Component::ParentDir {
            plain.pop();
        } else {
            plain.push(part);
        }
    }
    plain
}
