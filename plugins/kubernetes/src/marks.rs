//! Reads the marks of Helm, Argo CD and Flux. Formwork follows some of them and warns about the others. No I/O.

use crate::helm::annotations::{RESOURCE_POLICY, is_kept};
use crate::kinds;
use crate::object::{is_our_annotation, text};
use formwork_core_model::Json;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// With the value `true`, the marks of Argo CD and Flux do not keep an object. A delete is sent no properties, so a
/// rule that overrides them has to be recorded on the object.
pub(crate) const MAY_DELETE_ANNOTATION: &str = "formwork/may-delete";

const HOOK: &str = "argocd.argoproj.io/hook";
const SYNC_OPTIONS: &str = "argocd.argoproj.io/sync-options";
const PRUNE: &str = "kustomize.toolkit.fluxcd.io/prune";
const RECONCILE: &str = "kustomize.toolkit.fluxcd.io/reconcile";
const APPLY_POLICY: &str = "kustomize.toolkit.fluxcd.io/ssa";

/// The marks of Argo CD and Flux against a delete. Those that forbid it come before those that ask for a confirmation.
const AGAINST_DELETES: [(&str, &str); 7] = [
    (SYNC_OPTIONS, "Prune=false"),
    (SYNC_OPTIONS, "Delete=false"),
    (PRUNE, "disabled"),
    (RECONCILE, "disabled"),
    (APPLY_POLICY, "Ignore"),
    (SYNC_OPTIONS, "Prune=confirm"),
    (SYNC_OPTIONS, "Delete=confirm"),
];

/// The marks with which Flux leaves an existing object as it is.
const AGAINST_UPDATES: [(&str, &str); 3] =
    [(RECONCILE, "disabled"), (APPLY_POLICY, "Ignore"), (APPLY_POLICY, "IfNotPresent")];

/// The built-in kinds that run pods.
const WORKLOADS: [&str; 8] = [
    "CronJob",
    "DaemonSet",
    "Deployment",
    "Job",
    "Pod",
    "ReplicaSet",
    "ReplicationController",
    "StatefulSet",
];

/// The part of the metadata that has a mark.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Field {
    Annotation,
    Label,
}

/// The items of a mark's value, which may be a list. Only Flux reads labels too.
fn values<'o>(object: &'o Json, key: &str) -> Vec<(Field, &'o str)> {
    let metadata = &object["metadata"];
    let mut fields = vec![(Field::Annotation, &metadata["annotations"][key])];
    if key.contains(".fluxcd.io/") {
        fields.push((Field::Label, &metadata["labels"][key]));
    }
    let mut found = Vec::new();
    for (field, value) in fields {
        let words = text(value).split(',').map(str::trim).filter(|word| !word.is_empty());
        found.extend(words.map(|word| (field, word)));
    }
    found
}

fn is_among(word: &str, words: &[&str]) -> bool {
    words.iter().any(|known| known.eq_ignore_ascii_case(word))
}

/// One value of an annotation or a label that an object has.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Mark {
    pub(crate) field: Field,
    pub(crate) key: &'static str,
    value: &'static str,
}

impl Mark {
    /// The first of these marks that an object has.
    fn first_of(object: &Json, marks: &[(&'static str, &'static str)]) -> Option<Self> {
        marks.iter().find_map(|&(key, value)| {
            let found = values(object, key).into_iter().find(|(_, word)| word.eq_ignore_ascii_case(value));
            found.map(|(field, _)| Self { field, key, value })
        })
    }

    /// The strictest mark of Argo CD or Flux against an object's delete, unless the object overrides them.
    pub(crate) fn against_pruning(object: &Json) -> Option<Self> {
        if object["metadata"]["annotations"][MAY_DELETE_ANNOTATION] == "true" {
            return None;
        }
        Self::first_of(object, &AGAINST_DELETES)
    }

    /// The mark of any tool that keeps a live object from being deleted along with another.
    pub(crate) fn against_delete(live: &Json) -> Option<Self> {
        if is_kept(live) {
            return Some(Self { field: Field::Annotation, key: RESOURCE_POLICY, value: "keep" });
        }
        Self::against_pruning(live)
    }

    /// The mark that keeps a live object although its own resource is deleted. Helm's `keep` does not count if Formwork
    /// applied it: a declared `keep` retains the resource, so a delete means that a rule has overridden it.
    pub(crate) fn against_own_delete(live: &Json) -> Option<Self> {
        if is_our_annotation(live, RESOURCE_POLICY) {
            Self::against_pruning(live)
        } else {
            Self::against_delete(live)
        }
    }

    /// The mark with which Flux would not update an object.
    pub(crate) fn against_update(object: &Json) -> Option<Self> {
        Self::first_of(object, &AGAINST_UPDATES)
    }

    /// Whether it allows a delete that someone has confirmed.
    pub(crate) fn asks_for_confirmation(self) -> bool {
        self.value.ends_with("=confirm")
    }
}

