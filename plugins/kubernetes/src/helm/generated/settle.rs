//! Decides the value of each generated field. One that is in use changes only on request.

use super::{Entry, Nature};
use formwork_core_model::sha256_hex;
use std::collections::BTreeMap;

/// Values by their keys.
pub(crate) type Values = BTreeMap<String, String>;

/// The candidates for the values.
#[derive(Default)]
pub(crate) struct Known {
    /// The entries that were applied last.
    pub(crate) earlier: Vec<Entry>,
    /// The values that the release's Secret has, or else the live objects.
    pub(crate) in_use: Values,
    /// The values of one rendering.
    pub(crate) drawn: Values,
}

/// The values to store and the warnings about them, or the reason why there are none.
pub(crate) fn settle(entries: &[Entry], known: &Known) -> Result<(Values, Vec<String>), String> {
    let (mut values, mut warnings) = (Values::new(), Vec::new());
    for entry in entries {
        let Some(mut value) = known.in_use.get(&entry.key).cloned() else { continue };
        match known.earlier.iter().find(|it| it.key == entry.key) {
            Some(old) if has_new_request(entry, old) => {
                warnings.push(format!("regenerates {}", entry.shown()));
                continue;
            }
            Some(old) if old.nature == entry.nature && old.inputs != entry.inputs => match entry.nature {
                Nature::Restart => value = sha256_hex(format!("{value} {}", entry.inputs).as_bytes()),
                Nature::Hash if old.inputs.split(' ').next() == entry.inputs.split(' ').next() => warnings
                    .push(format!(
                        "keeps the password hash in {}. If that password has changed, {}",
                        entry.shown(),
                        regenerate(entry)
                    )),
                Nature::Text | Nature::Hash => {
                    return Err(format!(
                        "{} has a generated part, and its other text cannot change without regenerating that. \
                         Copy the generated part from the cluster into the chart's `values`, or {}",
                        entry.shown(),
                        regenerate(entry)
                    ));
                }
            },
            _ => {}
        }
        values.insert(entry.key.clone(), value);
    }
    let kept: Vec<&Entry> = entries.iter().filter(|it| values.contains_key(&it.key)).collect();
    for entry in entries.iter().filter(|entry| kept.iter().all(|it| it.key != entry.key)) {
        let twin = kept.iter().find(|it| it.twins == entry.twins);
        let value = match (twin, kept.iter().find(|it| it.group == entry.group)) {
            (Some(twin), _) => values.get(&twin.key).cloned(),
            (None, Some(other)) => {
                return Err(format!(
                    "{} is new, and would not fit {}, which was generated earlier. Copy that value from the cluster \
                     into the chart's `values`, or {}",
                    entry.shown(),
                    other.shown(),
                    regenerate(other)
                ));
            }
            (None, None) => {
                demand_no_rename(entry, entries, known)?;
                known.drawn.get(&entry.key).cloned()
            }
        };
        let lost = || format!("the generated value of {} is lost: {}", entry.shown(), regenerate(entry));
        values.insert(entry.key.clone(), value.ok_or_else(lost)?);
    }
    Ok((values, warnings))
}

/// Rejects a new value of a Secret while an earlier one goes: that is how a renamed Secret or key looks.
fn demand_no_rename(entry: &Entry, entries: &[Entry], known: &Known) -> Result<(), String> {
    let is_gone = |old: &&Entry| old.kind == "Secret" && entries.iter().all(|it| it.key != old.key);
    let is_unrequested = |old: &&Entry| !has_new_request(entry, old);
    match known.earlier.iter().filter(is_gone).find(is_unrequested) {
        Some(old) if entry.kind == "Secret" => Err(format!(
            "{} would get a new value, and that of {} would be lost. Copy that from the cluster into the chart's \
             `values`, or {}",
            entry.shown(),
            old.shown(),
            regenerate(entry)
        )),
        _ => Ok(()),
    }
}

