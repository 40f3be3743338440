//! A resource's properties at plan time, when references to other resources have no values yet.

use formwork_core_model::{Expr, ExprLeaf, Json, Path, Secret, Segment, Tree};

/// A resource's properties, some of whose values may be unknown. They may hold secrets in plain text, so they cannot
/// be printed.
#[derive(Clone, Debug)]
pub struct Known {
    /// The properties; null at every place that is not known.
    value: Secret<Json>,
    /// The places that are not known.
    unknown: Vec<Path>,
}

impl Known {
    /// Takes a declaration's literal values and secrets, and marks its references as unknown.
    pub fn from_declared(declared: &Expr) -> Self {
        let mut unknown = Vec::new();
        let value = Secret::new(to_json(declared, &mut Path::root(), &mut unknown));
        Self { value, unknown }
    }

    /// Takes the properties of a request, and marks as unknown the paths in `kept`: values that the request omits
    /// because the handler keeps its own copy.
    pub(crate) fn but_for(sent: &Secret<Json>, kept: &[Path]) -> Self {
        let mut value = sent.clone().into_exposed();
        for path in kept {
            insert_placeholder(&mut value, path);
        }
        Self { value: Secret::new(value), unknown: kept.to_vec() }
    }

    /// The properties, null at every place that is not known.
    pub(crate) fn value(&self) -> &Json {
        self.value.expose()
    }

    /// The places that are not known.
    pub(crate) fn unknown(&self) -> &[Path] {
        &self.unknown
    }

    /// Returns the properties without their unknown members, and the paths of those members. A list with an unknown
    /// element is left out as a whole, because removing the element would shift the others.
    pub fn without_unknown(self) -> (Secret<Json>, Vec<Path>) {
        let mut value = self.value.into_exposed();
        let mut left_out: Vec<Path> = self.unknown.iter().map(enclosing_member).collect();
        left_out.dedup();
        for path in &left_out {
            remove(&mut value, path);
        }
        (Secret::new(value), left_out)
    }
}

/// Converts the expression at `path` to JSON. A value that is not known yet becomes null, and its path is added to
/// `unknown`.
fn to_json(declared: &Expr, path: &mut Path, unknown: &mut Vec<Path>) -> Json {
    match declared {
        Tree::Plain(value) => value.clone(),
        Tree::Leaf(ExprLeaf::Secret(secret)) => secret.expose().clone(),
        Tree::Leaf(ExprLeaf::Once(inner)) => to_json(inner, path, unknown),
        Tree::Leaf(
            ExprLeaf::Ref(_) | ExprLeaf::Template(_) | ExprLeaf::Formula(..) | ExprLeaf::KeepPrevious,
        ) => {
            unknown.push(path.clone());
            Json::Null
        }
        Tree::Array(items) => {
            let read_item = |(index, item)| {
                path.push(Segment::Index(index));
                let item = to_json(item, path, unknown);
                path.pop();
                item
            };
            items.iter().enumerate().map(read_item).collect()
        }
        Tree::Object(members) => {
            let read_member = |(name, member): (&std::sync::Arc<str>, &Expr)| {
                path.push(Segment::Key(name.clone()));
                let member = to_json(member, path, unknown);
                path.pop();
                (name.to_string(), member)
            };
            Json::Object(members.iter().map(read_member).collect())
        }
    }
}

/// Inserts a null for an omitted member, so that validation does not report the member as missing.
fn insert_placeholder(value: &mut Json, path: &Path) {
    let Some((Segment::Key(last), above)) = path.segments().split_last() else { return };
    let above: Path = above.iter().cloned().collect();
    if let Some(Json::Object(members)) = above.get_mut(value) {
        members.entry(last.to_string()).or_insert(Json::Null);
    }
}

/// Strips the trailing list indices from a path, which leaves the path of the innermost object member.
fn enclosing_member(path: &Path) -> Path {
    let is_key = |segment: &Segment| matches!(segment, Segment::Key(_));
    let length = path.segments().iter().rposition(is_key).map_or(0, |last| last + 1);
    path.segments()[..length].iter().cloned().collect()
}

/// Removes the object member at `path`, preserving the order of the others.
fn remove(value: &mut Json, path: &Path) {
    let Some((Segment::Key(last), above)) = path.segments().split_last() else { return };
    let above: Path = above.iter().cloned().collect();
    if let Some(Json::Object(members)) = above.get_mut(value) {
        members.shift_remove(&**last);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn unknown() -> Expr {
        Expr::Leaf(ExprLeaf::KeepPrevious)
    }

    fn object(members: Vec<(&str, Expr)>) -> Expr {
        Expr::object(members.into_iter().map(|(name, member)| (name.into(), member)).collect())
    }

    #[test]
    fn expressions_are_unknown_and_secrets_are_known() {
        let secret = Expr::Leaf(ExprLeaf::Secret(Secret::new(json!("pw"))));
        let tags = Expr::array(vec![json!("a").into(), unknown()]);
        let known =
            Known::from_declared(&object(vec![("token", secret), ("tags", tags), ("n", json!(1).into())]));
        assert_eq!(*known.value(), json!({"token": "pw", "tags": ["a", null], "n": 1}));
        assert_eq!(known.unknown(), [Path::of(["tags"]).index(1)]);
        assert!(!format!("{known:?}").contains("pw"));
    }

    #[test]
    fn what_is_unknown_is_left_out_whole() {
        let tags = Expr::array(vec![json!("a").into(), unknown(), unknown()]);
        let inner = object(vec![("id", unknown()), ("kept", json!(2).into())]);
        let known = Known::from_declared(&object(vec![("tags", tags), ("inner", inner)]));
        let (value, left_out) = known.without_unknown();
        assert_eq!(*value.expose(), json!({"inner": {"kept": 2}}));
        assert_eq!(left_out, [Path::of(["tags"]), Path::of(["inner", "id"])]);
    }

    #[test]
    fn a_kept_member_does_not_count_as_missing() {
        let sent = Secret::new(json!({"name": "a"}));
        let known = Known::but_for(&sent, &[Path::of(["token"])]);
        assert_eq!(*known.value(), json!({"name": "a", "token": null}));
    }
}
