//! The properties of a Terraform module's call that the core reads.

use crate::group::is_module_call;
use crate::{Json, Path, Segment, Stored, StoredLeaf, Tree, TypeName};

/// The property that names the call's code.
const CHECKSUM: &str = "checksum";
/// The property that only the call of a root module has.
const WORKSPACE: &str = "workspace";
/// The property with the resources that have `prevent_destroy`.
const PROTECTED: &str = "protectedInModule";
/// The properties with a root module's variables.
const ROOT_VARIABLES: [&str; 3] = ["variableFiles", "environmentInputs", "secretEnvironmentInputs"];

/// The property with the names of a root module's ephemeral variables that have a value.
pub const EPHEMERAL_INPUTS: &str = "ephemeralInputs";
/// The property with the outputs that a root module gets in place of imported states, by the labels of their stacks.
pub const LINKED_STATES: &str = "linkedStates";
/// The property that the plugin reports for a call whose last run was limited to some objects.
pub const PARTLY_APPLIED: &str = "partlyApplied";

/// The declared, planned, stored or reported properties of a [call](is_module_call).
#[derive(Debug)]
pub struct CallView<'a, L>(&'a Tree<L>);

impl<'a, L: Clone> CallView<'a, L> {
    /// A view of these properties.
    pub fn new(properties: &'a Tree<L>) -> Self {
        Self(properties)
    }

    /// The checksum of its code, if that is a plain string.
    pub fn checksum(&self) -> Option<&'a str> {
        self.plain(CHECKSUM)?.as_str()
    }

    /// Whether it calls a root module.
    pub fn is_root(&self) -> bool {
        self.has(WORKSPACE)
    }

    /// The addresses, without keys, of the module's resources that have `prevent_destroy`.
    pub fn protected_resources(&self) -> Vec<&'a str> {
        let listed = self.plain(PROTECTED).and_then(Json::as_array);
        listed.into_iter().flatten().filter_map(Json::as_str).collect()
    }

    /// The names of its ephemeral variables that have a value. The values are in no property.
    pub fn ephemeral_inputs(&self) -> Vec<&'a str> {
        let listed = self.plain(EPHEMERAL_INPUTS).and_then(Json::as_array);
        listed.into_iter().flatten().filter_map(Json::as_str).collect()
    }

    /// Its `source`, if that is a plain string.
    pub fn source(&self) -> Option<&'a str> {
        self.plain("source")?.as_str()
    }

    /// The workspace of a root module, if that is a plain string.
    pub fn workspace(&self) -> Option<&'a str> {
        self.plain(WORKSPACE)?.as_str()
    }

    /// Whether its last run was limited to some objects. Only the properties that its plugin reports say so.
    pub fn is_partly_applied(&self) -> bool {
        self.has(PARTLY_APPLIED)
    }

    fn has(&self, name: &str) -> bool {
        self.0.at(&Path::of([name])).is_some()
    }

    fn plain(&self, name: &str) -> Option<&'a Json> {
        match self.0 {
            Tree::Plain(properties) => properties.get(name),
            Tree::Object(properties) => properties.get(name)?.as_plain(),
            Tree::Leaf(_) | Tree::Array(_) => None,
        }
    }
}

impl CallView<'_, StoredLeaf> {
    /// The checksum that was sent, even if it came from a reference.
    pub fn sent_checksum(&self) -> Option<String> {
        self.sent_text(CHECKSUM)
    }

    /// The workspace that was sent for a root module, even if it came from a reference.
    pub fn sent_workspace(&self) -> Option<String> {
        self.sent_text(WORKSPACE)
    }

    fn sent_text(&self, name: &str) -> Option<String> {
        match self.0.at(&Path::of([name]))? {
            Stored::Plain(sent) | Stored::Leaf(StoredLeaf::Resolved { sent, .. }) => {
                sent.as_str().map(str::to_owned)
            }
            _ => None,
        }
    }
}

/// Whether a resource with this type and these properties is a root module.
pub fn is_root<L: Clone>(type_name: &TypeName, properties: &Tree<L>) -> bool {
    is_module_call(type_name) && CallView::new(properties).is_root()
}

/// Whether a path in a call's properties lies in a root module's variables. Those are stored as secrets, whatever they contain.
pub fn is_root_variable(path: &Path) -> bool {
    matches!(path.segments().first(), Some(Segment::Key(name)) if ROOT_VARIABLES.contains(&&**name))
}

/// The place in Terraform's order of the variable file with this key in `variableFiles`. It ends with the file's name.
pub fn variable_file_order(key: &str) -> (Option<u32>, bool, &str) {
    match key.split_once(':').and_then(|(position, path)| Some((position.parse().ok()?, path))) {
        Some((position, path)) => (Some(position), true, path),
        None => (None, !matches!(key, "terraform.tfvars" | "terraform.tfvars.json"), key),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_root_is_a_call_with_a_workspace() {
        let root = Stored::Plain(json!({ "checksum": "abc", "workspace": "default" }));
        assert!(is_root(&crate::group::module_call_type(), &root));
        assert!(!is_root(&"A::B::C".into(), &root));
        assert_eq!(CallView::new(&root).sent_workspace().as_deref(), Some("default"));

        let module = Stored::Plain(json!({ "checksum": "abc" }));
        assert!(!CallView::new(&module).is_root());
        assert_eq!(CallView::new(&module).checksum(), Some("abc"));
    }

    #[test]
    fn an_input_is_not_a_variable_of_a_root() {
        assert!(is_root_variable(&Path::of(["variableFiles", "terraform.tfvars"])));
        assert!(!is_root_variable(&Path::of(["inputs", "variableFiles"])));
    }
}