/// A request counts once: one that stays in the forma after its apply asks for nothing.
fn has_new_request(entry: &Entry, old: &Entry) -> bool {
    entry.requests.iter().any(|it| !old.requests.contains(it))
}

fn regenerate(entry: &Entry) -> String {
    let numbers = entry.requests.iter().filter_map(|it| it.rsplit('=').next()?.parse::<u32>().ok());
    let next = u64::from(numbers.max().unwrap_or(0)) + 1;
    format!("set `regenerate {{ [\"{}\"] = \"{next}\" }}`", entry.name)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn entry(key: &str, nature: Nature, inputs: &str, (twins, group): (usize, usize)) -> Entry {
        Entry {
            key: key.to_owned(),
            api_version: "v1".to_owned(),
            kind: "Secret".to_owned(),
            namespace: "shop".to_owned(),
            name: "db".to_owned(),
            path: vec!["data".to_owned(), key.to_owned()],
            nature,
            inputs: inputs.to_owned(),
            twins,
            group,
            requests: Vec::new(),
        }
    }

    /// The values of `entries`, after `a` was applied with the inputs `1`.
    fn after(nature: Nature, entries: &[Entry]) -> Result<Vec<String>, String> {
        let known = Known {
            earlier: vec![entry("a", nature, "1", (0, 0))],
            in_use: [("a".to_owned(), "old".to_owned())].into(),
            drawn: ["a", "b"].map(|key| (key.to_owned(), "new".to_owned())).into(),
        };
        settle(entries, &known).map(|(values, _)| values.into_values().collect())
    }

    #[test]
    fn a_new_field_gets_a_value_only_if_that_fits_the_earlier_ones() {
        let with = |relation| {
            after(
                Nature::Text,
                &[entry("a", Nature::Text, "1", (0, 0)), entry("b", Nature::Text, "", relation)],
            )
        };
        assert_eq!(with((1, 1)).unwrap(), ["old", "new"]);
        assert_eq!(with((0, 0)).unwrap(), ["old", "old"]);
        assert!(with((1, 0)).unwrap_err().contains("would not fit `data.a` of Secret `db`"));
    }

    #[test]
    fn an_applied_request_does_not_allow_a_rename() {
        let with = |key, request: &str| Entry {
            requests: vec![request.to_owned()],
            ..entry(key, Nature::Text, "1", (0, 0))
        };
        let known = Known {
            earlier: vec![with("a", "db=2")],
            in_use: [("a".to_owned(), "old".to_owned())].into(),
            drawn: [("b".to_owned(), "new".to_owned())].into(),
        };
        let message = settle(&[with("b", "db=2")], &known).unwrap_err();
        assert!(message.contains("would be lost") && message.contains("= \"3\""), "{message}");
        assert_eq!(settle(&[with("b", "db=3")], &known).unwrap().0["b"], "new");
    }

    #[test]
    fn a_value_is_regenerated_only_on_request() {
        let changed = |nature| entry("a", nature, "2", (0, 0));
        assert!(after(Nature::Text, &[changed(Nature::Text)]).unwrap_err().contains("regenerate { [\"db\"]"));
        assert_eq!(after(Nature::Hash, &[entry("a", Nature::Hash, "1 values", (0, 0))]).unwrap(), ["old"]);
        assert!(after(Nature::Hash, &[changed(Nature::Hash)]).unwrap_err().contains("other text"));
        let renamed = entry("b", Nature::Text, "1", (0, 0));
        assert!(after(Nature::Text, &[renamed]).unwrap_err().contains("would be lost"));
        assert_eq!(after(Nature::Restart, &[changed(Nature::Restart)]).unwrap()[0].len(), 64);
        let requested = Entry { requests: vec!["db=1".to_owned()], ..changed(Nature::Text) };
        assert_eq!(after(Nature::Text, &[requested]).unwrap(), ["new"]);
    }
}
