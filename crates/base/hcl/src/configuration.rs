//! The blocks of the configuration files in one directory.

use crate::tokens::{self, MAX_TOKENS, TOO_MANY_TOKENS};
use crate::{HclError, json, parse_file};
use hcl::edit::expr::Expression;
use hcl::edit::structure::{Block, BlockLabel, Body};
use hcl::edit::{Decorate as _, Span as _};
use std::collections::BTreeMap;
use std::fs;
use std::path::Path;

/// The largest file, in bytes.
const MAX_BYTES: u64 = 8 << 20;
const TOO_LARGE: &str = "it is larger than 8 MiB";
/// The most configuration files in a directory.
const MAX_FILES: usize = 1_000;
/// The endings of configuration files. OpenTofu skips a `.tf` file if a `.tofu` file has the same name.
const ENDINGS: [(&str, Option<&str>); 4] =
    [(".tf", Some(".tofu")), (".tf.json", Some(".tofu.json")), (".tofu", None), (".tofu.json", None)];

/// The program whose choice of files applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Dialect {
    /// OpenTofu, which reads a `.tofu` file in place of the `.tf` file of the same name.
    OpenTofu,
    /// Terraform, which ignores `.tofu` files.
    Terraform,
}

impl Dialect {
    /// Whether the program counts a file of this name as configuration.
    pub fn knows(self, name: &str) -> bool {
        split(name).is_some_and(|(_, preferred)| self == Self::OpenTofu || preferred.is_some())
    }
}

/// The configuration of one module.
#[derive(Clone, Debug, Default)]
pub struct Configuration {
    /// The top-level blocks, in the order of their files' names. Override files are merged into them.
    pub blocks: Vec<TopLevelBlock>,
}

/// A top-level block, with its file and line.
#[derive(Clone, Debug)]
pub struct TopLevelBlock {
    /// The name of its file.
    pub file: String,
    /// Its first line, counted from 1; 0 in a JSON file.
    pub line: usize,
    /// The block. In a JSON file every member is an attribute, and its strings are not read as templates.
    pub block: Block,
    /// The offsets of the line ends inside it.
    line_ends: Vec<usize>,
}

impl TopLevelBlock {
    /// Its keyword, such as `resource`.
    pub fn kind(&self) -> &str {
        self.block.ident.as_str()
    }

    /// One of its labels.
    pub fn label(&self, index: usize) -> Option<&str> {
        self.block.labels.get(index).map(BlockLabel::as_str)
    }

    /// The expression of an argument.
    pub fn attribute(&self, name: &str) -> Option<&Expression> {
        self.block.body.get_attribute(name).map(|attribute| &attribute.value)
    }

    /// The line of an offset; its first line if the offset is not inside it.
    pub fn line_at(&self, offset: usize) -> usize {
        let is_inside = self.block.span().is_some_and(|span| span.contains(&offset));
        self.line + if is_inside { self.line_ends.partition_point(|end| *end < offset) } else { 0 }
    }

    /// Whether it comes from a JSON file.
    pub fn is_json(&self) -> bool {
        self.line == 0
    }

    /// An error at this block.
    pub fn error(&self, reason: impl Into<String>) -> HclError {
        let line = Some(self.line).filter(|line| *line > 0);
        HclError { file: self.file.clone(), line, reason: reason.into() }
    }

    /// Whether `other` has the same keyword, labels and provider alias. A block without labels matches none.
    fn is_overridden_by(&self, other: &Self) -> bool {
        let identity = |block: &Self| {
            let alias = if block.kind() == "provider" {
                block.attribute("alias").and_then(Expression::as_str)
            } else {
                None
            };
            [Some(block.kind()), block.label(0), block.label(1), alias].map(|part| part.map(str::to_owned))
        };
        !self.block.labels.is_empty() && identity(self) == identity(other)
    }
}

impl Configuration {
    /// Reads the configuration files of a directory, but not those of its subdirectories.
    ///
    /// # Errors
    /// A file cannot be read, is too large or is not well formed.
    pub fn read(directory: &Path) -> Result<Self, HclError> {
        Self::read_as(directory, Dialect::OpenTofu)
    }

    /// Reads the files that one of the programs would.
    ///
    /// # Errors
    /// As for [`Self::read`].
    pub fn read_as(directory: &Path, dialect: Dialect) -> Result<Self, HclError> {
        let failed = |file: &str, reason: String| HclError { file: file.to_owned(), line: None, reason };
        let unlisted = |reason: String| failed(&directory.display().to_string(), reason);
        let mut files = BTreeMap::new();
        for entry in fs::read_dir(directory).map_err(|error| unlisted(error.to_string()))? {
            let entry = entry.map_err(|error| unlisted(error.to_string()))?;
            let name = entry.file_name().to_string_lossy().into_owned();
            if !dialect.knows(&name) {
                continue;
            }
            let found = fs::metadata(entry.path()).map_err(|error| failed(&name, error.to_string()))?;
            if found.len() > MAX_BYTES {
                return Err(failed(&name, TOO_LARGE.to_owned()));
            } else if files.len() == MAX_FILES {
                return Err(unlisted(format!("it has more than {MAX_FILES} configuration files")));
            } else if found.is_file() {
                let text =
                    fs::read_to_string(entry.path()).map_err(|error| failed(&name, error.to_string()))?;
                files.insert(name, text);
            }
        }
        Self::parse(&files)
    }

