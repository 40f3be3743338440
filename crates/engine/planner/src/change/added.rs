//! The values that others have added to an object, which its plugin reports beside the properties in [`ADDED`].

use formwork_core_model::reserved::ADDED;
use formwork_core_model::{Path, Segment, Stored};

/// The added values in a read, each with the path at which a declaration would have it.
pub fn added_values(observed: &Stored) -> Vec<(Path, Stored)> {
    let entries = super::ignored::items(observed.at(&Path::of([ADDED])).unwrap_or_default());
    let parse = |entry: Stored| {
        let path = serde_json::from_value(entry.child(&Segment::Key("path".into()))?.into_plain()?).ok()?;
        Some((path, entry.child(&Segment::Key("value".into()))?))
    };
    entries.into_iter().filter_map(parse).collect()
}