impl fmt::Display for Mark {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        let field = if self.field == Field::Label { "label" } else { "annotation" };
        write!(formatter, "the {field} `{}: {}`", self.key, self.value)
    }
}

/// Whether an object is a hook that Argo CD would not run in a successful sync, or a Job or Pod that it would skip.
/// Kinds that run nothing do not count: they do no harm, and leaving one out would delete it if it exists.
pub(crate) fn is_hook_outside_sync(object: &Json) -> bool {
    let events = values(object, HOOK);
    let has = |names: &[&str]| events.iter().any(|(_, event)| is_among(event, names));
    let runs_once = matches!(text(&object["kind"]), "Job" | "Pod");
    let may_run = WORKLOADS.contains(&text(&object["kind"]))
        || kinds::by_manifest(text(&object["apiVersion"]), text(&object["kind"])).is_none();
    may_run
        && !has(&["PreSync", "Sync", "PostSync"])
        && (has(&["PreDelete", "PostDelete", "SyncFail"]) || runs_once && has(&["Skip"]))
}

/// A kind of mark that Formwork does not follow.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Notice {
    key: &'static str,
    /// The values that are followed, or that ask for what Formwork does anyway.
    followed: &'static [&'static str],
    /// The treatment of its objects, as the end of a sentence.
    effect: &'static str,
}

const ORDER: &str =
    "is ignored: objects are ordered by kind. To order others, split the source and use `dependsOn`";
const APPLIED: &str = "is ignored: to leave such an object out, add a rule with `omit = true`";
const COMPARED: &str = "is ignored: declared fields are compared, unless they are in `ignoreChanges`";

static LEFT_OUT: Notice = Notice {
    key: HOOK,
    followed: &[],
    effect: "marks an object that would run at once, so it is left out. Run it yourself when it is due. If a source has \
             installed it, the plan deletes it with its data; to keep it, remove the mark with a rule",
};

static NOTICES: [Notice; 11] = [
    Notice {
        key: HOOK,
        followed: &[],
        effect: "is ignored: such an object is applied with the others, unless a chart makes it a hook of Helm",
    },
    Notice {
        key: "argocd.argoproj.io/hook-delete-policy",
        followed: &[],
        effect: "is ignored: it deletes no object",
    },
    Notice { key: "argocd.argoproj.io/sync-wave", followed: &[], effect: ORDER },
    Notice {
        key: SYNC_OPTIONS,
        followed: &["Prune=false", "Delete=false", "Prune=confirm", "Delete=confirm", "ServerSideApply=true"],
        effect: "is ignored: of these options, only `Prune` and `Delete` count",
    },
    Notice { key: "argocd.argoproj.io/compare-options", followed: &[], effect: COMPARED },
    Notice { key: "helm.toolkit.fluxcd.io/driftDetection", followed: &["enabled"], effect: COMPARED },
    Notice {
        key: APPLY_POLICY,
        followed: &["Override", "Merge"],
        effect: "does not stop creates or updates; for that, use `omit = true` or `ignoreChanges { \"all\" }` in a rule",
    },
    Notice {
        key: RECONCILE,
        followed: &["enabled"],
        effect: "does not stop updates; for that, use `ignoreChanges { \"all\" }`",
    },
    Notice {
        key: "kustomize.toolkit.fluxcd.io/force",
        followed: &["disabled"],
        effect: "is ignored: the plan shows each replacement, and `--replace LABEL` asks for one",
    },
    Notice { key: "config.kubernetes.io/depends-on", followed: &[], effect: ORDER },
    Notice { key: "config.kubernetes.io/local-config", followed: &["false"], effect: APPLIED },
];

/// The objects that have one kind of mark.
struct MarkedObjects<P> {
    /// The name and the place of the first.
    first: (String, P),
    count: usize,
    values: BTreeSet<String>,
}