    /// Whether a file of this name is part of a configuration.
    pub fn is_file(name: &str) -> bool {
        split(name).is_some()
    }

    /// Parses the texts of files, by their names.
    ///
    /// # Errors
    /// A file is not well formed, or the files are too large.
    pub fn parse(files: &BTreeMap<String, String>) -> Result<Self, HclError> {
        let mut this = Self::default();
        let mut overrides = Vec::new();
        let mut token_count = 0;
        for (name, text) in files {
            let Some((stem, preferred)) = split(name) else { continue };
            if preferred.is_some_and(|ending| files.contains_key(&format!("{stem}{ending}"))) {
                continue;
            }
            token_count += tokens::count(text);
            if token_count > MAX_TOKENS {
                let reason = format!(
                    "{TOO_MANY_TOKENS}, counting the files before it. Move large data to a file that `jsondecode(file(…))` reads"
                );
                return Err(HclError { file: name.clone(), line: None, reason });
            }
            let is_override = stem == "override" || stem.ends_with("_override");
            let list = if is_override { &mut overrides } else { &mut this.blocks };
            list.extend(blocks(name, text)?);
        }
        for declared in overrides {
            this.apply_override(declared);
        }
        Ok(this)
    }

    /// The blocks with this keyword.
    pub fn of_kind<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a TopLevelBlock> {
        self.blocks.iter().filter(move |declared| declared.kind() == kind)
    }

    /// Merges a block of an override file into the block that it overrides, or else adds it.
    fn apply_override(&mut self, over: TopLevelBlock) {
        if let Some(base) = self.blocks.iter_mut().find(|base| base.is_overridden_by(&over)) {
            merge(&mut base.block.body, &over.block.body);
            return;
        }
        // Locals are overridden one by one, whichever block declares them.
        if over.kind() == "locals" {
            for base in self.blocks.iter_mut().filter(|base| base.kind() == "locals") {
                for local in over.block.body.attributes() {
                    base.block.body.remove_attribute(local.key.as_str());
                }
            }
        }
        self.blocks.push(over);
    }
}

/// A configuration file's name without its ending, and the ending of a file that would take its place.
fn split(name: &str) -> Option<(&str, Option<&'static str>)> {
    if name.starts_with('.') {
        return None;
    }
    ENDINGS.iter().find_map(|(ending, preferred)| Some((name.strip_suffix(ending)?, *preferred)))
}

/// Merges an overriding body into `base`. Arguments replace those of the same name, and blocks replace all of the same
/// kind. Only `lifecycle` is merged recursively.
fn merge(base: &mut Body, over: &Body) {
    for attribute in over.attributes() {
        base.remove_attribute(attribute.key.as_str());
        base.push(attribute.clone());
    }
    let mut added = Vec::new();
    for block in over.blocks() {
        let replaced = base.remove_blocks(block.ident.as_str()).pop();
        added.push(match replaced {
            Some(mut lifecycle) if block.has_ident("lifecycle") => {
                merge(&mut lifecycle.body, &block.body);
                lifecycle
            }
            _ => block.clone(),
        });
    }
    for block in added {
        base.push(block);
    }
}

/// Parses the top-level blocks of one file.
fn blocks(file: &str, text: &str) -> Result<Vec<TopLevelBlock>, HclError> {
    let failed = |line, reason: String| HclError { file: file.to_owned(), line, reason };
    if text.len() as u64 > MAX_BYTES {
        return Err(failed(None, TOO_LARGE.to_owned()));
    }
    let source = text.trim_start_matches('\u{feff}');
    let text = source.replace("\r\n", "\n");
    let declared = |line, block: Block| {
        let span = block.span().unwrap_or_default();
        let own = text.get(span.clone()).unwrap_or_default();
        let line_ends = own.match_indices('\n').map(|(offset, _)| span.start + offset).collect();
        TopLevelBlock { file: file.to_owned(), line, block, line_ends }
    };
    if Path::new(file).extension().is_some_and(|extension| extension == "json") {
        let blocks = json::blocks(&text).map_err(|reason| failed(None, reason))?;
        return Ok(blocks.into_iter().map(|block| declared(0, block)).collect());
    }
    let body = parse_file(source).map_err(|error| {
        let before = text.bytes().take(error.location().offset());
        failed(Some(before.filter(|byte| *byte == b'\n').count() + 1), error.message().to_owned())
    })?;
    let last_comments = body.decor().suffix().map_or("", |space| &**space).to_owned();
    let mut found = Vec::new();
    let mut line = 1;
    let mut counted = 0;
    for structure in body {
        let start = structure.span().map_or(counted, |span| span.start);
        line += text.get(counted..start).unwrap_or_default().matches('\n').count();
        counted = start;
        let stray = |_| failed(Some(line), "an argument must be inside a block".to_owned());
        found.push(declared(line, structure.into_block().map_err(stray)?));
    }
    // The comments at the end of a file belong to no block, and would be lost with its body.
    if let Some(last) = found.last_mut()
        && !last_comments.trim().is_empty()
    {
        let own = last.block.decor().suffix().map_or("", |space| &**space);
        let suffix = format!("{own}\n{}", last_comments.trim_end());
        last.block.decor_mut().set_suffix(suffix);
    }
    Ok(found)
}
