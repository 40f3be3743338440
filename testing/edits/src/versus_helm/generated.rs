//! Follows the generated values of Secrets and ConfigMaps through a step, also into other keys and objects.

use super::judge::Live;
use super::words::tokens;
use crate::kubernetes::objects::Objects;
use std::collections::{BTreeMap, BTreeSet};

/// A shorter word could appear in another field by chance.
const SHORTEST: usize = 8;

/// The fields that have a value which was generated before a step, by the tools that kept it.
#[derive(Debug, Default)]
pub(super) struct Kept {
    pub(super) both: BTreeSet<String>,
    pub(super) only_helm: BTreeSet<String>,
    pub(super) only_formwork: BTreeSet<String>,
}

impl Kept {
    pub(super) fn between(before: &Live, after: &Live) -> Self {
        let generated = generated_words(before);
        let formwork_fields = fields(&after.formwork);
        let mut kept = Self::default();
        for (place, helm) in fields(&after.helm) {
            let Some(formwork) = formwork_fields.get(&place) else { continue };
            for (helm_word, formwork_word) in &generated {
                let places = match (helm.contains(helm_word), formwork.contains(formwork_word)) {
                    (true, true) => &mut kept.both,
                    (true, false) => &mut kept.only_helm,
                    (false, true) => &mut kept.only_formwork,
                    (false, false) => continue,
                };
                places.insert(place.clone());
            }
        }
        kept
    }
}

/// The pairs of Helm's word and Formwork's that stand at the same position, and that the other's field lacks.
fn generated_words(live: &Live) -> Vec<(String, String)> {
    let formwork_fields = fields(&live.formwork);
    let mut pairs = Vec::new();
    for (place, helm) in fields(&live.helm) {
        let Some(formwork) = formwork_fields.get(&place) else { continue };
        for (helm_word, formwork_word) in helm.iter().zip(formwork) {
            if helm_word.len() >= SHORTEST && !formwork.contains(helm_word) && !helm.contains(formwork_word) {
                pairs.push((helm_word.clone(), formwork_word.clone()));
            }
        }
    }
    pairs
}

/// The words of each key of `data`.
fn fields(objects: &Objects) -> BTreeMap<String, Vec<String>> {
    let mut fields = BTreeMap::new();
    for (key, object) in objects {
        for (name, value) in object["data"].as_object().into_iter().flatten() {
            fields.insert(format!("{key} /data/{name}"), tokens(value.as_str().unwrap_or_default()));
        }
    }
    fields
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kubernetes::objects::keyed;
    use serde_json::json;

    fn live(name: &str, helm: &str, formwork: &str) -> Live {
        let secret = |text: &str| {
            keyed(vec![json!({"kind": "Secret", "metadata": {"name": name}, "data": {"key": text}})])
        };
        Live { helm: secret(helm), formwork: secret(formwork) }
    }

    #[test]
    fn a_password_is_followed_into_a_list_in_another_secret() {
        let counts = |helm: &str, formwork: &str| {
            let kept = Kept::between(&live("old", "AAAAAAAA", "BBBBBBBB"), &live("new", helm, formwork));
            [kept.both.len(), kept.only_helm.len(), kept.only_formwork.len()]
        };
        assert_eq!(counts("AAAAAAAA,CCCCCCCC", "BBBBBBBB,DDDDDDDD"), [1, 0, 0]);
        assert_eq!(counts("AAAAAAAA,CCCCCCCC", "EEEEEEEE,DDDDDDDD"), [0, 1, 0]);
        assert_eq!(counts("EEEEEEEE,CCCCCCCC", "BBBBBBBB,DDDDDDDD"), [0, 0, 1]);
    }
}