/// The marks of many objects that Formwork does not follow, for one warning about each kind. `P` is an object's place.
pub(crate) struct Unfollowed<P>(BTreeMap<&'static Notice, MarkedObjects<P>>);

impl<P: Clone> Unfollowed<P> {
    pub(crate) fn new() -> Self {
        Self(BTreeMap::new())
    }

    /// Notes the marks of an object that is applied.
    pub(crate) fn add(&mut self, object: &Json, name: &str, place: &P) {
        for notice in &NOTICES {
            self.note(notice, object, name, place);
        }
    }

    /// Notes a [hook that a sync would not run](is_hook_outside_sync), which is left out.
    pub(crate) fn add_left_out(&mut self, object: &Json, name: &str, place: &P) {
        self.note(&LEFT_OUT, object, name, place);
    }

    /// Counts an object under a notice, if it has the notice's mark with a value that Formwork does not follow.
    fn note(&mut self, notice: &'static Notice, object: &Json, name: &str, place: &P) {
        let mut words = values(object, notice.key);
        words.retain(|(_, word)| !is_among(word, notice.followed));
        if words.is_empty() {
            return;
        }
        let marked = self.0.entry(notice).or_insert_with(|| MarkedObjects {
            first: (name.to_owned(), place.clone()),
            count: 0,
            values: BTreeSet::new(),
        });
        marked.count += 1;
        // Only keywords are shown: waves and the names of objects would make the list long.
        let is_keyword =
            |word: &str| word.chars().all(|letter| letter.is_ascii_alphabetic() || letter == '=');
        marked
            .values
            .extend(words.iter().filter(|(_, word)| is_keyword(word)).map(|(_, word)| (*word).to_owned()));
    }

    /// The warnings, each with the place of its first object.
    pub(crate) fn warnings(self) -> Vec<(String, P)> {
        let mut warnings = Vec::new();
        for (notice, MarkedObjects { first: (name, place), count, values }) in self.0 {
            let values = values.into_iter().collect::<Vec<_>>().join(", ");
            let mark =
                if values.is_empty() { notice.key.to_owned() } else { format!("{}: {values}", notice.key) };
            let more = if count == 1 { String::new() } else { format!(" and {} more", count - 1) };
            warnings.push((format!("`{mark}` of {name}{more} {}", notice.effect), place));
        }
        warnings
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn job(field: &str, key: &str, value: &str) -> Json {
        json!({"kind": "Job", "metadata": {field: {key: value}}})
    }

    #[test]
    fn marks_against_deletes_are_read_as_their_tools_read_them() {
        for (field, key, value, expected) in [
            ("annotations", SYNC_OPTIONS, "Validate=false, Delete=false", Some(false)),
            ("annotations", SYNC_OPTIONS, "Prune=confirm,Delete=false", Some(false)),
            ("annotations", SYNC_OPTIONS, "Prune=confirm", Some(true)),
            ("annotations", SYNC_OPTIONS, "PruneLast=true", None),
            ("labels", SYNC_OPTIONS, "Prune=false", None),
            ("labels", PRUNE, "Disabled", Some(false)),
            ("annotations", PRUNE, "enabled", None),
            ("annotations", RECONCILE, "disabled", Some(false)),
            ("annotations", APPLY_POLICY, "ignore", Some(false)),
            ("annotations", APPLY_POLICY, "IfNotPresent", None),
        ] {
            let mut object = job(field, key, value);
            assert_eq!(Mark::against_delete(&object).map(Mark::asks_for_confirmation), expected, "{object}");
            object["metadata"]["annotations"][MAY_DELETE_ANNOTATION] = "true".into();
            assert_eq!(Mark::against_delete(&object), None, "{object}");
        }
    }

    #[test]
    fn a_hook_is_untimely_unless_a_sync_runs_it() {
        let events = ["PostDelete", "PreDelete,SyncFail", "Skip", "PreSync", "PostSync, SyncFail", ""];
        let found = events.map(|events| is_hook_outside_sync(&job("annotations", HOOK, events)));
        assert_eq!(found, [true, true, true, false, false, false]);
        let metadata = json!({"annotations": {HOOK: "PostDelete"}});
        assert!(!is_hook_outside_sync(&json!({"apiVersion": "v1", "kind": "Secret", "metadata": metadata})));
    }

    #[test]
    fn the_warning_about_a_hook_that_is_left_out_names_its_delete() {
        let metadata = json!({"annotations": {HOOK: "SyncFail"}});
        let database = json!({"apiVersion": "a.test/v1", "kind": "Database", "metadata": metadata});
        assert!(is_hook_outside_sync(&database));
        let mut unfollowed = Unfollowed::new();
        unfollowed.add_left_out(&database, "Database `a`", &());
        assert!(unfollowed.warnings()[0].0.contains("the plan deletes it with its data"));
    }

    #[test]
    fn each_kind_of_mark_has_one_warning() {
        let mut unfollowed = Unfollowed::new();
        for (place, (key, value)) in [
            ("argocd.argoproj.io/sync-wave", "1"),
            ("argocd.argoproj.io/sync-wave", "-2"),
            (SYNC_OPTIONS, "Prune=false,ServerSideApply=true"),
            (SYNC_OPTIONS, "Prune=false,Replace=true"),
        ]
        .into_iter()
        .enumerate()
        {
            unfollowed.add(&job("annotations", key, value), "Job `a`", &place);
        }
        let warnings = unfollowed.warnings();
        let starts: Vec<_> = warnings
            .iter()
            .map(|(message, place)| (message.split(" is ignored").next().unwrap(), *place))
            .collect();
        assert_eq!(
            starts,
            [
                ("`argocd.argoproj.io/sync-options: Replace=true` of Job `a`", 3),
                ("`argocd.argoproj.io/sync-wave` of Job `a` and 1 more", 0),
            ]
        );
    }
}
