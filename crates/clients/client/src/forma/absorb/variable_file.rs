//! Edits the text of one variable file, in any of its formats.

use crate::context::Context;
use crate::forma::var_files::declared_name;
use crate::forma::var_formats::{self, Lines, VarFile};
use crate::forma::var_syntax::is_transient;
use crate::{files, variable_text};
use formwork_absorb::{Edit, Obstacle, line_end};
use formwork_core_model::{Amend, Amendment, Json, Path, Segment, SourceFile, as_text};
use formwork_forma::data_as_pkl;
use formwork_formation::data_edits;
use std::ops::Range;

pub(super) struct VariableFile {
    pub(super) source: SourceFile,
    extension: String,
    content: VarFile,
}

impl VariableFile {
    /// `None` if it cannot be edited, as a pipe cannot.
    pub(super) fn read(context: &Context, path: &std::path::Path) -> Option<Self> {
        if is_transient(path) {
            return None;
        }
        let source = SourceFile::new(path.to_str()?, variable_text::read(context, path).ok()?);
        let content = var_formats::read(context, path, Some(&source)).ok()?;
        Some(Self { source, extension: files::extension(path).unwrap_or_default(), content })
    }

    /// The key with which it sets a variable.
    pub(super) fn key_of(&self, name: &str) -> Option<&str> {
        let names = [name.to_owned()];
        self.content.members.keys().map(String::as_str).find(|key| declared_name(key, &names).is_some())
    }

    /// Its values that are strings.
    pub(super) fn texts(&self) -> impl Iterator<Item = &str> {
        self.content.members.values().filter_map(Json::as_str)
    }

    /// The edits that give a variable a `value`, which results from `amendments` whose paths start with its name.
    pub(super) fn edits(
        &self,
        name: &str,
        value: &Json,
        amendments: &[Amendment],
    ) -> Result<Vec<Edit>, Obstacle> {
        let text = &*self.source.text;
        let key = self.key_of(name);
        let (separator, code) = match self.extension.as_str() {
            "yaml" | "yml" if self.content.members.is_empty() && !text.contains('{') => {
                (": ", value.to_string())
            }
            "yaml" | "yml" | "json" => return self.structured_edits(name, value, amendments),
            "tfvars" => (" = ", formwork_hcl::literal_text(value)),
            "pkl" => (" = ", data_as_pkl(value)),
            _ => ("=", env_value(&as_text(value))),
        };
        if let Some(range) = key.and_then(|key| self.range_of(key)) {
            return Ok(vec![Edit::Replace { file: 0, range, text: code }]);
        }
        let start = if text.is_empty() || text.ends_with('\n') { "" } else { "\n" };
        let line = format!("{start}{}{separator}{code}\n", key.unwrap_or(name));
        Ok(vec![Edit::Replace { file: 0, range: text.len()..text.len(), text: line }])
    }

    /// The edits of YAML or JSON: inside the value if the file spells out the changed parts, and otherwise of all of it.
    fn structured_edits(
        &self,
        name: &str,
        value: &Json,
        amendments: &[Amendment],
    ) -> Result<Vec<Edit>, Obstacle> {
        let text = &*self.source.text;
        let Some(key) = self.key_of(name) else {
            return data_edits(text, &[Amendment { path: Path::of([name]), op: Amend::Add(value.clone()) }]);
        };
        let under_key = |amendment: &Amendment| {
            let rest: Path = amendment.path.segments().iter().skip(1).cloned().collect();
            Amendment { path: Path::of([key]).join(&rest), op: amendment.op.clone() }
        };
        data_edits(text, &amendments.iter().map(under_key).collect::<Vec<_>>()).or_else(|_| {
            data_edits(text, &[Amendment { path: Path::of([key]), op: Amend::Replace(value.clone()) }])
        })
    }

    /// The bytes of a key's value. In a file that is read by lines, only those of a literal on the key's line.
    fn range_of(&self, key: &str) -> Option<Range<usize>> {
        let text = &*self.source.text;
        if let Lines::Parsed(map) = &self.content.lines {
            let span = map.root.child(&Segment::Key(key.into()))?.span;
            // The reader of `.tfvars` drops carriage returns.
            let is_counted =
                |at: &usize| self.extension != "tfvars" || !text.as_bytes()[*at..].starts_with(b"\r\n");
            let offset = |counted: u32| (0..text.len()).filter(is_counted).nth(counted as usize);
            return Some(offset(span.start)?..offset(span.end.checked_sub(1)?)? + 1);
        }
        let number = self.content.lines.place("".as_ref(), key, &Path::root())?.line as usize;
        let line: usize = text.split_inclusive('\n').take(number - 1).map(str::len).sum();
        let end = line_end(text, line);
        let written = text[line..end].split_once('=')?.1.trim_start();
        let value = &self.content.members[key];
        let spellings = [data_as_pkl(value), format!("'{}'", as_text(value)), as_text(value)];
        let literal = spellings.into_iter().find(|spelling| written.starts_with(spelling))?;
        Some(end - written.len()..end - written.len() + literal.len())
    }

    /// Its text with all values masked but those of the `public` variables, since an edited line may have others.
    pub(super) fn concealed(&self, public: &[String]) -> SourceFile {
        let mut bytes = self.source.text.as_bytes().to_vec();
        for key in self.content.members.keys().filter(|key| declared_name(key, public).is_none()) {
            let range = self.range_of(key).unwrap_or(0..bytes.len());
            for byte in bytes.get_mut(range).unwrap_or_default() {
                if !byte.is_ascii_whitespace() {
                    *byte = b'*';
                }
            }
        }
        SourceFile::new(self.source.name.clone(), String::from_utf8_lossy(&bytes))
    }
}

/// A value in a `.env` file.
fn env_value(text: &str) -> String {
    if text.chars().all(|letter| letter.is_ascii_alphanumeric() || "-_./:".contains(letter)) {
        text.to_owned()
    } else if text.contains(['\'', '\n']) {
        Json::from(text).to_string()
    } else {
        format!("'{text}'")
    }
}
