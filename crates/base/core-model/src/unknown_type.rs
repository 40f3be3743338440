//! The error for a type that does not exist.

use crate::{Diagnostic, ErrorCode, Path, Suggest, TypeName};

/// Why there is no type of a name. Types of plugins have the plugin's namespace before `::`.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum UnknownType<'a> {
    /// No plugin serves its namespace.
    NoPlugin(&'a str),
    /// Its namespace is served, and these are the types in it.
    NotServed(Vec<&'a str>),
    /// It is not a plugin's, and these are the types.
    Unsupported(Vec<&'a str>),
}

impl<'a> UnknownType<'a> {
    /// Classifies a `name` that is missing from the known `names`.
    pub fn new(name: &'a TypeName, names: &'a [TypeName]) -> Self {
        let namespace = |name: &'a TypeName| name.as_str().split_once("::").map(|(namespace, _)| namespace);
        let Some(own) = namespace(name) else {
            return Self::Unsupported(names.iter().map(TypeName::as_str).collect());
        };
        let beside: Vec<&str> =
            names.iter().filter(|known| namespace(known) == Some(own)).map(TypeName::as_str).collect();
        if beside.is_empty() { Self::NoPlugin(own) } else { Self::NotServed(beside) }
    }

    /// Builds the error to report at `path`, with a suggestion if a known name is similar.
    pub fn told(&self, name: &TypeName, path: Path, suggest: &mut Suggest) -> Diagnostic {
        let (message, known) = match self {
            Self::NoPlugin(namespace) => {
                let message = format!("No plugin for `{namespace}` is installed, so there is no `{name}`");
                let error = Diagnostic::error(ErrorCode::UnknownType, path, message);
                return error
                    .hint("`formwork plugin list` shows what is installed, and what is wrong with it");
            }
            Self::NotServed(known) => (format!("The plugin has no type `{name}`"), known),
            Self::Unsupported(known) => (format!("Unsupported resource type: {name}"), known),
        };
        let mut error = Diagnostic::error(ErrorCode::UnknownType, path, message)
            .note(format!("supported: {}", known.join(", ")));
        error.hint = suggest.hint(name.as_str(), known.iter().copied());
        error
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_type_is_missed_with_its_plugin_or_in_it() {
        let names = ["agent", "LOCAL::FS::File", "LOCAL::FS::Directory"].map(TypeName::from);
        let told = |name: &str| {
            let name = TypeName::from(name);
            let error = UnknownType::new(&name, &names).told(&name, Path::root(), &mut Suggest::default());
            (error.message, error.hint.unwrap_or_default())
        };
        assert_eq!(
            told("AWS::S3::Bucket").0,
            "No plugin for `AWS` is installed, so there is no `AWS::S3::Bucket`"
        );
        let (message, hint) = told("LOCAL::FS::Fiel");
        assert_eq!(message, "The plugin has no type `LOCAL::FS::Fiel`");
        assert_eq!(hint, "did you mean `LOCAL::FS::File`?");
        assert_eq!(
            told("agnet"),
            ("Unsupported resource type: agnet".to_owned(), "did you mean `agent`?".to_owned())
        );
    }
}
