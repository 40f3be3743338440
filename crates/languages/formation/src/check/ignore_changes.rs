//! Checks a resource's `ignore_changes`.

use super::Checker;
use crate::check::properties::TypeInfo;
use crate::item::Item;
use formwork_core_model::{Diagnostic, ErrorCode, Kind, Lifecycle, Path, PathPattern, Selector, TARGET_TYPE};

impl Checker<'_> {
    /// The paths that the resource at `path` ignores.
    pub(super) fn ignore_changes(
        &mut self,
        declared: Option<Item<'_>>,
        metadata: Option<Item<'_>>,
        path: &Path,
        info: Option<&TypeInfo>,
    ) -> Vec<PathPattern> {
        let (Some(declared), Some(info)) = (declared, info) else { return Vec::new() };
        let path = path.key("ignore_changes");
        let message = match declared.value.as_array() {
            None => "`ignore_changes` must be an array of paths",
            Some(_) if info.schema.type_name.as_str() == TARGET_TYPE => {
                "A target cannot have `ignore_changes`"
            }
            // The paths are stored beside the members of the metadata.
            Some(_) if metadata.is_some_and(|item| !item.value.is_object()) => {
                "A resource with `ignore_changes` must have an object as its `metadata`"
            }
            Some(_) => {
                let patterns = declared
                    .elements()
                    .filter_map(|(index, entry)| self.ignored_path(entry, path.index(index), info));
                return patterns.collect();
            }
        };
        self.error(declared.span(), ErrorCode::InvalidValue, path, message);
        Vec::new()
    }

    /// Parses one entry, and checks its first step against the type's schema. Returns `None` after reporting an error.
    fn ignored_path(&mut self, entry: Item<'_>, path: Path, info: &TypeInfo) -> Option<PathPattern> {
        let Some(text) = entry.value.as_str() else {
            let message = "Each ignore_changes entry must be a string";
            self.error(entry.span(), ErrorCode::WrongType, path, message);
            return None;
        };
        let schema = &info.schema;
        let is_all = text == PathPattern::ALL && schema.property(text).is_none();
        let parsed = if is_all { Ok(PathPattern::default()) } else { text.parse::<PathPattern>() };
        let (problem, hint) = match parsed.as_ref().map(PathPattern::selectors) {
            Err(problem) => (problem.to_string(), None),
            // Such a provider checks the paths against its own schema, which has more attributes.
            Ok(_) if Lifecycle::is_left_to_provider(&*info.rules) => return parsed.ok(),
            Ok([] | [Selector::Each, ..]) => return parsed.ok(),
            Ok([Selector::Index(_), ..]) => ("has an index where a name is expected".to_owned(), None),
            Ok([Selector::Name(name) | Selector::Key(name), rest @ ..]) => match schema.property(name) {
                Some(property)
                    if rest.is_empty() || matches!(property.kind, Kind::Array | Kind::Object | Kind::Any) =>
                {
                    return parsed.ok();
                }
                Some(_) => (format!("leads into `{name}`, which has no parts"), None),
                None => (
                    format!("names `{name}`, which `{}` does not have", schema.type_name),
                    self.suggest.hint(name, schema.names()),
                ),
            },
        };
        let message = format!("The path `{text}` in `ignore_changes` {problem}");
        let mut error = Diagnostic::error(ErrorCode::UnknownProperty, path, message);
        error.hint = hint;
        self.report.push(entry.span(), error);
        None
    }
}
