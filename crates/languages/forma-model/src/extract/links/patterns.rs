//! The dotted paths of hints, in which `*` stands for each element of a list.

use crate::references::path as parsed;
use formwork_core_model::{Json, Path, Segment};

/// The values that a pattern selects, with their paths. None is null.
pub(super) fn select<'j>(pattern: &str, root: &'j Json) -> Vec<(Path, &'j Json)> {
    let mut found = vec![(Path::root(), root)];
    for segment in parsed(pattern).segments() {
        let Segment::Key(key) = segment else { continue };
        let mut next = Vec::new();
        for (path, value) in found {
            if &**key == "*" {
                let items = value.as_array().into_iter().flatten().enumerate();
                next.extend(items.map(|(index, item)| (path.index(index), item)));
            } else {
                next.push((path.key(key.clone()), &value[&**key]));
            }
        }
        found = next;
    }
    found.retain(|(_, value)| !value.is_null());
    found
}

/// The path that a pattern has in the same elements as `other`.
pub(super) fn beside(pattern: &str, other: &Path) -> Path {
    let mut path = Path::root();
    for (depth, segment) in parsed(pattern).segments().iter().enumerate() {
        match (segment, other.segments().get(depth)) {
            (Segment::Key(key), Some(index)) if &**key == "*" => path.push(index.clone()),
            _ => path.push(segment.clone()),
        }
    }
    path
}
