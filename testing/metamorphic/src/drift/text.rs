//! Source as a person might have written it, and what of it an edit must leave alone.

use super::{Changes, hand};
use formwork_sim::Chance;

/// A generated forma with comments, some collections over several lines, and either kind of line end.
pub(super) fn personal(chance: &mut Chance, generated: &str) -> String {
    let line = |(number, line): (usize, &str)| {
        let is_spread = line.contains(" = new ") && !line.contains('#') && chance.happens(500);
        match property_of(line) {
            Some(_) if is_spread => {
                line.replace("{ ", "{\n     ").replace("; ", "\n     ").replace(" }", "\n  }") + "\n"
            }
            Some(_) => format!("  // é {number} \t\n{line}\n"),
            None => format!("{line}\n"),
        }
    };
    // The text of a service is a secret, and so would be any value that is the same.
    let generated = generated.replace("  text = \"plain-", "  text = \"canary-");
    let text: String = generated.lines().enumerate().map(line).collect();
    if chance.happens(300) { text.replace('\n', "\r\n") } else { text }
}

/// The property of a resource that a line begins.
fn property_of(line: &str) -> Option<&str> {
    let (name, _) = line.strip_prefix("  ")?.split_once(" = ")?;
    name.chars().all(char::is_alphabetic).then_some(name)
}

/// All bytes but the lines of some properties and resources.
pub(super) fn apart_from(text: &str, changes: &Changes) -> String {
    let mut label = "";
    let mut property = "";
    let mut rest = String::new();
    for line in text.split_inclusive('\n') {
        if let Some(named) = line.strip_prefix("local the").or(line.strip_prefix("  the")) {
            label = named.split_whitespace().next().unwrap_or_default();
        }
        if !line.starts_with("   ") && !line.starts_with("  }") {
            // An omitted collection is absorbed as a block.
            let block = line.trim().strip_suffix(" {");
            property = property_of(line).or(block).unwrap_or_default();
        }
        let is_changed = changes.iter().any(|(changed, path)| {
            changed == label && path.as_deref().is_none_or(|path| hand::property(path) == property)
        });
        if !is_changed {
            rest.push_str(line);
        }
        if line.starts_with('}') || line.starts_with("  the") {
            label = "";
        }
    }
    rest
}
