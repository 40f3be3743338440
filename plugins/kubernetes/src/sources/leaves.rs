//! Lets code for plain JSON handle values with secrets and references. Each of those leaves is temporarily replaced
//! by a marker string.

use formwork_core_model::json::any_string;
use formwork_core_model::{Expr, ExprLeaf, Json};

/// The start of a marker, which no name or label can contain. The leaf's number follows.
const MARKER: &str = "\u{0}leaf ";

/// The secrets and references that markers stand for.
#[derive(Default)]
pub(crate) struct Leaves(Vec<ExprLeaf>);

/// Whether a string stands for a secret or a reference.
pub(crate) fn is_marker(text: &str) -> bool {
    text.starts_with(MARKER)
}

impl Leaves {
    /// A value with a marker in place of each leaf.
    pub(crate) fn hide(&mut self, value: Expr) -> Json {
        match value {
            Expr::Plain(plain) => plain,
            Expr::Leaf(leaf) => {
                self.0.push(leaf);
                format!("{MARKER}{}", self.0.len() - 1).into()
            }
            Expr::Array(items) => items.into_iter().map(|item| self.hide(item)).collect(),
            Expr::Object(members) => Json::Object(
                members.into_iter().map(|(key, member)| (key.to_string(), self.hide(member))).collect(),
            ),
        }
    }

    /// A value with the leaves in place of their markers.
    pub(crate) fn restore(&self, value: Json) -> Expr {
        match value {
            value if self.0.is_empty() || !any_string(&value, &is_marker) => value.into(),
            Json::Array(items) => Expr::array(items.into_iter().map(|item| self.restore(item)).collect()),
            Json::Object(members) => Expr::object(
                members.into_iter().map(|(key, member)| (key.into(), self.restore(member))).collect(),
            ),
            marker => {
                let number =
                    marker.as_str().and_then(|text| text.strip_prefix(MARKER)?.parse::<usize>().ok());
                let leaf = number.and_then(|number| self.0.get(number)).cloned();
                leaf.map_or(Expr::Plain(marker), Expr::Leaf)
            }
        }
    }
}
