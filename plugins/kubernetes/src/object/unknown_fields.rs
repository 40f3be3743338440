//! The ways past a field that an object's kind does not have. No I/O.

use super::{field_path, text};
use crate::kinds;
use formwork_core_model::{Json, Path, Segment};

/// The server's words after the name of such a field.
const UNDECLARED: &str = ": field not declared in schema";

/// The rule of a source that removes these paths from an object.
pub(crate) fn removal_rule(manifest: &Json, paths: &[Path]) -> String {
    let quoted: Vec<String> = paths.iter().map(|path| Json::from(pattern(path)).to_string()).collect();
    format!(
        "`new {{ kind = {}; name = {}; remove {{ {} }} }}`",
        manifest["kind"],
        manifest["metadata"]["name"],
        quoted.join("; ")
    )
}

/// A path as a rule takes it.
fn pattern(path: &Path) -> String {
    let step = |segment: &Segment| match segment {
        Segment::Key(key) if key.chars().all(char::is_alphanumeric) => format!(".{key}"),
        Segment::Key(key) => format!("[{}]", Json::from(&**key)),
        Segment::Index(index) => format!("[{index}]"),
    };
    path.segments().iter().map(step).collect::<String>().trim_start_matches('.').to_owned()
}

/// The server's rejection of a manifest's unknown fields, with the ways past it; `None` for any other message.
pub(crate) fn explained(message: &str, manifest: &Json) -> Option<String> {
    let mut paths = Vec::new();
    for line in message.lines().filter_map(|line| line.strip_suffix(UNDECLARED)) {
        let (_, field) = line.split_once(" .")?;
        let path = field_path::find(field, manifest);
        // The server does not quote a key with a dot, so the path may end before it.
        if matches!(path.segments().last(), Some(Segment::Key(name)) if field.ends_with(&format!(".{name}")) || field == &**name)
        {
            paths.push(path);
        } else {
            let keys = path.get(manifest)?.as_object()?.keys();
            let key = keys.filter(|key| field.ends_with(key.as_str())).max_by_key(|key| key.len())?;
            paths.push(path.key(key.as_str()));
        }
    }
    let first = paths.first()?;
    let update = match kinds::by_manifest(text(&manifest["apiVersion"]), text(&manifest["kind"])) {
        Some(_) => "Remove it",
        None => {
            "If a chart has a newer CRD in `crds/`, set its `crds = \"update\"`. Otherwise remove the field"
        }
    };
    Some(format!(
        "`{first}`{UNDECLARED}. {update}; in a source, with the rule {}",
        removal_rule(manifest, &paths)
    ))
}
