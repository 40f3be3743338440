//! Keeps declarations from the past from revealing what is secret now. Only an edit of the source lifts secrecy.

use formwork_core_model::{Expr, ExprLeaf, Json, Path, Segment, Stored, TypeRules};
use formwork_forma_model::secret;
use formwork_planner::secret_paths;

/// Marks each literal of a declaration that the row's `sent` properties have as a secret. An earlier value there is as
/// secret as the present one.
pub(crate) fn keep_secrecy(properties: &mut Expr, sent: &Stored, rules: &dyn TypeRules) {
    if sent.as_plain().is_some() {
        return;
    }
    *properties = rewritten(properties, &Path::root(), &mut |path, value| {
        if !is_secret_at(sent, path) {
            return None;
        }
        // A literal that its type makes secret stays a literal, by which the history recognises its parameter.
        let is_implied =
            value.as_plain().is_some_and(|plain| secret_paths(rules, path, plain) == [Path::root()]);
        Some(if is_implied { value.clone() } else { with_secret_literals(value) })
    });
}

/// Whether sent properties have a secret at exactly this path.
pub(crate) fn is_secret_at(sent: &Stored, path: &Path) -> bool {
    matches!(sent.at(path), Some(Stored::Leaf(leaf)) if leaf.digest().is_some())
}

/// A value whose literals are secret. A reference is as secret as the value that it leads to.
pub(crate) fn with_secret_literals(value: &Expr) -> Expr {
    rewritten(value, &Path::root(), &mut |_, value| match value {
        Expr::Plain(_) => Some(secret(value.clone())),
        Expr::Leaf(ExprLeaf::Once(inner)) => {
            Some(Expr::Leaf(ExprLeaf::Once(Box::new(with_secret_literals(inner)))))
        }
        _ => None,
    })
}

/// A value in which the outermost parts for which `replace` has a result are replaced.
pub(crate) fn rewritten(
    value: &Expr,
    path: &Path,
    replace: &mut dyn FnMut(&Path, &Expr) -> Option<Expr>,
) -> Expr {
    if let Some(replaced) = replace(path, value) {
        return replaced;
    }
    if let Some(members) = value.members() {
        let members = members.into_iter();
        return Expr::object(
            members
                .map(|(name, member)| (name.clone(), rewritten(&member, &path.key(name), replace)))
                .collect(),
        );
    }
    if !matches!(value, Expr::Array(_) | Expr::Plain(Json::Array(_))) {
        return value.clone();
    }
    let items =
        (0..).map_while(|at| Some(rewritten(&value.child(&Segment::Index(at))?, &path.index(at), replace)));
    Expr::array(items.collect())
}
