//! References to parts of a property that do not exist.

use crate::common::notation::Written;
use formwork_core_model::{Expr, ExprLeaf, Part, Path, Ref, RefPath};
use serde_json::json;

/// The error for a reference to an unchanged resource, alone or in a string.
fn error(path: &[&str], is_embedded: bool) -> Option<String> {
    let written = json!({"about": "", "kind": "update",
        "resources": [{"label": "net", "properties": {"name": "n"}}, {"label": "app"}],
        "rows": [{"label": "net", "native_id": "net-1", "sent": {"name": "n"},
            "echo": {"name": "n", "list": ["a"], "map": {"a": 1}}}],
    });
    let mut request = serde_json::from_value::<Written>(written).expect("it is sound").request();
    let path = path.iter().fold(Path::root(), |path, key| path.key(*key));
    let reference = Ref { path: RefPath::Property(path), ..Ref::native_id("net") };
    let leaf = if is_embedded {
        ExprLeaf::Template([Part::Text("x".into()), Part::Ref(reference)].into_iter().collect())
    } else {
        ExprLeaf::Ref(reference)
    };
    request.desired.stacks[0].resources[1].properties =
        Expr::object([("value".into(), Expr::Leaf(leaf))].into_iter().collect());
    Some(request.plan().err()?.iter().next()?.message.clone())
}

#[test]
fn a_missing_element_or_member_is_an_error_and_an_unanswered_property_is_not() {
    for is_embedded in [false, true] {
        let ends =
            |path: &[&str], end: &str| error(path, is_embedded).is_some_and(|message| message.ends_with(end));
        assert!(ends(&["list", "1"], "which does not exist: the list has 1 element"));
        assert!(ends(&["map", "b"], "which does not exist"));
        for path in [&["list", "0"][..], &["map", "a"], &["unanswered"], &["unanswered", "0"]] {
            assert_eq!(error(path, is_embedded), None, "{path:?}");
        }
    }
}
