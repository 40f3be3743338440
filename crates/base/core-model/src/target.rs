//! Targets: the configurations through which plugins reach their objects. They are planned and stored as resources.

use crate::{
    Action, ExprLeaf, Json, Path, PlannedLeaf, ResourceDesired, Row, Step, StoredLeaf, TARGET_TYPE, Tree,
    TypeName,
};

/// The property with the namespace of the types that may use the target.
pub const PLUGIN_NAMESPACE: &str = "namespace";
/// The property with the settings that its plugin gets.
pub const CONFIG: &str = "config";
/// The property that can switch discovery off.
pub const DISCOVERABLE: &str = "discoverable";
/// The property with the name that the source gives to the place behind the target.
pub const PLACE: &str = "place";
/// The property that says when an unreachable target is reaped.
pub const REAPING: &str = "reaping";

/// Whether a type is that of targets.
pub fn is_target(type_name: &TypeName) -> bool {
    type_name.as_str() == TARGET_TYPE
}

/// The path of [`CONFIG`] in a target's properties.
pub fn config_path() -> Path {
    Path::of([CONFIG])
}

/// The declared, planned or stored properties of a target. A target that does not exist has none.
#[derive(Debug)]
pub struct TargetView<'a, L>(Option<&'a Tree<L>>);

impl<'a, L: Clone> TargetView<'a, L> {
    /// A view of these properties.
    pub fn new(properties: &'a Tree<L>) -> Self {
        Self(Some(properties))
    }

    /// Its namespace, unless that is secret or not known yet.
    pub fn namespace(&self) -> Option<&'a str> {
        self.plain(PLUGIN_NAMESPACE)?.as_str()
    }

    /// The settings that its plugin gets.
    pub fn config(&self) -> Option<Tree<L>> {
        self.0?.at(&config_path())
    }

    /// Whether resources are discovered there, as they are by default.
    pub fn is_discoverable(&self) -> bool {
        self.plain(DISCOVERABLE) != Some(&Json::Bool(false))
    }

    /// The name that the source gives to its place. Without a scope, that decides whether two targets are one place.
    pub fn place(&self) -> Option<&'a str> {
        self.plain(PLACE)?.as_str()
    }

    /// Its rule for reaping, if it declares one.
    pub fn reaping(&self) -> Option<Tree<L>> {
        self.0?.at(&Path::of([REAPING]))
    }

    fn plain(&self, name: &str) -> Option<&'a Json> {
        match self.0? {
            Tree::Plain(properties) => properties.get(name),
            Tree::Object(properties) => properties.get(name)?.as_plain(),
            Tree::Leaf(_) | Tree::Array(_) => None,
        }
    }
}

impl TargetView<'_, StoredLeaf> {
    /// Its settings, with secrets as digests; null if it has none.
    pub fn comparable_config(&self) -> Json {
        self.config().unwrap_or_default().comparable()
    }
}

impl ResourceDesired {
    /// Whether it declares a target.
    pub fn is_target(&self) -> bool {
        is_target(&self.type_name)
    }

    /// The declared properties of a resource that is a target.
    pub fn as_target(&self) -> TargetView<'_, ExprLeaf> {
        TargetView::new(&self.properties)
    }
}

impl Row {
    /// Whether it is the row of a target.
    pub fn is_target(&self) -> bool {
        is_target(&self.type_name)
    }

    /// The stored properties of a row that is a target.
    pub fn as_target(&self) -> TargetView<'_, StoredLeaf> {
        TargetView(self.current.as_ref().map(|object| &object.sent))
    }
}

impl Step {
    /// Whether its resource is a target.
    pub fn is_target(&self) -> bool {
        is_target(&self.type_name)
    }

    /// The properties that the step of a target plans for it.
    pub fn as_target(&self) -> TargetView<'_, PlannedLeaf> {
        TargetView(self.after.as_ref())
    }

    /// Whether its resource is a target, and its action has an [effect](Action::has_effect).
    pub fn changes_target(&self) -> bool {
        self.is_target() && self.action.has_effect()
    }

    /// Whether it makes a new target, possibly in place of another.
    pub fn creates_target(&self) -> bool {
        self.is_target() && matches!(self.action, Action::Create | Action::Replace)
    }

    /// Whether it stores other properties under the name of an existing target.
    pub fn reconfigures_target(&self) -> bool {
        self.is_target() && matches!(self.action, Action::Update | Action::Replace)
    }

    /// Whether it stores the properties of a new or an existing target.
    pub fn configures_target(&self) -> bool {
        self.creates_target() || self.reconfigures_target()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Planned, TargetRev};
    use serde_json::json;

    fn step(type_name: &str, action: &Action) -> Step {
        let step = json!({
            "id": 0, "row": { "new": 0 }, "stack": "s", "label": "here", "type_name": type_name,
            "action": action, "target": TargetRev::default(), "cause": [],
        });
        serde_json::from_value(step).expect("a step")
    }

    #[test]
    fn only_an_effect_on_a_target_changes_it() {
        assert!(step(TARGET_TYPE, &Action::Update).changes_target());
        assert!(step(TARGET_TYPE, &Action::Update).reconfigures_target());
        assert!(!step(TARGET_TYPE, &Action::Record).changes_target());
        assert!(!step("A::B::C", &Action::Update).changes_target());
    }

    #[test]
    fn known_properties_are_read_beside_an_unknown_configuration() {
        let mut properties = Planned::Plain(json!({ "namespace": "A", "config": {}, "discoverable": false }));
        properties
            .replace_plain(&config_path(), |_| PlannedLeaf::Unknown { from: Vec::new(), secret: false });
        let target = TargetView::new(&properties);
        assert_eq!(target.namespace(), Some("A"));
        assert!(!target.is_discoverable());
    }

    #[test]
    fn a_target_that_does_not_exist_has_no_properties() {
        let row = Row::new("r".into(), "s".into(), "here".into(), TARGET_TYPE.into(), 0);
        assert_eq!(row.as_target().namespace(), None);
        assert_eq!(row.as_target().comparable_config(), Json::Null);
    }
}
